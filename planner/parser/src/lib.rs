//! SQL text to syntax trees.
//!
//! [`grammar`] reads queries, data modification and expressions, [`utility`] most other statements; `sqlparser`, whose
//! syntax tree all of them make, reads the rest of DDL from the same tokens.
//! Errors carry PostgreSQL's wording, SQLSTATE and position.

mod as_of;
mod cursor;
mod dialect;
pub mod edits;
mod embedded;
mod error;
mod forms;
pub mod grammar;
mod lexer;
mod locks;
pub mod pg_syntax;
mod position;
pub mod recursion;
mod spelling;
mod split;
mod unparse;
mod utility;
pub mod visit;

use std::sync::Arc;

use cursor::Cursor;
use dialect::{Bounded, bounded};
pub use forms::{ALL_FIELDS, INCLUDED, NO_INHERIT, SEPARATOR, SET_COLUMNS, SET_ON_UPDATE, VARIADIC, VIRTUAL};
pub use lexer::{Shape, conforming_body, conforming_text, redact, redact_whole, shape, without_secrets};
pub use locks::lock_target;
use plan::limits::{self, DEPTH_MAX, NESTING_MAX, too_deep};
pub use position::Positions;
use sql_error::SqlResult;
use sqlparser::{
    ast,
    parser::Parser,
    tokenizer::{Token, TokenWithSpan},
};
pub use unparse::unparse;
pub use utility::{
    AggregateOptions, AlterTableAction, Command, Copied, Copy, CopySource, CreateAggregate, CreateEventTrigger,
    CreateRoutine, CreateTrigger, CursorOptions, InsertClauses, LikeTable, Maintained, OperatorClassCommand,
    OperatorCommand, RawArgument, RawAttributeChange, RawBody, RawBound, RawCastMethod, RawCollation, RawComment,
    RawCopyOptions, RawDrop, RawExclusion, RawIdentityChange, RawIndex, RawIndexKey, RawMember, RawMembers, RawMissing,
    RawObject, RawOperator, RawOperatorClass, RawOperatorObject, RawOperatorPlace, RawPartitionBy, RawPartitionKey,
    RawParts, RawRangeValue, RawResult, RawRoutineChange, RawRoutineOptions, RawRule, RawSequenceOptions, RawSignature,
    RawStatistics, RawType, RawTypeChange, RawValue, RawView, RawViewChange, RawViewKind, RelationName, TableClauses,
    TypeCommand, check_given_once,
};

/// Operators in a piece of DDL that `sqlparser` reads. It builds a chain of them in a loop and does not tell how deep the tree is.
const CHAIN_MAX: usize = 2 * DEPTH_MAX;

/// Stack that must be left where `sqlparser` looks at how much there is: it calls itself through several functions with
/// large frames in between.
const STACK_AHEAD: usize = 1 << 20;
/// Stack it is given when less is left.
const STACK_MORE: usize = 8 << 20;

/// Below this many tokens any thread's stack is large enough for a syntax tree.
const SHORT_TOKENS: usize = 300;

/// One statement of a query string.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// The whole query string, in which positions count.
    source: Arc<str>,
    text: Arc<str>,
    /// The expression of AS OF SYSTEM TIME.
    as_of: Option<Arc<str>>,
    pub tree: Arc<Tree>,
}

/// A syntax tree that frees itself on a stack of sufficient size.
#[derive(Debug)]
pub struct Tree {
    pub command: Option<Command>,
    tokens: usize,
}

impl Drop for Tree {
    fn drop(&mut self) {
        let command = self.command.take();
        with_stack(self.tokens, || drop(command));
    }
}

impl Parsed {
    /// The statement's text, without the semicolon, and without what may be credentials for another system.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The expression after AS OF SYSTEM TIME, of a statement that has it.
    pub fn as_of(&self) -> Option<&str> {
        self.as_of.as_deref()
    }

