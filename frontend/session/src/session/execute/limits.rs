//! The limits of a session's role and database, which it takes from the catalog and gives to its meter.
//!
//! Unlike other stored settings they also reach sessions that are open, since one sets them to rein in what is running.

use std::sync::{Arc, Weak};

use catalog::{Catalog, Descriptor};
use catalog_store::Snapshot;
use governor::Meter;
use proto::kv::{PoolLimits, Workload};
use settings::{Settings, normalize, parameter};
use types::Oid;

const CPU_WEIGHT: &str = "sharddb.cpu_weight";
const MEMORY_LIMIT: &str = "sharddb.memory_limit";
const STATEMENTS: &str = "sharddb.max_running_statements";

pub(crate) struct SessionLimits {
    pub(crate) meter: Arc<Meter>,
    /// The role that has logged in. SET ROLE changes no limit.
    role: Oid,
    /// What the meter's limits were read from: a catalog, and a generation of the settings.
    source: (Weak<Snapshot>, u64),
}

impl SessionLimits {
    pub(crate) fn new(role: Oid, snapshot: &Arc<Snapshot>, settings: &mut Settings) -> Self {
        let meter = Meter::new(workload(role, &snapshot.catalog, settings));
        Self { meter, role, source: (Arc::downgrade(snapshot), settings.generation()) }
    }

    /// Reads the limits again if the catalog or the settings have changed.
    #[inline]
    pub(crate) fn follow(&mut self, snapshot: &Arc<Snapshot>, settings: &mut Settings) {
        if (self.source.0.as_ptr(), self.source.1) != (Arc::as_ptr(snapshot), settings.generation()) {
            self.meter.set_workload(workload(self.role, &snapshot.catalog, settings));
            self.source = (Arc::downgrade(snapshot), settings.generation());
        }
    }
}

/// Also has the settings show the narrowest of each limit.
fn workload(role: Oid, catalog: &Catalog, settings: &mut Settings) -> Workload {
    let pools = pools(role, catalog);
    show(settings, CPU_WEIGHT, pools.iter().find_map(|pool| pool.cpu_weight.map(u64::from)));
    show(settings, MEMORY_LIMIT, pools.iter().find_map(|pool| Some(pool.memory_bytes? >> 10)));
    show(settings, STATEMENTS, pools.iter().find_map(|pool| pool.statements.map(u64::from)));
    Workload { role: role.0, pools, temp_file_bytes: settings.effective().temp_file_bytes }
}

fn show(settings: &mut Settings, name: &str, value: Option<u64>) {
    let default = || parameter(name).map_or("", |parameter| parameter.default).to_owned();
    let value = value.map_or_else(default, |value| value.to_string());
    if settings.shown_value(name) != value {
        settings.force(name, &value);
    }
}

/// The pools of a role in the catalog's database for which anything is set, from the narrowest to the widest.
fn pools(role: Oid, catalog: &Catalog) -> Vec<PoolLimits> {
    let (Some(Descriptor::Role(role)), Some(database)) = (catalog.get(role), catalog.database()) else {
        return Vec::new();
    };
    let of_role = |place: Oid| {
        let stored = role.settings.iter().filter(move |(known, ..)| *known == place);
        pool(role.oid, place, stored.map(|(_, name, value)| (name, value)))
    };
    // As with CONNECTION LIMIT, an administrator gets into a database that is at its limits.
    let of_database = database.settings.iter().filter(|_| !role.superuser).map(|(name, value)| (name, value));
    let pools = [of_role(database.oid), of_role(Oid::INVALID), pool(Oid::INVALID, database.oid, of_database)];
    pools.into_iter().flatten().collect()
}

fn pool<'s>(role: Oid, database: Oid, stored: impl Iterator<Item = (&'s String, &'s String)>) -> Option<PoolLimits> {
    let unlimited = PoolLimits { role: role.0, database: database.0, ..PoolLimits::default() };
    let mut limits = unlimited;
    for (parameter, value) in
        stored.filter_map(|(name, value)| Some((parameter(name).filter(|known| known.pool)?, value)))
    {
        // An earlier release has stored any text under these names. Logging in warns of that.
        let number =
            normalize(parameter, value).ok().and_then(|stored| stored.parse::<u32>().ok()).filter(|number| *number > 0);
        match parameter.name {
            CPU_WEIGHT => limits.cpu_weight = number,
            MEMORY_LIMIT => limits.memory_bytes = number.map(|kilobytes| u64::from(kilobytes) << 10),
            STATEMENTS => limits.statements = number,
            other => unreachable!("{other} is no limit of a pool"),
        }
    }
    Some(limits).filter(|limits| *limits != unlimited)
}
