//! Servers that run one file after another, since starting one costs more than most files do.
//!
//! # Invariant
//! A file has its server to itself, and finds nothing there that an earlier one has left. Roles, databases, settings and prepared
//! transactions belong to the whole cluster, so a server on which they have changed is not used again.

use std::{
    path::Path,
    sync::{Mutex, PoisonError},
};

use crate::{Error, Server, raw::Answer};

/// Shards of dropped tables linger for a minute, and cost each later file a little.
const FILES_MAX: u32 = 40;

const SHARED_STATE: &str = "SELECT * FROM pg_authid ORDER BY oid; SELECT * FROM pg_auth_members ORDER BY 1, 2;
    SELECT datname, datdba, datacl, datallowconn, datconnlimit, datistemplate FROM pg_database ORDER BY oid;
    SELECT * FROM pg_db_role_setting; SELECT * FROM pg_shdescription ORDER BY 1; SELECT * FROM pg_parameter_acl;
    SELECT gid FROM pg_prepared_xacts; SELECT name, setting FROM pg_settings ORDER BY 1";

pub(crate) struct Pool {
    binary: &'static Path,
    nodes: usize,
    idle: Mutex<Vec<Pooled>>,
}

struct Pooled {
    server: Server,
    /// [`SHARED_STATE`] as it was at the start.
    pristine: Vec<Answer>,
    files: u32,
}

impl Pool {
    pub(crate) fn new(binary: &'static Path, nodes: usize) -> Self {
        Self { binary, nodes, idle: Mutex::default() }
    }

    /// Runs a file, which removes its own database. The server of one that fails is not used again.
    pub(crate) fn run<E: From<Error>>(&self, file: impl FnOnce(&Server) -> Result<(), E>) -> Result<(), E> {
        let idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner).pop();
        let mut pooled = idle.map_or_else(|| self.start(), Ok)?;
        file(&pooled.server)?;
        pooled.files += 1;
        if pooled.files < FILES_MAX && shared_state(&pooled.server) == pooled.pristine {
            self.idle.lock().unwrap_or_else(PoisonError::into_inner).push(pooled);
        }
        Ok(())
    }

    fn start(&self) -> Result<Pooled, Error> {
        let server = Server::start_cluster(self.binary, self.nodes)?;
        let pristine = shared_state(&server);
        if let Some(error) = pristine.iter().find(|answer| answer.tag == b'E') {
            return Err(Error::Server(format!("cannot read the cluster's state: {:?}", error.field(b'M'))));
        }
        Ok(Pooled { server, pristine, files: 0 })
    }
}

fn shared_state(server: &Server) -> Vec<Answer> {
    server.session().query(SHARED_STATE)
}
