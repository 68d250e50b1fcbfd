//! Statements read here and not by `sqlparser`.

mod aggregates;
mod alter_table;
pub(crate) mod backups;
mod collations;
mod comments;
mod copy;
mod create_as;
mod create_table;
mod cursors;
mod databases;
mod drops;
mod event_triggers;
mod extensions;
mod grants;
pub(crate) mod identity;
mod indexes;
mod insert;
mod missing;
mod notify;
mod operator_classes;
mod operators;
mod owners;
mod policies;
mod replication;
mod roles;
mod routines;
mod rules;
mod schemas;
mod sequences;
mod settings;
mod statistics;
mod system;
mod text_search;
mod transaction;
mod triggers;
mod tuning;
mod user_types;
mod vacuum;
mod views;

pub use aggregates::{AggregateOptions, CreateAggregate, RawParts};
pub use alter_table::AlterTableAction;
use catalog::rights::Privileges;
pub use collations::RawCollation;
pub use comments::{RawComment, RawObject};
pub use copy::{Copy, CopySource, RawCopyOptions};
pub use create_table::{
    Copied, LikeTable, RawBound, RawExclusion, RawPartitionBy, RawPartitionKey, RawRangeValue, RawValue, TableClauses,
};
pub use cursors::CursorOptions;
pub use drops::RawDrop;
pub use event_triggers::CreateEventTrigger;
pub use identity::RawIdentityChange;
pub use indexes::{RawIndex, RawIndexKey, check_given_once};
pub use insert::InsertClauses;
pub use missing::RawMissing;
pub use operator_classes::{
    OperatorClassCommand, RawMember, RawMembers, RawOperatorClass, RawOperatorObject, RawOperatorPlace,
};
pub use operators::{OperatorCommand, RawCastMethod, RawOperator};
use plan::{
    Ddl, ExplainFormat, Grant, IndexChange, ReindexTarget, RelationKind, RoutineWord, RuleChange, Statement,
    TriggerChange, WhichTriggers,
};
use proto::ObjectMode;
pub use routines::{
    CreateRoutine, RawArgument, RawBody, RawResult, RawRoutineChange, RawRoutineOptions, RawSignature, RawType,
};
pub use rules::RawRule;
pub use sequences::RawSequenceOptions;
pub(crate) use sequences::{AlterSequence, CreateSequence};
use sql_error::{SqlError, SqlResult};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};
pub use statistics::RawStatistics;
pub use triggers::CreateTrigger;
pub use user_types::{RawAttributeChange, RawTypeChange, TypeCommand};
pub use views::{RawView, RawViewChange, RawViewKind};

use crate::{Positions, cursor::Cursor, embedded, with_cursor};

/// A name as written: one or more parts, folded.
pub type RelationName = Vec<String>;

