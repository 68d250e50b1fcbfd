//! CREATE VIEW, CREATE MATERIALIZED VIEW, and what changes them.

use catalog::{CheckOption, tuning::TableTuning};
use parser::{RawView, RawViewChange, RawViewKind};
use plan::{CreateTable, CreateView, Ddl, QualifiedName, Query, RelationKind, ViewChange};
use resolver::{Resolver, ddl::storage::storage_parameter};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;
use types::Oid;

use crate::bind::{
    Binder,
    ddl::create_table::{columns_of_query, makes_table},
    stored::Noted,
};

/// Options of a view.
#[derive(Default)]
struct Options {
    check_option: Option<CheckOption>,
    security_barrier: Option<bool>,
    security_invoker: Option<bool>,
    /// Their names, as they come.
    order: Vec<String>,
}

impl Binder<'_> {
    pub(in crate::bind) fn create_view(&mut self, raw: &RawView) -> SqlResult<Ddl> {
        match &raw.kind {
            RawViewKind::Plain { or_replace, temporary, check_option } => {
                let mut options = Options::default();
                for (name, value) in &raw.options {
                    options.set(name, Some(value))?;
                }
                options.check_option = check_option.or(options.check_option);
                options.order.extend(check_option.map(|_| "check_option".to_owned()));
                self.plain_view(raw, *or_replace, *temporary, &options)
            }
            RawViewKind::Materialized { if_not_exists, with_data } => {
                raw.options.iter().try_for_each(|(name, value)| storage_parameter(name, Some(value)))?;
                self.materialized_view(raw, *if_not_exists, *with_data)
            }
        }
    }

    fn plain_view(&mut self, raw: &RawView, or_replace: bool, temporary: bool, options: &Options) -> SqlResult<Ddl> {
        let (query, noted) = self.query_to_keep(raw)?;
        let columns = view_columns(&raw.columns, &query)?;
        let collations = self.view_collations(&columns)?;
        let name = self.resolver.name_of_parts(raw.name.clone(), Span::empty())?;
        let depends_on = self.dependencies();
        let becomes_temporary = !temporary && depends_on.iter().any(|relation| self.resolver.is_temporary(*relation));
        let new_name = match temporary || becomes_temporary {
            true => self.resolver.new_temporary_name(&name)?,
            false => self.resolver.new_name(&name)?,
        };
        if options.check_option.is_some() {
            self.check_updatable(&raw.query)?;
        }
        Ok(Ddl::CreateView(Box::new(CreateView {
            name: new_name,
            becomes_temporary,
            columns,
            collations,
            text: self.resolver.pinned_query(&raw.text)?,
            names: noted.finish(&depends_on),
            query: Box::new(query),
            or_replace,
            depends_on,
            check_option: options.check_option,
            security_barrier: options.security_barrier,
            security_invoker: options.security_invoker,
            option_order: options.order.clone(),
        })))
    }

    fn materialized_view(&mut self, raw: &RawView, if_not_exists: bool, with_data: bool) -> SqlResult<Ddl> {
        let (query, noted) = self.query_to_keep(raw)?;
        let name = self.resolver.name_of_parts(raw.name.clone(), Span::empty())?;
        let depends_on = self.dependencies();
        if depends_on.iter().any(|relation| self.resolver.is_temporary(*relation)) {
            let message = "materialized views must not use temporary tables or views";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        let name = self.resolver.new_name(&name)?;
        if raw.columns.len() > query.fields.len() {
            return Err(SqlError::new(SqlState::SyntaxError, "too many column names were specified"));
        }
        let mut table = CreateTable {
            column_changes: Vec::new(),
            if_not_exists,
            tuning: TableTuning {
                options: raw.options.iter().map(|(name, value)| format!("{name}={value}")).collect(),
                ..TableTuning::default()
            },
            ..CreateTable::of_columns(name.clone(), columns_of_query(&query, &raw.columns, self.resolver.catalog())?)
        };
        self.collate_columns(&mut table.columns)?;
        let view = CreateView {
            name,
            collations: Vec::new(),
            columns: table.columns.iter().map(|column| column.name.clone()).collect(),
            text: self.resolver.pinned_query(&raw.text)?,
            names: noted.finish(&depends_on),
            query: Box::new(query),
            or_replace: false,
            depends_on,
            becomes_temporary: false,
            check_option: None,
            security_barrier: None,
            security_invoker: None,
            option_order: Vec::new(),
        };
        Ok(Ddl::CreateMaterializedView { view: Box::new(view), table: Box::new(table), with_data })
    }

    /// The query of a view, and what its names mean now.
    fn query_to_keep(&mut self, raw: &RawView) -> SqlResult<(Query, Noted)> {
        if makes_table(&raw.query.body) {
            let message = "views must not contain SELECT INTO";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        self.noted = Some(Noted::default());
        self.relations.clear();
        let query = self.query(&raw.query, None);
        let noted = self.noted.take().unwrap_or_default();
        let query = query?;
        if !self.parameters.is_empty() {
            let what = if matches!(raw.kind, RawViewKind::Plain { .. }) { "views" } else { "materialized views" };
            let message = format!("{what} may not be defined using bound parameters");
            return Err(match what {
                "views" => SqlError::new(SqlState::UndefinedParameter, "there is no parameter $1"),
                _ => SqlError::new(SqlState::FeatureNotSupported, message),
            });
        }
        if !self.changes.is_empty() {
            let message = match raw.kind {
                RawViewKind::Plain { .. } => "views must not contain data-modifying statements in WITH",
                RawViewKind::Materialized { .. } => "materialized views must not use data-modifying statements in WITH",
            };
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        Ok((query, noted))
    }

    /// Relations that the query just bound reads.
    fn dependencies(&self) -> Vec<Oid> {
        let mut depends_on = self.relations.clone();
        depends_on.sort_unstable();
        depends_on.dedup();
        depends_on
    }
}

/// ALTER VIEW and ALTER MATERIALIZED VIEW.
pub(super) fn alter_view(
    resolver: &Resolver<'_>,
    materialized: bool,
    name: &[String],
    if_exists: bool,
    change: &RawViewChange,
) -> SqlResult<Ddl> {
    let kind = if materialized { RelationKind::MaterializedView } else { RelationKind::View };
    let name: QualifiedName = resolver.existing_name(&resolver.name_of_parts(name.to_vec(), Span::empty())?)?;
    let change = match change {
        RawViewChange::Options(options) if materialized => {
            options.iter().try_for_each(|(name, value)| storage_parameter(name, value.as_deref()))?;
            ViewChange::Several(Vec::new())
        }
        RawViewChange::Options(options) => {
            let mut changes = Vec::with_capacity(options.len());
            // What nobody knows is not set.
            let known = |name: &str| matches!(name, "check_option" | "security_barrier" | "security_invoker");
            for (name, value) in options.iter().filter(|(name, value)| value.is_some() || known(name)) {
                let mut set = Options::default();
                set.set(name, value.as_deref())?;
                changes.push(match name.as_str() {
                    "check_option" => ViewChange::CheckOption(set.check_option),
                    "security_barrier" => ViewChange::SecurityBarrier(set.security_barrier),
                    _ => ViewChange::SecurityInvoker(set.security_invoker),
                });
            }
            ViewChange::Several(changes)
        }
        RawViewChange::Default { column, default } => {
            ViewChange::Default { column: column.clone(), default: default.clone() }
        }
        RawViewChange::RenameColumn { name, new_name } => {
            ViewChange::RenameColumn { name: name.clone(), new_name: new_name.clone() }
        }
    };
    Ok(Ddl::AlterView { kind, name, if_exists, change })
}

impl Options {
    /// Reads one option; without a value it is reset.
    fn set(&mut self, name: &str, value: Option<&str>) -> SqlResult<()> {
        self.order.push(name.to_owned());
        match name {
            "check_option" => {
                self.check_option = match value {
                    None => None,
                    Some("local") => Some(CheckOption::Local),
                    Some("cascaded") => Some(CheckOption::Cascaded),
                    Some(value) => {
                        let message = format!("invalid value for enum option \"check_option\": {value}");
                        return Err(SqlError::new(SqlState::InvalidParameterValue, message)
                            .with_detail("Valid values are \"local\" and \"cascaded\"."));
                    }
                };
            }
            "security_barrier" => self.security_barrier = value.map(|value| boolean(name, value)).transpose()?,
            "security_invoker" => self.security_invoker = value.map(|value| boolean(name, value)).transpose()?,
            _ => {
                let message = format!("unrecognized parameter \"{name}\"");
                return Err(SqlError::new(SqlState::InvalidParameterValue, message));
            }
        }
        Ok(())
    }
}

fn boolean(option: &str, value: &str) -> SqlResult<bool> {
    match value.to_lowercase().as_str() {
        "true" | "on" | "yes" | "1" | "t" | "y" => Ok(true),
        "false" | "off" | "no" | "0" | "f" | "n" => Ok(false),
        _ => {
            let message = format!("invalid value for boolean option \"{option}\": {value}");
            Err(SqlError::new(SqlState::InvalidParameterValue, message))
        }
    }
}

/// Names of a view's columns: those that are given, then the query's own.
fn view_columns(given: &[String], query: &Query) -> SqlResult<Vec<String>> {
    if given.len() > query.fields.len() {
        let message = "CREATE VIEW specifies more column names than columns";
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    let own = query.fields.iter().skip(given.len()).map(|field| field.name.clone());
    let names: Vec<String> = given.iter().cloned().chain(own).collect();
    for (at, name) in names.iter().enumerate() {
        crate::bind::ddl::refuse_record(name, query.fields[at].sql_type)?;
        if names[..at].contains(name) {
            let message = format!("column \"{name}\" specified more than once");
            return Err(SqlError::new(SqlState::DuplicateColumn, message));
        }
    }
    Ok(names)
}
