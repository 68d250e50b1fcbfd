//! `sharddb.session_history`.

use proto::{NodeId, kv::SessionInterval};
use types::{Datum, Oid};

use super::{Rows, number, optional, time};
use crate::{
    Source,
    statistics::{database_name, may_see_role},
};

/// A row for each group that the user may see. `pg_stat_activity` does not even tell whether another role's session is active, so
/// such groups are left out, not masked.
pub fn session_history(nodes: &[(NodeId, Vec<SessionInterval>)], source: &Source<'_>) -> Rows {
    let (rights, mut rows) = (source.rights(), Vec::new());
    let intervals = nodes.iter().flat_map(|(node, intervals)| intervals.iter().map(move |interval| (node, interval)));
    for (node, interval) in intervals {
        for group in interval.groups.iter().filter(|group| may_see_role(&rights, Oid(group.role))) {
            rows.push(vec![
                time(interval.end * 1000),
                number(interval.seconds),
                number(node.0),
                database_name(source, Oid(group.database)),
                source.catalog.get(Oid(group.role)).map_or(Datum::Null, |role| Datum::text(role.name())),
                optional(&group.application_name),
                if group.pid == 0 { Datum::Null } else { Datum::Int4(group.pid) },
                optional(&group.wait_event_type),
                optional(&group.wait_event),
                optional(&group.query),
                number(group.samples),
            ]);
        }
    }
    rows
}
