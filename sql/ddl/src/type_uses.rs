//! USAGE on the types that a DDL statement names.

use catalog::{Descriptor, rights::Privileges};
use plan::{AlterTable, AttributeChange, Ddl, OperatorChange, TypeChange, TypeDefinition};
use sql_error::SqlResult;
use types::{Oid, SqlType};

use super::Draft;

impl Draft {
    /// 42501 unless the present user may use every type that a statement names.
    pub(crate) fn check_named_types(&self, ddl: &Ddl) -> SqlResult<()> {
        if self.actor.superuser {
            return Ok(());
        }
        let rights = self.rights();
        named_types(ddl).into_iter().try_for_each(|oid| {
            let element = oid.element_type().unwrap_or(oid);
            match self.catalog.user_type(element) {
                Some(found) => rights.check(&Descriptor::Type(found.clone()), Privileges::USAGE),
                None => Ok(()),
            }
        })
    }
}

/// Types of new columns, attributes, bounds, arguments and results.
fn named_types(ddl: &Ddl) -> Vec<Oid> {
    let all = |types: &mut dyn Iterator<Item = SqlType>| types.map(SqlType::declared).collect::<Vec<_>>();
    match ddl {
        Ddl::CreateTable(table) | Ddl::CreateTableAs { table, .. } | Ddl::CreateMaterializedView { table, .. } => {
            let columns = all(&mut table.columns.iter().map(|column| column.sql_type));
            table.family.of_type.into_iter().chain(columns).collect()
        }
        Ddl::CreateView(view) => all(&mut view.query.fields.iter().map(|field| field.sql_type)),
        Ddl::AlterTable { actions, .. } => all(&mut actions.iter().filter_map(|action| match action {
            AlterTable::OfType(of_type) => of_type.map(SqlType::new),
            AlterTable::AddColumn { column, .. } => Some(column.sql_type),
            AlterTable::SetType { sql_type, .. } => Some(*sql_type),
            _ => None,
        })),
        Ddl::CreateType { definition, .. } => match definition {
            TypeDefinition::Enum(_) => Vec::new(),
            TypeDefinition::Composite(attributes) => all(&mut attributes.iter().map(|(_, sql_type)| *sql_type)),
            TypeDefinition::Domain(domain) => vec![domain.base.declared()],
            TypeDefinition::Range { subtype, .. } => vec![subtype.declared()],
        },
        Ddl::AlterType { change: TypeChange::Attributes { changes, .. }, .. } => {
            all(&mut changes.iter().filter_map(|change| match change {
                AttributeChange::Add { sql_type, .. } | AttributeChange::SetType { sql_type, .. } => Some(*sql_type),
                AttributeChange::Drop { .. } => None,
            }))
        }
        Ddl::CreateRoutine(create) => {
            let arguments = create.routine.arguments.iter().map(|argument| argument.of);
            all(&mut arguments.chain([create.routine.result]))
        }
        Ddl::Operator(change) => match &**change {
            OperatorChange::Create { types, .. } => types.clone(),
            OperatorChange::CreateCast(_, cast) => vec![cast.source, cast.target],
            _ => Vec::new(),
        },
        _ => Vec::new(),
    }
}
