//! CREATE, ALTER and DROP of functions and procedures, CALL and DO.

use catalog::{ArgumentMode, Parallel, RoutineKind, Volatility};
use plan::{RoleName, RoutineWord, SettingChange, Statement};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{
    ast,
    tokenizer::{Token, TokenWithSpan},
};

use super::{
    Command, RelationName, aggregates,
    comments::comment_text,
    grants,
    settings::{self, Assigned},
    split_commas,
};
use crate::{
    cursor::{Cursor, text_of},
    with_cursor,
};

/// A type as a routine's definition names it.
#[derive(Clone, Debug)]
pub enum RawType {
    /// By its name.
    Named(ast::DataType),
    /// `table.column%TYPE`
    Like(RelationName),
}

/// CREATE FUNCTION or PROCEDURE.
#[derive(Clone, Debug)]
pub struct CreateRoutine {
    pub name: RelationName,
    pub kind: RoutineKind,
    pub or_replace: bool,
    pub arguments: Vec<RawArgument>,
    pub returns: RawResult,
    pub options: RawRoutineOptions,
}

/// An argument.
#[derive(Clone, Debug)]
pub struct RawArgument {
    pub name: String,
    pub mode: ArgumentMode,
    pub data_type: RawType,
    pub default: Option<String>,
}

/// RETURNS
#[derive(Clone, Debug)]
pub enum RawResult {
    Absent,
    Type { set: bool, data_type: RawType },
    Table(Vec<(String, RawType)>),
}

/// A routine's text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RawBody {
    /// AS '…'
    Text(String),
    /// RETURN …
    Return(String),
    /// BEGIN ATOMIC … END: its statements.
    Atomic(Vec<String>),
}

/// What may be said of a routine in any order.
#[derive(Clone, Debug, Default)]
pub struct RawRoutineOptions {
    pub language: Option<String>,
    pub body: Option<RawBody>,
    pub volatility: Option<Volatility>,
    pub strict: Option<bool>,
    pub security_definer: Option<bool>,
    pub leakproof: Option<bool>,
    pub parallel: Option<Parallel>,
    pub cost: Option<f32>,
    pub rows: Option<f32>,
    /// SET and RESET of single parameters.
    pub settings: Vec<SettingChange>,
    /// RESET ALL
    pub reset_all: bool,
    /// AS names a function of an object file behind the file.
    pub has_symbol: bool,
}

/// A routine as DROP and ALTER name it.
#[derive(Clone, Debug)]
pub struct RawSignature {
    pub name: RelationName,
    /// `None` when the name says enough.
    pub arguments: Option<Vec<RawArgument>>,
}

/// ALTER FUNCTION, PROCEDURE or ROUTINE.
#[derive(Clone, Debug)]
pub enum RawRoutineChange {
    Options(RawRoutineOptions),
    Rename(String),
    Owner(RoleName),
    Schema(String),
}

/// Reads CREATE, ALTER and DROP.
pub(super) fn read(cursor: &mut Cursor<'_>) -> SqlResult<Option<Command>> {
    for (word, kind) in [("function", RoutineKind::Function), ("procedure", RoutineKind::Procedure)] {
        let replace = cursor.take_all(&["create", "or", "replace", word]);
        if replace || cursor.take_all(&["create", word]) {
            return create(cursor, kind, replace).map(|create| Some(Command::CreateRoutine(Box::new(create))));
        }
    }
    let replace = cursor.take_all(&["create", "or", "replace", "aggregate"]);
    if replace || cursor.take_all(&["create", "aggregate"]) {
        return aggregates::create(cursor, replace).map(|create| Some(Command::CreateAggregate(Box::new(create))));
    }
    for (name, word) in WORDS {
        let signature = if word == RoutineWord::Aggregate { of_aggregate } else { signature };
        if cursor.take_all(&["drop", name]) {
            let if_exists = cursor.take_if_exists();
            let routines = cursor.list(signature)?;
            let cascade = cursor.take("cascade");
            if !cascade {
                cursor.take("restrict");
            }
            return Ok(Some(Command::DropRoutines { word, routines, if_exists, cascade }));
        }
        if cursor.take_all(&["alter", name]) {
            let routine = signature(cursor)?;
            let change = change(cursor)?;
            return Ok(Some(Command::AlterRoutine { word, routine, change }));
        }
        if cursor.take_all(&["comment", "on", name]) {
            let routine = signature(cursor)?;
            let text = comment_text(cursor)?;
            return Ok(Some(Command::CommentRoutine { word, routine, text }));
        }
    }
    Ok(None)
}

