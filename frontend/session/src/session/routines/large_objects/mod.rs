//! The functions on large objects.
//!
//! A descriptor is good for its transaction. PostgreSQL lets a reader go on seeing an object as it was opened; here it sees what the
//! statement that calls the function sees.

mod descriptors;
mod files;

use access::large_objects::{LargeObjects, Metadata, missing};
use catalog::{
    large_object::BYTES_MAX,
    rights::{DefaultAcl, DefaultScope, ObjectKind, Privileges, Rights, denied, must_own},
};
pub(crate) use descriptors::Descriptors;
use descriptors::{Access, Descriptor};
use plan::RoutineCall;
use routines::Inner;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid};

use crate::session::{Session, SessionState};

/// A value that is longer cannot be answered.
const VALUE_BYTES_MAX: i64 = (1 << 30) - 1;

impl Session {
    /// Carries out one of them; the arguments are not NULL.
    pub(super) async fn run_large_object_function(&mut self, call: &RoutineCall, args: Vec<Datum>) -> SqlResult<Datum> {
        use types::Datum::{Bytes, Int4, Int8, Oid as Id, Text};
        let inner = &*self.inner().await?;
        Ok(match (call.routine.name.as_str(), args.as_slice()) {
            ("has_largeobject_privilege", [role @ .., Id(oid), Text(list)]) => {
                let found = self.state.large_objects(inner)?.metadata(Oid(*oid)).await?;
                functions::large_object_privilege(&inner.eval, role.first(), found.map(|it| (it.owner, it.acl)), list)?
            }
            ("lo_creat", _) => Id(self.state.create_large_object(inner, 0).await?.0),
            ("lo_create", [Id(oid)]) => Id(self.state.create_large_object(inner, *oid).await?.0),
            ("lo_from_bytea", [Id(oid), Bytes(data)]) => {
                let object = self.state.create_large_object(inner, *oid).await?;
                self.state.large_objects(inner)?.write(object, 0, data).await?;
                Id(object.0)
            }
            ("lo_unlink", [Id(oid)]) => {
                self.state.owned_large_object(inner, Oid(*oid)).await?;
                self.state.transaction().descriptors.forget(Oid(*oid));
                self.state.large_objects(inner)?.remove(Oid(*oid)).await?;
                Int4(1)
            }
            ("lo_open", [Id(oid), Int4(flags)]) => Int4(self.state.open_large_object(inner, Oid(*oid), *flags).await?),
            ("lo_close", [Int4(number)]) => self.state.transaction().descriptors.close(*number).map(|()| Int4(0))?,
            ("loread", [Int4(number), Int4(length)]) => {
                let Descriptor { object, at, .. } = *self.state.transaction().descriptors.get(*number)?;
                let data = self.state.large_objects(inner)?.read(object, at, (*length).max(0) as usize).await?;
                self.state.transaction().descriptors.get(*number)?.at += data.len() as i64;
                Bytes(data.into())
            }
            ("lowrite", [Int4(number), Bytes(data)]) => {
                let Descriptor { object, at, .. } = *self.state.transaction().descriptors.writable(*number)?;
                self.state.large_objects(inner)?.write(object, at, data).await?;
                self.state.transaction().descriptors.get(*number)?.at += data.len() as i64;
                Int4(data.len() as i32)
            }
            ("lo_lseek", [Int4(number), Int4(offset), Int4(whence)]) => {
                let at = self.state.seek(inner, *number, (*offset).into(), *whence).await?;
                Int4(i32::try_from(at).map_err(|_| out_of_range("lo_lseek", *number))?)
            }
            ("lo_lseek64", [Int4(number), Int8(offset), Int4(whence)]) => {
                Int8(self.state.seek(inner, *number, *offset, *whence).await?)
            }
            ("lo_tell", [Int4(number)]) => {
                let at = self.state.transaction().descriptors.get(*number)?.at;
                Int4(i32::try_from(at).map_err(|_| out_of_range("lo_tell", *number))?)
            }
            ("lo_tell64", [Int4(number)]) => Int8(self.state.transaction().descriptors.get(*number)?.at),
            ("lo_truncate", [Int4(number), Int4(length)]) => {
                self.state.truncate_large_object(inner, *number, (*length).into()).await?
            }
            ("lo_truncate64", [Int4(number), Int8(length)]) => {
                self.state.truncate_large_object(inner, *number, *length).await?
            }
            ("lo_get", [Id(oid)]) => self.state.large_object_part(inner, Oid(*oid), 0, None).await?,
            ("lo_get", [Id(oid), Int8(from), Int4(length)]) => {
                self.state.large_object_part(inner, Oid(*oid), *from, Some(*length)).await?
            }
            ("lo_put", [Id(oid), Int8(at), Bytes(data)]) => {
                self.state.usable_large_object(inner, Oid(*oid), Privileges::UPDATE).await?;
                self.state.large_objects(inner)?.write(Oid(*oid), seek_target(*at)?, data).await?;
                Datum::text("")
            }
            ("lo_import", [Text(path)]) => Id(self.state.import_large_object(inner, path, 0).await?.0),
            ("lo_import", [Text(path), Id(oid)]) => Id(self.state.import_large_object(inner, path, *oid).await?.0),
            ("lo_export", [Id(oid), Text(path)]) => self.state.export_large_object(inner, Oid(*oid), path).await?,
            _ => return Err(SqlError::internal("an unknown function of the session")),
        })
    }
}