/// One statement's syntax tree.
#[derive(Clone, Debug)]
pub enum Command {
    /// What `sqlparser` reads.
    Sql(Box<ast::Statement>),
    /// What needs no binding.
    Plain(Statement),
    Vacuum {
        tables: Vec<Maintained>,
        analyze: bool,
    },
    Analyze {
        tables: Vec<Maintained>,
    },
    LockTable {
        tables: Vec<RelationName>,
        only: bool,
        mode: ObjectMode,
        nowait: bool,
        /// Any of these privileges will do.
        privileges: Privileges,
    },
    /// GRANT and REVOKE on routines, which have yet to be put into `grant`.
    GrantOnRoutines {
        grant: Box<Grant>,
        word: RoutineWord,
        routines: Vec<RawSignature>,
    },
    Prepare {
        name: String,
        types: Vec<ast::DataType>,
        statement: String,
    },
    Execute {
        name: String,
        arguments: Vec<(ast::Expr, String)>,
    },
    Declare {
        name: String,
        options: CursorOptions,
        query: Box<ast::Query>,
    },
    Copy(Box<Copy>),
    Explain {
        options: ExplainOptions,
        command: Box<Command>,
    },
    CreateSequence(Box<CreateSequence>),
    AlterSequence(Box<AlterSequence>),
    SetSchema {
        kind: RelationKind,
        name: RelationName,
        schema: String,
        if_exists: bool,
    },
    Rename {
        kind: RelationKind,
        name: RelationName,
        new_name: String,
        if_exists: bool,
    },
    /// CREATE, ALTER and DROP of types and domains.
    Type(Box<TypeCommand>),
    AlterTable {
        name: RelationName,
        if_exists: bool,
        /// ONLY: not its children.
        only: bool,
        actions: Vec<AlterTableAction>,
    },
    /// ALTER INDEX … ATTACH PARTITION.
    AttachIndex {
        index: RelationName,
        partition: RelationName,
    },
    /// CREATE TABLE with clauses that `sqlparser` does not know.
    CreateTable {
        statement: Box<ast::CreateTable>,
        clauses: Box<TableClauses>,
    },
    CreateIndex(Box<RawIndex>),
    AlterIndex {
        name: RelationName,
        if_exists: bool,
        change: IndexChange,
    },
    Reindex {
        target: ReindexTarget,
        name: RelationName,
        concurrently: bool,
    },
    /// CLUSTER; every table that has been clustered before if none is named.
    Cluster {
        table: Option<RelationName>,
        index: Option<String>,
    },
    CreateView(Box<RawView>),
    AlterView {
        materialized: bool,
        name: RelationName,
        if_exists: bool,
        change: RawViewChange,
    },
    /// REFRESH MATERIALIZED VIEW.
    Refresh {
        name: RelationName,
        concurrently: bool,
        with_data: bool,
    },
    Comment(Box<RawComment>),
    Drop(RawDrop),
    DropMissing(RawMissing),
    Statistics(Box<RawStatistics>),
    /// CREATE TABLE … AS with WITH [NO] DATA.
    CreateTableAs {
        statement: Box<ast::CreateTable>,
        with_data: bool,
        unlogged: bool,
    },
    CreateRoutine(Box<CreateRoutine>),
    CreateAggregate(Box<CreateAggregate>),
    DropRoutines {
        word: RoutineWord,
        routines: Vec<RawSignature>,
        if_exists: bool,
        cascade: bool,
    },
    AlterRoutine {
        word: RoutineWord,
        routine: RawSignature,
        change: RawRoutineChange,
    },
    CommentRoutine {
        word: RoutineWord,
        routine: RawSignature,
        text: Option<String>,
    },
    Call(Box<ast::Function>),
    CreateTrigger(Box<CreateTrigger>),
    CreateEventTrigger(CreateEventTrigger),
    Trigger {
        name: String,
        table: RelationName,
        change: TriggerChange,
    },
    Operator(Box<OperatorCommand>),
    CreateRule(Box<RawRule>),
    Rule {
        name: String,
        relation: RelationName,
        change: RuleChange,
    },
    EnableTriggers {
        table: RelationName,
        if_exists: bool,
        only: bool,
        which: WhichTriggers,
        enabled: catalog::TriggerEnabled,
    },
}

/// Options of EXPLAIN.
#[derive(Clone, Copy, Debug)]
pub struct ExplainOptions {
    pub analyze: bool,
    pub verbose: bool,
    pub costs: bool,
    /// TIMING and SUMMARY, if they are given.
    pub timing: Option<bool>,
    pub summary: Option<bool>,
    /// GENERIC_PLAN: the statement may have parameters, which get no values.
    pub is_generic: bool,
    pub format: ExplainFormat,
}