pub(super) const WORDS: [(&str, RoutineWord); 4] = [
    ("function", RoutineWord::Function),
    ("procedure", RoutineWord::Procedure),
    ("routine", RoutineWord::Routine),
    ("aggregate", RoutineWord::Aggregate),
];

/// Reads CALL behind its first word.
pub(super) fn call(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    match cursor.expr()? {
        ast::Expr::Function(call) => Ok(Command::Call(Box::new(call))),
        _ => cursor.error(),
    }
}

/// Reads DO behind its first word.
pub(super) fn anonymous(cursor: &mut Cursor<'_>) -> SqlResult<Command> {
    let (mut language, mut body) = ("plpgsql".to_owned(), None);
    while !cursor.at_end() {
        if cursor.take("language") {
            language = language_name(cursor)?;
        } else {
            once(&mut body, cursor.string()?)?;
        }
    }
    match body {
        Some(body) => Ok(Command::Plain(Statement::Do { language, body })),
        None => Err(SqlError::new(SqlState::SyntaxError, "no inline code specified")),
    }
}

fn language_name(cursor: &mut Cursor<'_>) -> SqlResult<String> {
    match cursor.peek() {
        Some(Token::SingleQuotedString(_)) => cursor.string().map(|name| name.to_lowercase()),
        _ => cursor.name(),
    }
}

fn create(cursor: &mut Cursor<'_>, kind: RoutineKind, or_replace: bool) -> SqlResult<CreateRoutine> {
    let name = cursor.qualified_name()?;
    cursor.expect_token(&Token::LParen)?;
    let inside = cursor.inside_brackets()?;
    let arguments = arguments(inside, cursor)?;
    let returns = if kind == RoutineKind::Function && cursor.take("returns") && !is_null_input(cursor) {
        result(cursor)?
    } else {
        RawResult::Absent
    };
    let options = options(cursor, kind)?;
    Ok(CreateRoutine { name, kind, or_replace, arguments, returns, options })
}

/// `NULL ON NULL INPUT` behind RETURNS, which is no type.
fn is_null_input(cursor: &Cursor<'_>) -> bool {
    cursor.looking_at(&["null", "on", "null", "input"])
}

fn arguments(inside: &[TokenWithSpan], cursor: &Cursor<'_>) -> SqlResult<Vec<RawArgument>> {
    split_commas(inside).into_iter().map(|tokens| argument(&mut Cursor::new(tokens, cursor.positions))).collect()
}

fn argument(cursor: &mut Cursor<'_>) -> SqlResult<RawArgument> {
    let mut mode = argument_mode(cursor);
    let tokens = cursor.rest();
    let is_default = |token: &TokenWithSpan| match &token.token {
        Token::Eq => true,
        Token::Word(word) => word.quote_style.is_none() && word.value.eq_ignore_ascii_case("default"),
        _ => false,
    };
    let end = tokens.iter().position(is_default).unwrap_or(tokens.len());
    let default = match tokens.get(end + 1..) {
        Some([]) if end < tokens.len() => return Cursor::new(&[], cursor.positions).error(),
        Some(rest) if end < tokens.len() => Some(text_of(rest, cursor.positions).to_owned()),
        _ => None,
    };
    if (0..end).any(|at| cursor.is_word(at, "setof")) {
        return Err(invalid("functions cannot accept set arguments"));
    }
    let mut name = String::new();
    let mut declared = Cursor::new(&tokens[..end], cursor.positions);
    let data_type = match raw_type(declared.rest(), cursor) {
        Ok(data_type) => data_type,
        // The first word is a name.
        Err(_) if declared.rest().len() > 1 => {
            name = declared.name()?;
            mode = mode.or_else(|| argument_mode(&mut declared));
            raw_type(declared.rest(), cursor)?
        }
        Err(error) => return Err(error),
    };
    Ok(RawArgument { name, mode: mode.unwrap_or(ArgumentMode::In), data_type, default })
}

