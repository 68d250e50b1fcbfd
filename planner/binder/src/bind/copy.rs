//! COPY.

use catalog::{PolicyCommand, TableDescriptor, rights::Privileges};
use copy::{CopyFormat, CopyOptions, Tolerance, Verbosity};
use parser::{Copy, CopySource, RawCopyOptions};
use plan::{CopyFrom, CopyTo, Expr, Field, Insert, InsertSource, Query, Relation, Statement, visit::has_subquery};
use resolver::{
    Resolver,
    names::{Wanted, table_fields},
};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::{Encoding, SqlType};

use crate::bind::{
    Binder,
    ddl::makes_table,
    dml::{check_constraints, column_defaults, generated_columns, instead::view_with_triggers},
    from::members,
    output_fields,
    scope::{Clause, Scope, ScopeTable},
};

impl Binder<'_> {
    pub(super) fn copy(&mut self, copy: &Copy) -> SqlResult<Statement> {
        self.copy_of(copy).map_err(|error| match error.state() {
            SqlState::WrongObjectType | SqlState::InvalidColumnReference => {
                unknown_copied(&self.resolver, copy).unwrap_or(error)
            }
            _ => error,
        })
    }

    fn copy_of(&mut self, copy: &Copy) -> SqlResult<Statement> {
        match (&copy.source, copy.to) {
            (CopySource::Table { name, columns }, true) => {
                let query = self.copied_table(name, columns)?;
                copy_to(Statement::Query(Box::new(query)), copy)
            }
            (CopySource::Query(query), true) => {
                if makes_table(&query.body) {
                    let message = "COPY (SELECT INTO) is not supported";
                    return Err(SqlError::new(SqlState::FeatureNotSupported, message));
                }
                let query = self.query(query, None)?;
                copy_to(Statement::Query(Box::new(query)), copy)
            }
            (CopySource::Change(change), true) => copy_to(self.sql_plain(change)?, copy),
            (CopySource::Table { name, columns }, false) => {
                let name = self.resolver.name_of_parts(name.clone(), Span::empty())?;
                let table = match view_with_triggers(&self.resolver, &name) {
                    Some(view) => view,
                    None => self.resolver.table(&name, Wanted::CopyFrom)?,
                };
                self.copy_from(table, columns, copy)
            }
            (CopySource::Query(_) | CopySource::Change(_), false) => {
                Err(SqlError::new(SqlState::SyntaxError, "syntax error at or near \"FROM\""))
            }
        }
    }

    /// `SELECT columns FROM table`; generated columns are left out when none are listed.
    fn copied_table(&mut self, name: &[String], columns: &[String]) -> SqlResult<Query> {
        let name = self.resolver.name_of_parts(name.to_vec(), Span::empty())?;
        let table = self.resolver.table(&name, Wanted::CopyTo)?;
        let positions = copied_columns(&table, columns)?;
        if table.family.is_partitioned() {
            let message = format!("cannot copy from partitioned table \"{}\"", table.name);
            return Err(
                SqlError::new(SqlState::WrongObjectType, message).with_hint("Try the COPY (SELECT ...) TO variant.")
            );
        }
        // What its children hold is theirs.
        let (scan, named) = self.scan(table, None, true, Privileges::SELECT)?;
        let fields: Vec<Field> = positions.iter().map(|at| scan.fields[*at].clone()).collect();
        let column = |at: &usize| Expr::Column { index: *at, sql_type: scan.fields[*at].sql_type };
        for (field, uses) in fields.iter().zip(named.uses.iter().cycle()) {
            uses.select(field.origin.1);
        }
        let exprs = positions.iter().map(column).collect();
        let visible = self.visible_rows(&scan.table, &[PolicyCommand::Select])?;
        let scan = Relation::Scan(scan);
        let input = Box::new(match visible {
            None => scan,
            Some(condition) => {
                Relation::Filter { input: Box::new(scan), condition: crate::bind::policies::barrier(condition) }
            }
        });
        let body = Relation::Project { input, exprs, fields: fields.clone() };
        Ok(Query { ctes: Vec::new(), body, fields, locks: Vec::new(), shown: None })
    }

    fn copy_from(
        &mut self,
        table: std::sync::Arc<TableDescriptor>,
        columns: &[String],
        copy: &Copy,
    ) -> SqlResult<Statement> {
        let positions = copied_columns(&table, columns)?;
        let names: Vec<String> = positions.iter().map(|at| table.columns[*at].name.clone()).collect();
        let options = options(&copy.options, &names, false)?;
        let condition = copy.condition.as_ref().map(|tree| self.copied_rows(tree, &table)).transpose()?;
        let types: Vec<SqlType> = positions.iter().map(|at| table.columns[*at].sql_type).collect();
        if self.is_filtered(&table)? {
            let message = "COPY FROM not supported with row-level security";
            return Err(
                SqlError::new(SqlState::FeatureNotSupported, message).with_hint("Use INSERT statements instead.")
            );
        }
        let uses = self.using(table.oid, Privileges::INSERT);
        positions.iter().for_each(|at| uses.insert(table.columns[*at].id.0));
        let insert = Insert {
            ctes: Vec::new(),
            columns: positions,
            source: InsertSource::Values(Vec::new()),
            defaults: column_defaults(&self.resolver, &table)?,
            generated: generated_columns(&self.resolver, &table)?,
            checks: check_constraints(&self.resolver, &table)?,
            row_checks: Vec::new(),
            view_checks: Vec::new(),
            overriding_system: true,
            overriding_user: false,
            on_conflict: None,
            returning: None,
            system: catalog::SystemColumns::default(),
            members: members(&self.resolver, &table, false)?,
            table,
        };
        let file = copy.file.clone();
        Ok(Statement::CopyFrom(Box::new(CopyFrom { insert, types, condition, options, file })))
    }

    /// WHERE of COPY FROM, over the table's row.
    fn copied_rows(&mut self, tree: &ast::Expr, table: &TableDescriptor) -> SqlResult<Expr> {
        let mut scope = Scope::new(Vec::new(), Vec::new(), 0, None, Clause::CopyWhere);
        scope.add(ScopeTable::plain(&table.name), &table_fields(table), 0);
        let condition = self.boolean(tree, "WHERE", &scope)?;
        if has_subquery(&condition) {
            let message = "cannot use subquery in COPY FROM WHERE condition";
            return Err(SqlError::new(SqlState::FeatureNotSupported, message));
        }
        Ok(condition)
    }
}