    /// Whether the statement may run in a failed transaction block: COMMIT, ROLLBACK, ROLLBACK TO.
    pub fn ends_transaction(&self) -> bool {
        use plan::Statement::{Commit, PrepareTransaction, Rollback, RollbackTo};
        let ends = |statement: &plan::Statement| {
            matches!(statement, Commit { .. } | PrepareTransaction(_) | Rollback { .. } | RollbackTo(_))
        };
        matches!(self.command(), Command::Plain(statement) if ends(statement))
    }

    /// The schema that CREATE TRIGGER says its table is in.
    pub fn schema_of_trigger(&self) -> Option<&str> {
        match self.command() {
            Command::CreateTrigger(create) => match create.table.as_slice() {
                [schema, _] => Some(schema),
                _ => None,
            },
            _ => None,
        }
    }

    pub fn source(&self) -> &str {
        &self.source
    }

    pub fn command(&self) -> &Command {
        self.tree.command.as_ref().expect("a tree holds its command until it is dropped")
    }

    /// Runs `work` with stack enough for this statement's tree.
    pub fn with_stack<T>(&self, work: impl FnOnce() -> T) -> T {
        with_stack(self.tree.tokens, work)
    }
}

fn with_stack<T>(tokens: usize, work: impl FnOnce() -> T) -> T {
    if tokens < SHORT_TOKENS { work() } else { limits::with_stack(work) }
}

/// Splits a query string into statements and parses each. An empty string has none.
///
/// # Errors
/// 42601 for bad syntax, 54000 and 54001 beyond the [`limits`]; the position counts characters of `sql` from 1.
pub fn parse(sql: &str) -> SqlResult<Vec<Parsed>> {
    let positions = Positions::new(sql);
    let tokens = lexer::tokens(&positions)?;
    let source: Arc<str> = Arc::from(sql);
    split::statements(&tokens).into_iter().map(|part| parse_statement(&source, part, &positions)).collect()
}

