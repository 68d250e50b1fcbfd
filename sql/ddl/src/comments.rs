//! COMMENT.

use std::sync::Arc;

use catalog::{CommentDescriptor, Descriptor, TableDescriptor};
use plan::{CommentObject, OperatorKind, SearchKind};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{Changes, errors, extensions::EXTENSIONS, large_objects::LARGE_OBJECTS, lookup::Found};

/// Catalogs as comments name them.
pub(crate) const CLASSES: Oid = Oid(1259);
pub(crate) const CONSTRAINTS: Oid = Oid(2606);
const TYPES: Oid = Oid(1247);
const SCHEMAS: Oid = Oid(2615);
const DATABASES: Oid = Oid(1262);
const ROLES: Oid = Oid(1260);
pub(crate) const STATISTICS: Oid = Oid(3381);
const POLICIES: Oid = Oid(3256);
const SEARCH_CONFIGURATIONS: Oid = Oid(3602);
const SEARCH_DICTIONARIES: Oid = Oid(3600);

fn no_policy(name: &str, table: &str) -> SqlError {
    let message = format!("policy \"{name}\" for table \"{table}\" does not exist");
    SqlError::new(SqlState::UndefinedObject, message)
}

fn class_of_search(kind: SearchKind) -> Oid {
    match kind {
        SearchKind::Dictionary => SEARCH_DICTIONARIES,
        SearchKind::Configuration => SEARCH_CONFIGURATIONS,
    }
}

fn class_of_operator(kind: OperatorKind) -> Oid {
    Oid(match kind {
        OperatorKind::Operator => 2617,
        OperatorKind::Class => 2616,
        OperatorKind::Family => 2753,
        OperatorKind::Collation => 3456,
        OperatorKind::Cast => 2605,
    })
}

impl Changes<'_> {
    /// Sets a comment, or removes it.
    pub(crate) async fn comment(&mut self, object: &CommentObject, text: Option<&str>) -> SqlResult<()> {
        let (class, found, column) = match object {
            CommentObject::Relation(kind, name) => {
                let Some(found) = self.find(*kind, name, false)? else { return Ok(()) };
                if let Found::Table(table) = &found {
                    let comment = text.map(str::to_owned);
                    return self.put_table(TableDescriptor { comment, ..TableDescriptor::clone(table) });
                }
                (CLASSES, found.oid(), 0)
            }
            CommentObject::Column(name, column) => match self.draft.find_relation(name) {
                None if let Some(found) = self.draft.composite_named(name) => {
                    (CLASSES, found.oid, self.draft.attribute_number(&found, column)?)
                }
                None => return Err(self.draft.undefined_relation(name)),
                Some(Found::Table(table)) => {
                    let at = self.draft.column_position(&table, column)?;
                    let mut table = TableDescriptor::clone(&table);
                    table.columns[at].comment = text.map(str::to_owned);
                    return self.put_table(table);
                }
                Some(Found::View(view)) => {
                    let at = view.columns.iter().position(|(name, _)| name == column);
                    let at = at.ok_or_else(|| errors::undefined_column(column, &view.name))?;
                    (CLASSES, view.oid, i32::try_from(at + 1).unwrap_or(i32::MAX))
                }
                Some(_) => {
                    let message = format!("cannot set comment on relation \"{}\"", name.name);
                    return Err(SqlError::new(SqlState::WrongObjectType, message));
                }
            },
            CommentObject::Constraint(table, name) => {
                let Some(table) = self.draft.find_table(table, false)? else { return Ok(()) };
                let found = table.constraints.iter().find(|constraint| constraint.name == *name);
                let message = || format!("constraint \"{name}\" for table \"{}\" does not exist", table.name);
                (CONSTRAINTS, found.ok_or_else(|| SqlError::new(SqlState::UndefinedObject, message()))?.oid, 0)
            }
            CommentObject::LargeObject(object) => {
                self.owned_large_object(Oid(*object)).await?;
                (LARGE_OBJECTS, Oid(*object), 0)
            }
            CommentObject::Policy(table, name) => {
                let Some(table) = self.draft.find_table(table, false)? else { return Ok(()) };
                let found = table.access.rows.policies.iter().find(|policy| policy.name == *name);
                (POLICIES, found.ok_or_else(|| no_policy(name, &table.name))?.oid, 0)
            }
            CommentObject::DomainConstraint(domain, name) => {
                (CONSTRAINTS, self.draft.domain_constraint(domain, name)?, 0)
            }
            CommentObject::Type { domain, name } => (TYPES, self.draft.find_type(name, *domain)?.type_oid(), 0),
            CommentObject::Search(kind, name) => {
                (class_of_search(*kind), self.draft.owned_search_object(*kind, name)?.1, 0)
            }
            CommentObject::Operator { kind, oid, .. } => (class_of_operator(*kind), *oid, 0),
            CommentObject::Extension(name) => (EXTENSIONS, self.draft.commented_extension(name)?, 0),
            CommentObject::Schema(name) => (SCHEMAS, self.draft.schema(name)?.oid, 0),
            CommentObject::Role(name) => (ROLES, self.draft.role_oid(name)?, 0),
            CommentObject::Database(name) => match self.draft.database(name) {
                Some(database) => (DATABASES, database.oid, 0),
                None => {
                    // A dump may be restored under another name.
                    let message = format!("database \"{name}\" does not exist");
                    self.warning(SqlState::InvalidCatalogName, message);
                    return Ok(());
                }
            },
            CommentObject::Statistics(name) => (STATISTICS, self.draft.find_statistics(name)?.oid, 0),
        };
        self.put_comment(class, found, column, text).await
    }

    pub(crate) async fn put_comment(
        &mut self,
        class: Oid,
        object: Oid,
        column: i32,
        text: Option<&str>,
    ) -> SqlResult<()> {
        let present = self.draft.catalog.comment(class, object, column).map(|comment| comment.oid);
        let Some(text) = text else {
            present.into_iter().for_each(|comment| self.remove(comment));
            return Ok(());
        };
        let oid = match present {
            Some(oid) => oid,
            None => self.new_oid().await?,
        };
        let comment = CommentDescriptor { oid, class, object, column, text: text.to_owned() };
        self.put(Descriptor::Comment(Arc::new(comment)))
    }
}