/// 42703 for a column that the relation does not have at all: that is said before what cannot be done with it.
fn unknown_copied(resolver: &Resolver<'_>, copy: &Copy) -> Option<SqlError> {
    let CopySource::Table { name, columns } = &copy.source else { return None };
    let name = resolver.name_of_parts(name.clone(), Span::empty()).ok()?;
    let known = resolver.relation_columns(&name).ok().filter(|known| !known.is_empty())?;
    let RawCopyOptions { force_quote, force_not_null, force_null, .. } = &copy.options;
    let mut named = columns.iter().chain([force_quote, force_not_null, force_null].into_iter().flatten().flatten());
    let unknown = named.find(|column| !known.iter().any(|(known, _)| known == *column))?;
    let message = format!("column \"{unknown}\" of relation \"{}\" does not exist", name.name);
    Some(SqlError::new(SqlState::UndefinedColumn, message))
}

fn copy_to(statement: Statement, copy: &Copy) -> SqlResult<Statement> {
    let refused = |message: &str| Err(SqlError::new(SqlState::FeatureNotSupported, message));
    if matches!(statement, Statement::Rewritten(_)) {
        return refused("rules are not supported for COPY");
    }
    let Some(fields) = output_fields(&statement) else { return refused("COPY query must have a RETURNING clause") };
    let names: Vec<String> = fields.iter().map(|field| field.name.clone()).collect();
    let options = options(&copy.options, &names, true)?;
    Ok(Statement::CopyTo(Box::new(CopyTo { statement, fields, options, file: copy.file.clone() })))
}