/// Reads all of a text with PostgreSQL's grammar.
fn read_all<T>(text: &str, read: impl FnOnce(&mut Cursor<'_>) -> SqlResult<T>) -> SqlResult<T> {
    let positions = Positions::new(text);
    let tokens = lexer::tokens(&positions)?;
    with_stack(tokens.len(), || with_cursor(&tokens, &positions, read))
}

fn parse_statement(source: &Arc<str>, tokens: &[TokenWithSpan], positions: &Positions<'_>) -> SqlResult<Parsed> {
    let start = positions.offset(tokens[0].span.start);
    let end = positions.offset(tokens[tokens.len() - 1].span.end);
    let whole = start == 0 && end == source.len();
    let text = if whole { source.clone() } else { Arc::from(&source[start..end.max(start)]) };
    let (written, (rest, mut as_of)) = (tokens, as_of::take(tokens, positions)?.unzip());
    let tokens = rest.as_deref().unwrap_or(tokens);
    let mut command = with_stack(tokens.len(), || utility::command(tokens, positions))?;
    let has_secrets = matches!(command, Command::Plain(plan::Statement::Operation(_)));
    let text = if has_secrets { without_values(written, positions).into() } else { text };
    utility::backups::take_as_of(&mut command, &mut as_of)?;
    Ok(Parsed {
        source: source.clone(),
        text,
        as_of: as_of.map(Into::into),
        tree: Arc::new(Tree { command: Some(command), tokens: tokens.len() }),
    })
}

/// A statement's text with `'***'` for its strings and the values of its options.
fn without_values(tokens: &[TokenWithSpan], positions: &Positions<'_>) -> String {
    let mut text = String::new();
    for (at, token) in tokens.iter().enumerate() {
        let before = at.checked_sub(1).map(|before| &tokens[before]);
        let is_plain = matches!(
            token.token,
            Token::Word(_) | Token::Comma | Token::Period | Token::Eq | Token::LParen | Token::RParen
        );
        let is_shown = is_plain && before.is_none_or(|before| before.token != Token::Eq);
        text.extend(before.filter(|before| before.span.end != token.span.start).map(|_| ' '));
        text.push_str(if is_shown { cursor::text_of(&tokens[at..=at], positions) } else { "'***'" });
    }
    text
}

/// The statements of a script as they are written, whether or not they can be parsed.
pub fn statement_texts(sql: &str) -> SqlResult<Vec<String>> {
    let positions = Positions::new(sql);
    let tokens = lexer::tokens(&positions)?;
    Ok(split::statements(&tokens).into_iter().map(|part| cursor::text_of(part, &positions).to_owned()).collect())
}

/// Whether a token can make a tree one level deeper without brackets around it.
fn chains(token: &Token) -> bool {
    match token {
        Token::Word(word) => {
            use sqlparser::keywords::Keyword::{
                AND, AT, CASE, COLLATE, ELSE, EXCEPT, INTERSECT, IS, JOIN, NOT, OR, UNION,
            };
            matches!(word.keyword, AND | AT | CASE | COLLATE | ELSE | EXCEPT | INTERSECT | IS | JOIN | NOT | OR | UNION)
        }
        Token::Comma | Token::Number(..) | Token::SingleQuotedString(_) | Token::RParen | Token::Period => false,
        Token::Placeholder(_) => false,
        _ => true,
    }
}

/// Parses with `sqlparser` what `read` reads, all of the tokens.
fn with_parser<T>(
    written: &[TokenWithSpan],
    positions: &Positions<'_>,
    read: impl FnOnce(&mut Parser<'_>) -> Result<T, sqlparser::parser::ParserError>,
) -> SqlResult<T> {
    if written.iter().filter(|token| chains(&token.token)).count() > CHAIN_MAX {
        return Err(too_deep());
    }
    let (tokens, read_ahead) = embedded::without_json(written, positions)?;
    let tokens = forms::rewrite(spelling::rewrite(&utility::identity::with_options_noted(&tokens, positions)?));
    recursive::set_minimum_stack_size(STACK_AHEAD);
    recursive::set_stack_allocation_size(STACK_MORE);
    let dialect = Bounded::new(&tokens, read_ahead);
    let mut parser = Parser::new(&dialect).with_recursion_limit(NESTING_MAX).with_tokens_with_locations(tokens);
    let tree = bounded(|| read(&mut parser)).map_err(|error| error::of_parser(&error, written, positions))?;
    let next = parser.peek_token();
    match next.token {
        Token::EOF => Ok(tree),
        _ => Err(error::near(&next, positions)),
    }
}

/// Reads all of the tokens with PostgreSQL's grammar.
fn with_cursor<T>(
    tokens: &[TokenWithSpan],
    positions: &Positions<'_>,
    read: impl FnOnce(&mut Cursor<'_>) -> SqlResult<T>,
) -> SqlResult<T> {
    let mut cursor = Cursor::new(tokens, positions);
    let tree = read(&mut cursor)?;
    cursor.expect_end()?;
    Ok(tree)
}

/// The expression a text holds; for defaults and conditions kept in the catalog.
pub fn parse_expression(text: &str) -> SqlResult<ast::Expr> {
    read_all(text, |cursor| cursor.expr())
}

/// The query a text holds; for views.
pub fn parse_query(text: &str) -> SqlResult<Box<ast::Query>> {
    read_all(text, |cursor| cursor.query()).map(Box::new)
}

/// A type's name as `'…'::regtype` and `format_type` know it.
pub fn parse_type(text: &str) -> SqlResult<ast::DataType> {
    read_all(text, |cursor| cursor.type_name())
}

/// Folds an identifier as PostgreSQL does.
pub fn fold(ident: &ast::Ident) -> String {
    if ident.quote_style.is_some() { ident.value.clone() } else { ident.value.to_ascii_lowercase() }
}

/// `RETURNING WITH (OLD AS o, NEW AS n)` stands in the tree as first items, with these for their expressions.
pub const VERSION_ALIASES: [&str; 2] = [" returning old", " returning new"];

/// The syntax of SQL/JSON stands in the tree as calls whose names begin so. Their first argument lists the options as words.
pub const SQL_JSON: &str = "sql_json_";
