//! `pg_largeobject` and `pg_largeobject_metadata`: rows of the system's tables that belong to the database.

use std::sync::Arc;

use catalog::{SystemColumns, TableDescriptor, large_object};
use functions::large_object_acl;
use plan::{Expr, Field, Relation, TableScan, system_catalog::VirtualTable};
use resolver::names::table_fields;
use types::{Datum, Oid, SqlType};

use crate::bind::{Binder, policies::fixed_value};

impl Binder<'_> {
    /// The rows of a table of the system catalog that are stored, with these fields. `None` if it has none.
    pub(super) fn stored_rows(&mut self, table: &VirtualTable, fields: &[Field]) -> Option<Relation> {
        let stored: &Arc<TableDescriptor> = match table.name {
            "pg_largeobject" => &large_object::PAGES,
            "pg_largeobject_metadata" => &large_object::OBJECTS,
            _ => return None,
        };
        let scan = TableScan {
            table: Arc::clone(stored),
            alias: stored.name.clone(),
            reference: self.next_reference,
            fields: table_fields(stored),
            system: SystemColumns::default(),
            members: None,
            shapes: Vec::new().into(),
        };
        self.next_reference += 1;
        let database = self.resolver.catalog().database().map_or(Oid::INVALID, |database| database.oid);
        let columns = scan.fields.iter().enumerate();
        let mut exprs: Vec<Expr> =
            columns.map(|(index, field)| Expr::Column { index, sql_type: field.sql_type }).collect();
        let own = self.operator("=", exprs.remove(0), fixed_value(Datum::Oid(database.0), Oid::OID)).ok()?;
        if let Some(acl) = exprs.last_mut().filter(|_| table.name == "pg_largeobject_metadata") {
            let (function, args) = (large_object_acl(), vec![acl.clone()]);
            *acl = Expr::Call { function, args, sql_type: SqlType::new(function.result) };
        }
        exprs.push(fixed_value(Datum::Oid(table.oid.0), Oid::OID));
        let input = Box::new(Relation::Filter { input: Box::new(Relation::Scan(scan)), condition: own });
        Some(Relation::Project { input, exprs, fields: fields.to_vec() })
    }
}