fn copied_columns(table: &TableDescriptor, columns: &[String]) -> SqlResult<Vec<usize>> {
    if columns.is_empty() {
        let plain = |at: &usize| table.columns[*at].generated.is_none();
        return Ok((0..table.columns.len()).filter(plain).collect());
    }
    let mut positions = Vec::with_capacity(columns.len());
    for name in columns {
        let Some(at) = table.position_by_name(name) else {
            let message = format!("column \"{name}\" of relation \"{}\" does not exist", table.name);
            return Err(SqlError::new(SqlState::UndefinedColumn, message));
        };
        if positions.contains(&at) {
            let message = format!("column \"{name}\" specified more than once");
            return Err(SqlError::new(SqlState::DuplicateColumn, message));
        }
        if table.columns[at].generated.is_some() {
            let message = format!("column \"{name}\" is a generated column");
            return Err(SqlError::new(SqlState::InvalidColumnReference, message)
                .with_detail("Generated columns cannot be used in COPY."));
        }
        positions.push(at);
    }
    Ok(positions)
}

fn format_of(raw: &RawCopyOptions) -> SqlResult<CopyFormat> {
    match raw.format.as_deref() {
        None | Some("text") => Ok(CopyFormat::Text),
        Some("csv") => Ok(CopyFormat::Csv),
        Some("binary") => Ok(CopyFormat::Binary),
        Some(other) => {
            let message = format!("COPY format \"{other}\" not recognized");
            Err(SqlError::new(SqlState::InvalidParameterValue, message))
        }
    }
}

/// Refuses options that the format or the direction has no use for, as PostgreSQL does.
fn check_applicable(raw: &RawCopyOptions, format: CopyFormat, to: bool) -> SqlResult<()> {
    let unsupported = |message: String| Err(SqlError::new(SqlState::FeatureNotSupported, message));
    let not_binary = [
        (raw.delimiter.is_some(), SqlState::SyntaxError, "DELIMITER"),
        (raw.null.is_some(), SqlState::SyntaxError, "NULL"),
        (raw.header.is_some_and(|lines| lines > 0), SqlState::FeatureNotSupported, "HEADER"),
        (raw.decimal_separator.is_some(), SqlState::FeatureNotSupported, "DECIMAL_SEPARATOR"),
        (raw.skip_blank_lines.is_some(), SqlState::FeatureNotSupported, "SKIP_BLANK_LINES"),
    ];
    if let Some((_, state, what)) = not_binary.iter().find(|(given, ..)| *given && format == CopyFormat::Binary) {
        return Err(SqlError::new(*state, format!("cannot specify {what} in BINARY mode")));
    }
    let csv_only = [
        (raw.quote.is_some(), "quote"),
        (raw.escape.is_some(), "escape"),
        (raw.force_quote.is_some(), "force quote"),
        (raw.force_not_null.is_some(), "force not null"),
        (raw.force_null.is_some(), "force null"),
    ];
    if let Some((_, what)) = csv_only.iter().find(|(given, _)| *given && format != CopyFormat::Csv) {
        return unsupported(format!("COPY {what} available only in CSV mode"));
    }
    if to && raw.header_matches {
        return unsupported("cannot use \"match\" with HEADER in COPY TO".to_owned());
    }
    if to && raw.header.is_some_and(|lines| lines > 1) {
        return unsupported("cannot use multi-line header in COPY TO".to_owned());
    }
    let of_one_way = [
        (to && raw.force_not_null.is_some(), "force not null", "FROM"),
        (to && raw.force_null.is_some(), "force null", "FROM"),
        (to && raw.decimal_separator.is_some(), "decimal separator", "FROM"),
        (to && raw.skip_blank_lines.is_some(), "skip blank lines", "FROM"),
        (!to && raw.force_quote.is_some(), "force quote", "TO"),
    ];
    match of_one_way.iter().find(|(wrong, ..)| *wrong) {
        Some((_, what, way)) => unsupported(format!("COPY {what} only available using COPY {way}")),
        None => Ok(()),
    }
}

