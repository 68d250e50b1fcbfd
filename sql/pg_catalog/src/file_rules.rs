//! `pg_hba_file_rules`: the file of access rules as it is now, whether or not it was read again since, and the rules of
//! the cluster. Without either, what counts instead.

use catalog::Descriptor;
use settings::FileRule;
use sql_error::SqlResult;
use types::{Datum, Oid};

use crate::{Rows, Source, array};

pub(crate) fn fill(source: &Source<'_>, rows: &mut Rows) -> SqlResult<()> {
    let text = |value: Option<String>| value.map_or(Datum::Null, Datum::text);
    let texts = |values: Option<Vec<String>>| {
        values.map_or(Datum::Null, |values| array(Oid::TEXT, 1, values.into_iter().map(Datum::text).collect()))
    };
    let has_password = |object: &Descriptor| matches!(object, Descriptor::Role(role) if role.password.is_some());
    let Some(file) = source.access_file else { return Ok(()) };
    let rules = file.rules(source.cluster_rules.as_deref(), source.catalog.objects().any(has_password))?;
    let mut numbers = 1..;
    for FileRule { line, kind, databases, users, address, netmask, method, options, error } in rules {
        rows.add([
            ("rule_number", error.is_none().then(|| numbers.next()).flatten().map_or(Datum::Null, Datum::Int4)),
            ("line_number", line.map_or(Datum::Null, Datum::Int4)),
            ("type", text(kind)),
            ("database", texts(databases)),
            ("user_name", texts(users)),
            ("address", text(address)),
            ("netmask", text(netmask)),
            ("auth_method", text(method)),
            ("options", texts(options)),
            ("error", text(error)),
        ]);
    }
    Ok(())
}