fn argument_mode(cursor: &mut Cursor<'_>) -> Option<ArgumentMode> {
    if cursor.take_all(&["in", "out"]) || cursor.take("inout") {
        return Some(ArgumentMode::InOut);
    }
    let modes = [("in", ArgumentMode::In), ("out", ArgumentMode::Out), ("variadic", ArgumentMode::Variadic)];
    modes.into_iter().find(|(word, _)| cursor.take(word)).map(|(_, mode)| mode)
}

/// A type that takes up all of the tokens.
pub(super) fn raw_type(tokens: &[TokenWithSpan], cursor: &Cursor<'_>) -> SqlResult<RawType> {
    with_cursor(tokens, cursor.positions, type_at)
}

/// A type, or that of a column: `table.column%TYPE`.
fn type_at(cursor: &mut Cursor<'_>) -> SqlResult<RawType> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    if let Ok(name) = ahead.qualified_name()
        && ahead.take_token(&Token::Mod)
        && ahead.take("type")
    {
        *cursor = ahead;
        return Ok(RawType::Like(name));
    }
    cursor.type_name().map(RawType::Named)
}

fn result(cursor: &mut Cursor<'_>) -> SqlResult<RawResult> {
    if cursor.take("table") {
        cursor.expect_token(&Token::LParen)?;
        let inside = cursor.inside_brackets()?;
        let column = |tokens: &[TokenWithSpan]| {
            let mut column = Cursor::new(tokens, cursor.positions);
            let name = column.name()?;
            Ok((name, raw_type(column.rest(), cursor)?))
        };
        return Ok(RawResult::Table(split_commas(inside).into_iter().map(column).collect::<SqlResult<_>>()?));
    }
    let set = cursor.take("setof");
    Ok(RawResult::Type { set, data_type: type_at(cursor)? })
}

fn options(cursor: &mut Cursor<'_>, kind: RoutineKind) -> SqlResult<RawRoutineOptions> {
    const OF_FUNCTIONS: [&str; 11] = [
        "immutable",
        "stable",
        "volatile",
        "strict",
        "called",
        "leakproof",
        "cost",
        "rows",
        "parallel",
        "support",
        "window",
    ];
    let mut options = RawRoutineOptions::default();
    while !cursor.at_end() {
        if kind == RoutineKind::Procedure && cursor.take_any(&OF_FUNCTIONS) {
            return Err(cursor.blame(invalid("invalid attribute in procedure definition")));
        }
        if options.body.is_some() && cursor.take_any(&["return", "begin"]) {
            return Err(invalid("duplicate function body specified"));
        }
        option(cursor, &mut options)?;
    }
    Ok(options)
}

fn invalid(message: &str) -> SqlError {
    SqlError::new(SqlState::InvalidFunctionDefinition, message)
}

fn once<T>(option: &mut Option<T>, value: T) -> SqlResult<()> {
    match option.replace(value) {
        None => Ok(()),
        Some(_) => Err(SqlError::new(SqlState::SyntaxError, "conflicting or redundant options")),
    }
}