impl SessionState {
    fn large_objects(&mut self, inner: &Inner) -> SqlResult<LargeObjects<'_>> {
        let database = inner.snapshot.catalog.database().map_or(Oid::INVALID, |database| database.oid);
        let lock_timeout_ms = self.host.settings.lock().effective().lock_timeout_ms;
        let writer = inner.eval.writer()?;
        Ok(LargeObjects { txn: &mut self.transaction().kv, database, writer, lock_timeout_ms })
    }

    async fn create_large_object(&mut self, inner: &Inner, oid: u32) -> SqlResult<Oid> {
        let oid = if oid == 0 { self.engine.store().new_object_id().await? } else { oid };
        let owner = Rights::of(&inner.snapshot.catalog, &inner.eval.user).role();
        self.large_objects(inner)?.create(Oid(oid), owner).await?;
        let catalog = &inner.snapshot.catalog;
        let defaults = catalog.database().map_or(&[][..], |database| &database.default_acls);
        if let acl @ Some(_) = DefaultAcl::of_new(DefaultScope::LargeObjects, owner, defaults, &[], catalog)? {
            self.large_objects(inner)?.put_metadata(Oid(oid), &Metadata { owner, acl })?;
        }
        Ok(Oid(oid))
    }

    async fn large_object(&mut self, inner: &Inner, object: Oid) -> SqlResult<Metadata> {
        self.large_objects(inner)?.metadata(object).await?.ok_or_else(|| missing(object))
    }

    /// 42501 if the user has not all of some privileges on an object.
    async fn usable_large_object(&mut self, inner: &Inner, object: Oid, wanted: Privileges) -> SqlResult<()> {
        let Metadata { owner, acl } = self.large_object(inner, object).await?;
        let rights = Rights::of(&inner.snapshot.catalog, &inner.eval.user);
        let compatible = self.host.settings.lock().shown_value("lo_compat_privileges") == "on";
        let acl = acl.unwrap_or_else(|| ObjectKind::LargeObject.default_acl(owner));
        if rights.is_superuser() || compatible || acl.held(&rights, wanted) == wanted {
            return Ok(());
        }
        Err(denied("large object", &object.0.to_string()))
    }

    /// 42501 if it is somebody else's.
    async fn owned_large_object(&mut self, inner: &Inner, object: Oid) -> SqlResult<()> {
        let Metadata { owner, .. } = self.large_object(inner, object).await?;
        let rights = Rights::of(&inner.snapshot.catalog, &inner.eval.user);
        let compatible = self.host.settings.lock().shown_value("lo_compat_privileges") == "on";
        if rights.is_superuser() || compatible || rights.has_role(owner) {
            return Ok(());
        }
        Err(must_own("large object", &object.0.to_string()))
    }

    async fn open_large_object(&mut self, inner: &Inner, object: Oid, flags: i32) -> SqlResult<i32> {
        let access = Access::of_flags(flags)?;
        let wanted = match access {
            Access::Read => Privileges::SELECT,
            Access::Write => Privileges::SELECT.with(Privileges::UPDATE),
        };
        self.usable_large_object(inner, object, wanted).await?;
        let txn = self.transaction();
        let savepoint = txn.savepoints_seen();
        txn.descriptors.open(Descriptor { object, access, at: 0, savepoint })
    }

    async fn seek(&mut self, inner: &Inner, number: i32, offset: i64, whence: i32) -> SqlResult<i64> {
        let Descriptor { object, at, .. } = *self.transaction().descriptors.get(number)?;
        let from = match whence {
            0 => 0,
            1 => at,
            2 => self.large_objects(inner)?.length(object).await?,
            _ => return Err(invalid(format!("invalid whence setting: {whence}"))),
        };
        let at = seek_target(from.saturating_add(offset))?;
        self.transaction().descriptors.get(number)?.at = at;
        Ok(at)
    }

    async fn truncate_large_object(&mut self, inner: &Inner, number: i32, length: i64) -> SqlResult<Datum> {
        let Descriptor { object, .. } = *self.transaction().descriptors.writable(number)?;
        if !(0..=BYTES_MAX).contains(&length) {
            return Err(invalid(format!("invalid large object truncation target: {length}")));
        }
        self.large_objects(inner)?.truncate(object, length).await?;
        Ok(Datum::Int4(0))
    }

    async fn large_object_part(
        &mut self,
        inner: &Inner,
        object: Oid,
        from: i64,
        length: Option<i32>,
    ) -> SqlResult<Datum> {
        if length.is_some_and(|length| length < 0) {
            return Err(invalid("requested length cannot be negative".to_owned()));
        }
        self.usable_large_object(inner, object, Privileges::SELECT).await?;
        let from = seek_target(from)?;
        let mut objects = self.large_objects(inner)?;
        let rest = objects.length(object).await?.saturating_sub(from).max(0);
        let length = length.map_or(rest, |length| rest.min(length.into()));
        if length > VALUE_BYTES_MAX {
            let message = "large object read request is too large";
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
        Ok(Datum::Bytes(objects.read(object, from, length as usize).await?.into()))
    }
}

fn invalid(message: String) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

fn seek_target(at: i64) -> SqlResult<i64> {
    match (0..=BYTES_MAX).contains(&at) {
        true => Ok(at),
        false => Err(invalid(format!("invalid large object seek target: {at}"))),
    }
}

fn out_of_range(function: &str, number: i32) -> SqlError {
    let message = format!("{function} result out of range for large-object descriptor {number}");
    SqlError::new(SqlState::NumericValueOutOfRange, message)
}
