//! The row of a table converts implicitly to the row type of each table from which it inherits.

use catalog::Catalog;
use functions::Signature;
use plan::Expr;
use types::{Datum, Oid, SqlType};

/// The row types of a row type's ancestors, the nearest first.
fn ancestors(catalog: &Catalog, row_type: Oid) -> Vec<Oid> {
    let (mut tables, mut at) = (Vec::from_iter(row_type.row_relation()), 0);
    while let Some(table) = tables.get(at).and_then(|oid| catalog.table(*oid)) {
        let new = Vec::from_iter(table.family.parents.iter().filter(|parent| !tables.contains(parent)));
        tables.extend(new);
        at += 1;
    }
    tables.iter().skip(1).filter_map(|table| table.row_type()).collect()
}

/// A row as one of an ancestor's type; `None` if the target is no such type.
pub(super) fn as_ancestor(catalog: &Catalog, row: &Expr, target: SqlType) -> Option<Expr> {
    let from = Some(row.sql_type().oid).filter(|from| ancestors(catalog, *from).contains(&target.oid))?;
    let (given, mut args) = (catalog.row_fields(from)?, vec![row.clone()]);
    for (name, _) in catalog.row_fields(target.oid)? {
        let place = given.iter().position(|(known, _)| *known == name)?;
        args.push(Expr::Constant { value: Datum::Int4(place as i32), sql_type: SqlType::new(Oid::INT4) });
    }
    Some(Expr::Call { function: functions::record_project(), args, sql_type: target })
}

/// The type by which a routine is chosen for the argument at a position: its own or an ancestor's, whichever is declared first.
pub(super) fn declared_type(catalog: &Catalog, signatures: &[Signature], at: usize, given: SqlType) -> SqlType {
    let is_declared = |oid: &Oid| signatures.iter().any(|signature| signature.args.get(at) == Some(oid));
    match is_declared(&given.oid) {
        true => given,
        false => ancestors(catalog, given.oid).into_iter().find(is_declared).map_or(given, SqlType::new),
    }
}