fn option(cursor: &mut Cursor<'_>, options: &mut RawRoutineOptions) -> SqlResult<()> {
    let volatility =
        [("immutable", Volatility::Immutable), ("stable", Volatility::Stable), ("volatile", Volatility::Volatile)];
    if let Some((_, volatility)) = volatility.into_iter().find(|(word, _)| cursor.take(word)) {
        return once(&mut options.volatility, volatility);
    }
    if cursor.take("strict") || cursor.take_all(&["returns", "null", "on", "null", "input"]) {
        return once(&mut options.strict, true);
    }
    if cursor.take_all(&["null", "on", "null", "input"]) {
        // RETURNS was read as the beginning of a result.
        return once(&mut options.strict, true);
    }
    if cursor.take_all(&["called", "on", "null", "input"]) {
        return once(&mut options.strict, false);
    }
    if cursor.take_all(&["not", "leakproof"]) {
        return once(&mut options.leakproof, false);
    }
    if cursor.take("leakproof") {
        return once(&mut options.leakproof, true);
    }
    if cursor.looking_at(&["external", "security"]) {
        cursor.next();
    }
    if cursor.take("security") {
        let definer = cursor.take("definer");
        if !definer {
            cursor.expect("invoker")?;
        }
        return once(&mut options.security_definer, definer);
    }
    if cursor.take("language") {
        let name = language_name(cursor)?;
        return once(&mut options.language, name);
    }
    if cursor.take("parallel") {
        let name = cursor.name()?;
        let parallel = match name.as_str() {
            "unsafe" => Parallel::Unsafe,
            "restricted" => Parallel::Restricted,
            "safe" => Parallel::Safe,
            _ => {
                let message = "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE";
                return Err(SqlError::new(SqlState::SyntaxError, message));
            }
        };
        return once(&mut options.parallel, parallel);
    }
    if cursor.take("cost") {
        let cost = positive(cursor, "COST must be positive")?;
        return once(&mut options.cost, cost);
    }
    if cursor.take("rows") {
        let rows = positive(cursor, "ROWS must be positive")?;
        return once(&mut options.rows, rows);
    }
    set_or_body(cursor, options)
}

fn positive(cursor: &mut Cursor<'_>, message: &str) -> SqlResult<f32> {
    let text = settings::value(cursor)?;
    match text.parse::<f32>() {
        Ok(number) if number > 0.0 => Ok(number),
        Ok(_) => Err(SqlError::new(SqlState::InvalidParameterValue, message)),
        Err(_) => cursor.error(),
    }
}

fn set_or_body(cursor: &mut Cursor<'_>, options: &mut RawRoutineOptions) -> SqlResult<()> {
    if cursor.take("set") {
        options.settings.push(match settings::assignment(cursor)? {
            (name, Assigned::Value(value)) => SettingChange::Set { name, value },
            (name, Assigned::Default) => SettingChange::Reset(Some(name)),
            (name, Assigned::FromCurrent) => SettingChange::SetFromCurrent(name),
        });
        return Ok(());
    }
    if cursor.take_all(&["reset", "all"]) {
        options.reset_all = true;
        return Ok(());
    }
    if cursor.take("reset") {
        options.settings.push(SettingChange::Reset(Some(settings::parameter(cursor)?)));
        return Ok(());
    }
    if cursor.take("as") {
        let text = cursor.string()?;
        if cursor.take_token(&Token::Comma) {
            cursor.string()?;
            options.has_symbol = true;
        }
        return once(&mut options.body, RawBody::Text(text));
    }
    if cursor.take("return") {
        let tokens = cursor.rest();
        cursor.expr()?;
        let text = text_of(&tokens[..tokens.len() - cursor.rest().len()], cursor.positions);
        return once(&mut options.body, RawBody::Return(text.to_owned()));
    }
    if cursor.take_all(&["begin", "atomic"]) {
        let statements = atomic(cursor)?;
        return once(&mut options.body, RawBody::Atomic(statements));
    }
    for (word, what) in [
        ("window", "window functions of one's own"),
        ("transform", "TRANSFORM FOR TYPE"),
        ("support", "SUPPORT of a function"),
        ("depends", "DEPENDS ON EXTENSION"),
    ] {
        if cursor.take(word) {
            return Err(SqlError::unsupported(what));
        }
    }
    cursor.error()
}