/// Reads one statement.
pub(crate) fn command(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<Command> {
    let mut cursor = Cursor::new(tokens, positions);
    if cursor.looking_at(&["create", "unlogged", "table"]) {
        return unlogged_table(&[&tokens[..1], &tokens[2..]].concat(), positions);
    }
    if let Some(command) = backups::read(&mut cursor)?.map_or_else(|| own(&mut cursor), |command| Ok(Some(command)))? {
        cursor.expect_end()?;
        return Ok(command);
    }
    if cursor.begins_query_or_change() {
        let statement = cursor.query_or_change()?;
        cursor.expect_end()?;
        return Ok(Command::Sql(Box::new(statement)));
    }
    if let Some(command) = create_as::read(tokens, positions)? {
        return Ok(command);
    }
    if let Some(command) = create_table::read(tokens, positions)? {
        return Ok(command);
    }
    let statement = embedded::statement(tokens, positions)?;
    Ok(Command::Sql(Box::new(statement)))
}

/// CREATE UNLOGGED TABLE, from the tokens without that word.
fn unlogged_table(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<Command> {
    Ok(match command(tokens, positions)? {
        Command::CreateTable { statement, mut clauses } => {
            clauses.unlogged = true;
            Command::CreateTable { statement, clauses }
        }
        Command::CreateTableAs { statement, with_data, .. } => {
            Command::CreateTableAs { statement, with_data, unlogged: true }
        }
        Command::Sql(statement) => match *statement {
            ast::Statement::CreateTable(statement) if statement.query.is_some() => {
                Command::CreateTableAs { statement: Box::new(statement), with_data: true, unlogged: true }
            }
            ast::Statement::CreateTable(statement) => {
                let clauses = Box::new(TableClauses { unlogged: true, ..TableClauses::default() });
                Command::CreateTable { statement: Box::new(statement), clauses }
            }
            other => Command::Sql(Box::new(other)),
        },
        other => other,
    })
}

/// The statement if it is one of those read here.
fn own(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    let word = match cursor.peek() {
        Some(Token::Word(first)) if first.quote_style.is_none() => first.value.to_lowercase(),
        _ => return Ok(None),
    };
    match word.as_str() {
        "begin" | "start" | "commit" | "end" | "rollback" | "abort" | "savepoint" | "release" => {
            cursor.next();
            transaction::read(&word, cursor).map(|statement| Some(Command::Plain(statement)))
        }
        "set" | "reset" | "show" | "discard" => {
            cursor.next();
            settings::read(&word, cursor).map(|statement| Some(Command::Plain(statement)))
        }
        "declare" | "fetch" | "move" | "close" => {
            cursor.next();
            cursors::read(&word, cursor).map(Some)
        }
        "prepare" | "execute" | "deallocate" => {
            cursor.next();
            prepared(&word, cursor).map(Some)
        }
        "vacuum" | "analyze" | "analyse" | "checkpoint" | "lock" => {
            cursor.next();
            maintenance(&word, cursor).map(Some)
        }
        "copy" => {
            cursor.next();
            copy::read(cursor).map(|copy| Some(Command::Copy(Box::new(copy))))
        }
        "explain" => {
            cursor.next();
            explain(cursor).map(Some)
        }
        "grant" | "revoke" => {
            cursor.next();
            grants::read(word == "grant", cursor).map(Some)
        }
        "listen" | "unlisten" | "notify" => {
            cursor.next();
            notify::read(&word, cursor).map(|statement| Some(Command::Plain(statement)))
        }
        "create" | "alter" | "drop" | "reassign" => define(cursor),
        "call" | "do" => {
            cursor.next();
            if word == "call" { routines::call(cursor).map(Some) } else { routines::anonymous(cursor).map(Some) }
        }
        "comment" => {
            if let Some(command) = define(cursor)? {
                return Ok(Some(command));
            }
            cursor.next();
            comments::read(cursor).map(Some)
        }
        "reindex" | "cluster" | "refresh" => {
            cursor.next();
            let read = match word.as_str() {
                "reindex" => indexes::reindex,
                "cluster" => indexes::cluster,
                _ => views::refresh,
            };
            read(cursor).map(Some)
        }
        "security" if cursor.looking_at(&["security", "label"]) => {
            let message = "no security label providers have been loaded";
            Err(SqlError::new(sql_error::SqlState::InvalidParameterValue, message))
        }
        "security" | "import" => Err(SqlError::unsupported(word.to_uppercase())),
        _ => Ok(None),
    }
}

/// DDL that needs no binding.
fn ddl(statement: Ddl) -> Command {
    Command::Plain(Statement::Ddl(Box::new(statement)))
}

fn define(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    for read in [
        routines::read,
        event_triggers::read,
        replication::read,
        triggers::read,
        collations::read,
        operators::read,
        rules::read,
    ] {
        if let Some(command) = read(cursor)? {
            return Ok(Some(command));
        }
    }
    for read in [
        owners::read,
        grants::defaults,
        policies::read,
        roles::read,
        databases::read,
        schemas::read,
        extensions::read,
        text_search::read,
    ] {
        if let Some(statement) = read(cursor)? {
            return Ok(Some(ddl(statement)));
        }
    }
    if let Some(command) = sequences::read(cursor)? {
        return Ok(Some(command));
    }
    if let Some(command) = user_types::read(cursor)? {
        return Ok(Some(command));
    }
    if let Some(change) = system::read(cursor)? {
        return Ok(Some(Command::Plain(Statement::AlterSystem(change))));
    }
    if let Some(command) = rename(cursor)? {
        return Ok(Some(command));
    }
    if let Some(command) = statistics::read(cursor)? {
        return Ok(Some(command));
    }
    if let Some(command) = drops::read(cursor)? {
        return Ok(Some(command));
    }
    if let Some(command) = indexes::read(cursor)? {
        return Ok(Some(command));
    }
    if let Some(command) = views::read(cursor)? {
        return Ok(Some(command));
    }
    if let Some(command) = views::alter(cursor)? {
        return Ok(Some(command));
    }
    if let Some(command) = missing::read(cursor)? {
        return Ok(Some(command));
    }
    alter_table::read(cursor)
}

/// ALTER … RENAME TO and SET SCHEMA of relations and schemas.
fn rename(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    const KINDS: [(&[&str], RelationKind); 5] = [
        (&["alter", "table"], RelationKind::Table),
        (&["alter", "view"], RelationKind::View),
        (&["alter", "materialized", "view"], RelationKind::MaterializedView),
        (&["alter", "index"], RelationKind::Index),
        (&["alter", "sequence"], RelationKind::Sequence),
    ];
    for (words, kind) in KINDS {
        let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
        if !ahead.take_all(words) {
            continue;
        }
        let if_exists = ahead.take_if_exists();
        ahead.take("only");
        let Ok(name) = ahead.qualified_name() else { return Ok(None) };
        let command = if ahead.take_all(&["rename", "to"]) {
            Command::Rename { kind, name, new_name: ahead.name()?, if_exists }
        } else if kind == RelationKind::Index && ahead.looking_at(&["set", "schema"]) {
            ahead.next();
            return ahead.error();
        } else if ahead.take_all(&["set", "schema"]) {
            Command::SetSchema { kind, name, schema: ahead.name()?, if_exists }
        } else if kind == RelationKind::Index && ahead.take_all(&["attach", "partition"]) {
            Command::AttachIndex { index: name, partition: ahead.qualified_name()? }
        } else {
            return Ok(None);
        };
        *cursor = ahead;
        return Ok(Some(command));
    }
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if ahead.take_all(&["alter", "schema"]) {
        let name = ahead.name()?;
        if ahead.take_all(&["rename", "to"]) {
            let new_name = ahead.name()?;
            *cursor = ahead;
            return Ok(Some(Command::Plain(Statement::Ddl(Box::new(Ddl::RenameSchema { name, new_name })))));
        }
    }
    Ok(None)
}

fn prepared(word: &str, cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    if word == "deallocate" {
        cursor.take("prepare");
        let name = if cursor.take("all") { None } else { Some(cursor.name()?) };
        return Ok(Command::Plain(Statement::Deallocate(name)));
    }
    if word == "prepare"
        && cursor.looking_at(&["transaction"])
        && matches!(cursor.peek_at(1), Some(Token::SingleQuotedString(_)))
    {
        cursor.next();
        return Ok(Command::Plain(Statement::PrepareTransaction(cursor.string()?)));
    }
    let name = cursor.name()?;
    let bracket = cursor.take_token(&Token::LParen);
    let inside = if bracket { cursor.inside_brackets()? } else { &[] };
    let items = split_commas(inside);
    if word == "prepare" {
        let types = items
            .into_iter()
            .map(|tokens| with_cursor(tokens, cursor.positions, |cursor| cursor.type_name()))
            .collect::<SqlResult<_>>()?;
        cursor.expect("as")?;
        let statement = cursor.rest_text().to_owned();
        // Bad syntax is an error of PREPARE, not of the EXECUTE that comes later.
        command(cursor.rest(), cursor.positions)?;
        while cursor.next().is_some() {}
        return Ok(Command::Prepare { name, types, statement });
    }
    let arguments = items
        .into_iter()
        .map(|tokens| {
            let expr = with_cursor(tokens, cursor.positions, |cursor| cursor.expr())?;
            Ok((expr, crate::cursor::text_of(tokens, cursor.positions).to_owned()))
        })
        .collect::<SqlResult<_>>()?;
    Ok(Command::Execute { name, arguments })
}

/// Splits at commas outside of brackets; nothing for no tokens.
fn split_commas(tokens: &[TokenWithSpan]) -> Vec<&[TokenWithSpan]> {
    if tokens.is_empty() {
        return Vec::new();
    }
    let mut depth = 0i64;
    tokens
        .split(|token| {
            match token.token {
                Token::LParen | Token::LBracket => depth += 1,
                Token::RParen | Token::RBracket => depth -= 1,
                _ => {}
            }
            depth == 0 && token.token == Token::Comma
        })
        .collect()
}

fn maintenance(word: &str, cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    match word {
        "checkpoint" => Ok(Command::Plain(Statement::Nothing { tag: "CHECKPOINT" })),
        "lock" => lock_table(cursor),
        "vacuum" => {
            let vacuum::Options { mut analyze, skips_tables } = vacuum::options("VACUUM", cursor)?;
            while cursor.take_any(&["full", "freeze", "verbose"]) {}
            analyze |= cursor.take_any(&["analyze", "analyse"]);
            let tables = tables(cursor)?;
            if !analyze && tables.iter().any(|table| !table.columns.is_empty()) {
                let message = "ANALYZE option must be specified when a column list is provided";
                return Err(SqlError::new(sql_error::SqlState::FeatureNotSupported, message));
            }
            Ok(if skips_tables && !analyze {
                Command::Plain(Statement::Nothing { tag: "VACUUM" })
            } else {
                Command::Vacuum { tables, analyze }
            })
        }
        _ => {
            vacuum::options("ANALYZE", cursor)?;
            cursor.take("verbose");
            Ok(Command::Analyze { tables: tables(cursor)? })
        }
    }
}

/// A table of VACUUM or ANALYZE. Columns are only a hint.
#[derive(Clone, Debug)]
pub struct Maintained {
    pub name: RelationName,
    pub only: bool,
    pub columns: Vec<String>,
}

fn tables(cursor: &mut Cursor<'_>) -> SqlResult<Vec<Maintained>> {
    if cursor.at_end() {
        return Ok(Vec::new());
    }
    cursor.list(|cursor| {
        let only = cursor.take("only");
        let name = cursor.qualified_name()?;
        let mut columns = Vec::new();
        if cursor.take_token(&Token::LParen) {
            columns = cursor.names()?;
            cursor.expect_token(&Token::RParen)?;
        }
        Ok(Maintained { name, only, columns })
    })
}

fn lock_table(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    cursor.take("table");
    let only = cursor.take("only");
    let tables = cursor.list(Cursor::qualified_name)?;
    let mut mode = ObjectMode::AccessExclusive;
    let changing = Privileges::UPDATE | Privileges::DELETE | Privileges::TRUNCATE | Privileges::MAINTAIN;
    let mut privileges = changing;
    if cursor.looking_at(&["in", "access", "share"]) {
        privileges = Privileges::SELECT | Privileges::MAINTAIN;
    } else if cursor.looking_at(&["in", "row", "exclusive"]) {
        privileges = changing | Privileges::INSERT;
    }
    if cursor.take("in") {
        mode = match () {
            () if cursor.take_all(&["access", "share"]) => ObjectMode::AccessShare,
            () if cursor.take_all(&["row", "share"]) => ObjectMode::RowShare,
            () if cursor.take_all(&["row", "exclusive"]) => ObjectMode::RowExclusive,
            () if cursor.take_all(&["share", "update", "exclusive"]) => ObjectMode::ShareUpdateExclusive,
            () if cursor.take_all(&["share", "row", "exclusive"]) => ObjectMode::ShareRowExclusive,
            () if cursor.take_all(&["access", "exclusive"]) => ObjectMode::AccessExclusive,
            () if cursor.take("share") => ObjectMode::Share,
            () if cursor.take("exclusive") => ObjectMode::Exclusive,
            () => return cursor.error(),
        };
        cursor.expect("mode")?;
    }
    let nowait = cursor.take("nowait");
    Ok(Command::LockTable { tables, only, mode, nowait, privileges })
}

fn explain(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    let mut options = ExplainOptions {
        analyze: false,
        verbose: false,
        costs: true,
        timing: None,
        summary: None,
        is_generic: false,
        format: ExplainFormat::Text,
    };
    let mut wal = false;
    // Brackets may also be those of a query.
    let is_query = matches!(cursor.peek_at(1), Some(Token::LParen))
        || ["select", "table", "values", "with"].iter().any(|word| cursor.is_word(1, word));
    if !is_query && cursor.take_token(&Token::LParen) {
        let mut inside = Cursor::new(cursor.inside_brackets()?, cursor.positions);
        inside.list(|inside| {
            if inside.take("wal") {
                wal = inside.boolean("wal")?;
                return Ok(());
            }
            explain_option(inside, &mut options)
        })?;
        inside.expect_end()?;
    } else {
        options.analyze = cursor.take_any(&["analyze", "analyse"]);
        options.verbose = cursor.take("verbose");
    }
    for (option, name) in [(wal, "WAL"), (options.timing == Some(true), "TIMING")] {
        if option && !options.analyze {
            let message = format!("EXPLAIN option {name} requires ANALYZE");
            return Err(SqlError::new(sql_error::SqlState::InvalidParameterValue, message));
        }
    }
    if options.analyze && options.is_generic {
        let message = "EXPLAIN options ANALYZE and GENERIC_PLAN cannot be used together";
        return Err(SqlError::new(sql_error::SqlState::InvalidParameterValue, message));
    }
    let command = command(cursor.rest(), cursor.positions)?;
    while cursor.next().is_some() {}
    Ok(Command::Explain { options, command: Box::new(command) })
}

fn explain_option(cursor: &mut Cursor<'_>, options: &mut ExplainOptions) -> SqlResult<()> {
    let name = cursor.name()?;
    match name.as_str() {
        "analyze" | "analyse" => options.analyze = cursor.boolean(&name)?,
        "verbose" => options.verbose = cursor.boolean(&name)?,
        "costs" => options.costs = cursor.boolean(&name)?,
        "timing" => options.timing = Some(cursor.boolean(&name)?),
        "summary" => options.summary = Some(cursor.boolean(&name)?),
        "generic_plan" => options.is_generic = cursor.boolean(&name)?,
        "memory" | "serialize" => {
            return Err(SqlError::unsupported(format!("the option {} of EXPLAIN", name.to_uppercase())));
        }
        // There is nothing of these to show.
        "buffers" | "settings" => {
            cursor.boolean(&name)?;
        }
        "format" => {
            let format = cursor.name()?;
            options.format = match format.as_str() {
                "text" => ExplainFormat::Text,
                "json" => ExplainFormat::Json,
                "xml" => ExplainFormat::Xml,
                "yaml" => ExplainFormat::Yaml,
                _ => {
                    let message = format!("unrecognized value for EXPLAIN option \"format\": \"{format}\"");
                    return Err(SqlError::new(sql_error::SqlState::InvalidParameterValue, message));
                }
            };
        }
        _ => {
            let message = format!("unrecognized EXPLAIN option \"{name}\"");
            return Err(SqlError::new(sql_error::SqlState::SyntaxError, message));
        }
    }
    Ok(())
}