/// Options with the format's defaults, checked as PostgreSQL checks them.
fn options(raw: &RawCopyOptions, names: &[String], to: bool) -> SqlResult<CopyOptions> {
    let format = format_of(raw)?;
    let encoding = raw.encoding.as_deref().map(encoding).transpose()?;
    check_applicable(raw, format, to)?;
    let defaults = CopyOptions::new(format);
    let quote = single_byte(raw.quote.as_deref(), "quote", defaults.quote)?;
    let force_quote = positions(raw.force_quote.as_deref(), names)?;
    let options = CopyOptions {
        format,
        delimiter: single_byte(raw.delimiter.as_deref(), "delimiter", defaults.delimiter)?,
        null: raw.null.clone().unwrap_or(defaults.null),
        header_lines: raw.header.unwrap_or(0),
        header_matches: raw.header_matches,
        quote,
        escape: single_byte(raw.escape.as_deref(), "escape", quote)?,
        force_quote,
        force_not_null: positions(raw.force_not_null.as_deref(), names)?,
        force_null: positions(raw.force_null.as_deref(), names)?,
        // What is read has no use for it.
        freeze: !to && raw.freeze == Some(true),
        encoding,
        decimal_comma: is_decimal_comma(raw.decimal_separator.as_deref())?,
        skip_blank_lines: raw.skip_blank_lines == Some(true),
        tolerance: tolerance(raw, format, to)?,
    };
    options.check()?;
    Ok(options)
}

fn tolerance(raw: &RawCopyOptions, format: CopyFormat, to: bool) -> SqlResult<Option<Tolerance>> {
    let invalid = |message: &str| Err(SqlError::new(SqlState::InvalidParameterValue, message));
    let verbosity = match raw.log_verbosity.as_deref() {
        None | Some("default") => Verbosity::Default,
        Some("silent") => Verbosity::Silent,
        Some("verbose") => Verbosity::Verbose,
        Some(other) => return invalid(&format!("COPY LOG_VERBOSITY \"{other}\" not recognized")),
    };
    match (raw.on_error.as_deref(), raw.reject_limit) {
        (Some(_), _) if to => invalid("COPY ON_ERROR cannot be used with COPY TO"),
        (_, Some(limit @ ..=0)) => invalid(&format!("REJECT_LIMIT ({limit}) must be greater than zero")),
        (None | Some("stop"), None) => Ok(None),
        (None | Some("stop"), Some(_)) => invalid("COPY REJECT_LIMIT requires ON_ERROR to be set to IGNORE"),
        (Some("ignore"), _) if format == CopyFormat::Binary => {
            Err(SqlError::new(SqlState::SyntaxError, "only ON_ERROR STOP is allowed in BINARY mode"))
        }
        (Some("ignore"), limit) => Ok(Some(Tolerance { limit: limit.map(i64::unsigned_abs), verbosity })),
        (Some(other), _) => invalid(&format!("COPY ON_ERROR \"{other}\" not recognized")),
    }
}

fn is_decimal_comma(separator: Option<&str>) -> SqlResult<bool> {
    match separator {
        None | Some(".") => Ok(false),
        Some(",") => Ok(true),
        Some(_) => Err(SqlError::new(SqlState::InvalidParameterValue, "COPY decimal separator must be \".\" or \",\"")),
    }
}

/// The encoding of this name, if there is a conversion for it.
fn encoding(name: &str) -> SqlResult<Encoding> {
    let Some(encoding) = Encoding::named(name) else {
        let message = "argument to option \"encoding\" must be a valid encoding name";
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    };
    if encoding.is_converted() {
        return Ok(encoding);
    }
    Err(SqlError::unsupported(format!("conversion between {} and UTF8", encoding.name())))
}

fn single_byte(text: Option<&str>, what: &str, default: u8) -> SqlResult<u8> {
    match text.map(str::as_bytes) {
        None => Ok(default),
        Some([byte]) => Ok(*byte),
        Some(_) => {
            let message = format!("COPY {what} must be a single one-byte character");
            Err(SqlError::new(SqlState::FeatureNotSupported, message))
        }
    }
}

/// An empty list stands for all columns.
fn positions(listed: Option<&[String]>, names: &[String]) -> SqlResult<Vec<usize>> {
    let position = |name: &String| {
        names.iter().position(|known| known == name).ok_or_else(|| {
            let message = format!("column \"{name}\" not referenced by COPY");
            SqlError::new(SqlState::InvalidColumnReference, message)
        })
    };
    match listed {
        None => Ok(Vec::new()),
        Some([]) => Ok((0..names.len()).collect()),
        Some(listed) => listed.iter().map(position).collect(),
    }
}