/// The statements up to the END of BEGIN ATOMIC.
fn atomic(cursor: &mut Cursor<'_>) -> SqlResult<Vec<String>> {
    let (mut statements, mut depth) = (Vec::new(), 0usize);
    let mut start = cursor.rest();
    loop {
        let rest = cursor.rest();
        let read = start.len() - rest.len();
        if depth == 0 && cursor.take("end") {
            return if read == 0 { Ok(statements) } else { cursor.error() };
        }
        match cursor.next() {
            Some(Token::SemiColon) if depth == 0 => {
                if read > 0 {
                    statements.push(atomic_statement(Cursor::new(&start[..read], cursor.positions))?);
                }
                start = cursor.rest();
            }
            Some(Token::Word(word)) if word.quote_style.is_none() => {
                let is = |name: &str| word.value.eq_ignore_ascii_case(name);
                depth = if is("case") { depth + 1 } else { depth - usize::from(is("end")) };
            }
            Some(_) => {}
            None => return cursor.error(),
        }
    }
}

/// The text of one of them. RETURN is a query for its value.
fn atomic_statement(mut cursor: Cursor<'_>) -> SqlResult<String> {
    if !cursor.take("return") {
        super::command(cursor.rest(), cursor.positions)?;
        return Ok(cursor.rest_text().to_owned());
    }
    let value = cursor.rest_text();
    cursor.expr()?;
    cursor.expect_end()?;
    Ok(format!("SELECT {value}"))
}

/// An aggregate always says what it takes.
fn of_aggregate(cursor: &mut Cursor<'_>) -> SqlResult<RawSignature> {
    let mut ahead = Cursor::new(cursor.rest(), cursor.positions);
    ahead.qualified_name()?;
    if ahead.take_token(&Token::LParen) && ahead.peek() == Some(&Token::RParen) {
        return ahead.error();
    }
    let found = signature(cursor)?;
    if found.arguments.is_none() { cursor.error() } else { Ok(found) }
}

/// `name(arguments)` or a bare name.
pub(super) fn signature(cursor: &mut Cursor<'_>) -> SqlResult<RawSignature> {
    let name = cursor.qualified_name()?;
    if !cursor.take_token(&Token::LParen) {
        return Ok(RawSignature { name, arguments: None });
    }
    let inside = cursor.inside_brackets()?;
    Ok(RawSignature { name, arguments: Some(aggregate_arguments(inside, cursor)?) })
}

/// The same of an aggregate, where `*` stands for none.
pub(super) fn aggregate_arguments(inside: &[TokenWithSpan], cursor: &Cursor<'_>) -> SqlResult<Vec<RawArgument>> {
    if matches!(inside, [only] if only.token == Token::Mul) {
        return Ok(Vec::new());
    }
    let words = (0..inside.len()).map(|at| Cursor::new(&inside[at..], cursor.positions));
    if words.into_iter().any(|cursor| cursor.looking_at(&["order", "by"])) {
        return Err(SqlError::unsupported("ordered-set aggregates of one's own"));
    }
    arguments(inside, cursor)
}

fn change(cursor: &mut Cursor<'_>) -> SqlResult<RawRoutineChange> {
    if cursor.take_all(&["rename", "to"]) {
        return cursor.name().map(RawRoutineChange::Rename);
    }
    if cursor.take_all(&["owner", "to"]) {
        return grants::role(cursor).map(RawRoutineChange::Owner);
    }
    if cursor.take_all(&["set", "schema"]) {
        return cursor.name().map(RawRoutineChange::Schema);
    }
    let mut options = RawRoutineOptions::default();
    while !cursor.at_end() && !cursor.take("restrict") {
        option(cursor, &mut options)?;
    }
    if options.language.is_some() || options.body.is_some() {
        return cursor.error();
    }
    Ok(RawRoutineChange::Options(options))
}
