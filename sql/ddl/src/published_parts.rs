//! Column lists and row filters of publications.

use access::bind;
use catalog::{Catalog, ColumnId, Descriptor, PublicationDescriptor, TableDescriptor, publication::PublishedPart};
use plan::{Expr, PublicationMember};
use proto::ClusterVersion;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType};

use crate::{Draft, errors};

/// The publications whose column list or row filter names a column.
pub(crate) fn naming<'c>(
    catalog: &'c Catalog,
    table: &'c TableDescriptor,
    column: ColumnId,
) -> impl Iterator<Item = &'c PublicationDescriptor> {
    let names =
        move |part: &PublishedPart| part.columns.iter().flatten().chain(&part.filter_columns).any(|id| *id == column);
    catalog.publications().iter().filter(move |publication| publication.part_of(table).is_some_and(names))
}

/// A table's place in a publication, as messages name it.
pub(crate) fn shown(catalog: &Catalog, table: &str, publication: Oid) -> String {
    let found = catalog.publications().iter().find(|known| known.oid == publication);
    format!("publication of table {table} in publication {}", found.map_or("?", |one| &one.name))
}

/// What a member of a statement's list has, if anything.
fn restriction(member: &PublicationMember) -> Option<&'static str> {
    match member {
        PublicationMember::Table { filter: Some(_), .. } => Some("WHERE clause"),
        PublicationMember::Table { columns: Some(_), .. } => Some("column list"),
        _ => None,
    }
}

/// A table that a statement names twice, or removes, has neither.
pub(crate) fn check_mention(
    object: &Descriptor,
    member: &PublicationMember,
    earlier: Option<&PublicationMember>,
    is_added: bool,
) -> SqlResult<()> {
    if let Some(what) = restriction(member).filter(|_| !is_added) {
        let message = format!("cannot use a {what} when removing a table from a publication");
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    let Some(what) = earlier.and_then(|earlier| restriction(earlier).or(restriction(member))) else { return Ok(()) };
    let message = format!("conflicting or redundant {what}s for table \"{}\"", object.name());
    Err(SqlError::new(SqlState::DuplicateObject, message))
}

/// The table with the column list and row filter of a new membership; `None` if that has neither.
pub(crate) fn added(
    draft: &Draft,
    object: &Descriptor,
    member: &PublicationMember,
    membership: Oid,
) -> SqlResult<Option<TableDescriptor>> {
    let (Descriptor::Table(table), PublicationMember::Table { columns, filter, .. }, Some(_)) =
        (object, member, restriction(member))
    else {
        return Ok(None);
    };
    let part = PublishedPart {
        member: membership,
        columns: columns.as_deref().map(|names| listed(table, names)).transpose()?,
        filter: filter.clone(),
        filter_columns: filter.as_deref().map_or(Ok(Vec::new()), |text| read_by(draft, table, text))?,
    };
    let mut table = TableDescriptor::clone(table);
    let (oid, publications) = (table.oid, draft.catalog.publications());
    table.published_parts.retain(|part| publications.iter().any(|one| one.tables.contains(&(part.member, oid))));
    table.published_parts.push(part);
    Ok(Some(table))
}

fn listed(table: &TableDescriptor, names: &[String]) -> SqlResult<Vec<ColumnId>> {
    let mut ids = Vec::new();
    for name in names {
        let at = table.position_by_name(name).ok_or_else(|| errors::undefined_column(name, &table.name))?;
        if table.columns[at].generated.is_some() {
            let message = format!("cannot use generated column \"{name}\" in publication column list");
            return Err(SqlError::new(SqlState::InvalidColumnReference, message));
        }
        if ids.contains(&table.columns[at].id) {
            let message = format!("duplicate column \"{name}\" in publication column list");
            return Err(SqlError::new(SqlState::DuplicateObject, message));
        }
        ids.push(table.columns[at].id);
    }
    ids.sort_unstable();
    Ok(ids)
}

/// Checks a row filter. The feed computes it later and as another role, so nothing in it may be a user's or change.
fn read_by(draft: &Draft, table: &TableDescriptor, text: &str) -> SqlResult<Vec<ColumnId>> {
    let invalid = |detail: &str| {
        SqlError::new(SqlState::FeatureNotSupported, "invalid publication WHERE expression").with_detail(detail)
    };
    let not_built_in = || invalid("User-defined or built-in mutable functions are not allowed.");
    let (condition, purpose) = ((text, SqlType::new(Oid::BOOL)), binder::RowUse::IndexPredicate);
    bind::check_row_expression(&draft.catalog, &draft.eval, table, condition, purpose).map_err(|error| match error
        .state()
    {
        SqlState::InvalidObjectDefinition => not_built_in(),
        SqlState::FeatureNotSupported => invalid(
            "Only columns, constants, built-in operators, built-in data types, built-in collations, and immutable \
                 built-in functions are allowed.",
        ),
        _ => error,
    })?;
    let expr = bind::row_expression(&draft.catalog, &draft.eval, table, text)?;
    // Bound as a policy, a user's function is not replaced by its body.
    if plan::walk::needs_session(&bind::policy(&draft.catalog, &draft.eval, table, text)?) {
        return Err(not_built_in());
    }
    if plan::walk::any(&expr, &mut |node: &Expr| node.sql_type().declared().is_user_defined()) {
        return Err(invalid("User-defined types are not allowed."));
    }
    Ok(plan::visit::columns_of(&expr).into_iter().filter_map(|at| Some(table.columns.get(at)?.id)).collect())
}

/// 22023 for a column list or row filter that cannot apply, and 0A000 before the cluster knows them.
pub(crate) fn check(publication: &PublicationDescriptor, catalog: &Catalog, client: &kv::Client) -> SqlResult<()> {
    if publication.via_root {
        client.require_version(ClusterVersion::JOURNALS, "publish_via_partition_root")?;
    }
    for table in publication.tables.iter().filter_map(|(_, table)| catalog.table(*table)) {
        let Some(part) = publication.part_of(table) else { continue };
        client.require_version(ClusterVersion::JOURNALS, "a column list or row filter in a publication")?;
        let what = if part.filter.is_some() { "publication WHERE clause" } else { "column list" };
        let detail = match () {
            () if table.family.is_partitioned() && !publication.via_root => {
                "A partitioned table can have one only if publish_via_partition_root is true."
            }
            () if part.columns.is_some() && !publication.schemas.is_empty() => {
                "Column lists cannot be specified in publications containing FOR TABLES IN SCHEMA elements."
            }
            () => continue,
        };
        let message = format!("cannot use {what} for relation \"{}\"", table.name);
        return Err(SqlError::new(SqlState::InvalidParameterValue, message).with_detail(detail));
    }
    Ok(())
}
