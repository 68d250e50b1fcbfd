//! Every piece of SQL in a function.

use sql_error::SqlResult;

use crate::tree::{
    Block, CursorArgument, DeclarationKind, Direction, Into, OpenOver, Over, Query, Raised, Sql, Statement,
    StatementKind, Step, Target,
};

/// What is called for each text, with whether it is a whole statement and not an expression.
type Visit<'v> = &'v mut dyn FnMut(&Sql, bool) -> SqlResult<()>;

/// Visits the texts of a block in order, up to the first error.
pub(crate) fn each_text(block: &Block, visit: Visit<'_>) -> SqlResult<()> {
    for declaration in &block.declarations {
        match &declaration.kind {
            DeclarationKind::Variable { default, .. } => expressions(default, visit)?,
            DeclarationKind::Cursor { query, .. } => visit(query, true)?,
            DeclarationKind::Alias(_) => {}
        }
    }
    statements(&block.body, visit)?;
    block.handlers.iter().flatten().try_for_each(|handler| statements(&handler.body, visit))
}

fn expressions<'s>(texts: impl IntoIterator<Item = &'s Sql>, visit: Visit<'_>) -> SqlResult<()> {
    texts.into_iter().try_for_each(|text| visit(text, false))
}

fn statements(statements: &[Statement], visit: Visit<'_>) -> SqlResult<()> {
    statements.iter().try_for_each(|statement| self::statement(&statement.kind, visit))
}

fn statement(kind: &StatementKind, visit: Visit<'_>) -> SqlResult<()> {
    use StatementKind as S;
    match kind {
        S::Block(block) => each_text(block, visit),
        S::Assign { target, value } => {
            self::target(target, visit)?;
            visit(value, false)
        }
        S::If { branches, otherwise } => {
            for (condition, body) in branches {
                visit(condition, false)?;
                statements(body, visit)?;
            }
            statements(otherwise, visit)
        }
        S::Case { operand, branches, otherwise } => {
            expressions(operand, visit)?;
            for (values, body) in branches {
                expressions(values, visit)?;
                statements(body, visit)?;
            }
            statements(otherwise.as_deref().unwrap_or_default(), visit)
        }
        S::Loop { over, body, .. } => {
            self::over(over, visit)?;
            statements(body, visit)
        }
        S::Leave { condition, .. } => expressions(condition, visit),
        S::Return(value) | S::ReturnNext(value) => expressions(value, visit),
        S::ReturnQuery(query) => self::query(query, visit),
        S::Raise(raise) => {
            if let Raised::Message(_, values) = &raise.what {
                expressions(values, visit)?;
            }
            expressions(raise.options.iter().map(|(_, value)| value), visit)
        }
        S::Assert { condition, message } => expressions([condition].into_iter().chain(message), visit),
        S::Sql { text, into } => {
            visit(text, true)?;
            self::into(into.as_ref(), visit)
        }
        S::Perform(text) | S::Call(text) => visit(text, true),
        S::Execute { text, into, using } => {
            expressions([text].into_iter().chain(using), visit)?;
            self::into(into.as_ref(), visit)
        }
        S::GetDiagnostics { items, .. } => items.iter().try_for_each(|(target, _)| self::target(target, visit)),
        S::Open { over: OpenOver::Declared(arguments), .. } => cursor_arguments(arguments, visit),
        S::Open { over: OpenOver::Query { query, .. }, .. } => self::query(query, visit),
        S::Fetch { direction, into, .. } => {
            if let Direction::Relative(count) | Direction::Ahead(count) | Direction::Absolute(count) = direction {
                visit(count, false)?;
            }
            into.iter().flatten().try_for_each(|target| self::target(target, visit))
        }
        S::Close(_) | S::Commit { .. } | S::Rollback { .. } | S::Null => Ok(()),
    }
}

fn over(over: &Over, visit: Visit<'_>) -> SqlResult<()> {
    match over {
        Over::Forever => Ok(()),
        Over::While(condition) => visit(condition, false),
        Over::Integers { lower, upper, step, .. } => expressions([lower, upper].into_iter().chain(step), visit),
        Over::Rows { query, .. } => self::query(query, visit),
        Over::Cursor { arguments, .. } => cursor_arguments(arguments, visit),
        Over::Elements { array, .. } => visit(array, false),
    }
}

fn query(query: &Query, visit: Visit<'_>) -> SqlResult<()> {
    match query {
        Query::Plain(text) => visit(text, true),
        Query::Execute { text, using } => expressions([text].into_iter().chain(using), visit),
    }
}

fn cursor_arguments(arguments: &[CursorArgument], visit: Visit<'_>) -> SqlResult<()> {
    expressions(arguments.iter().map(|argument| &argument.value), visit)
}

fn into(into: Option<&Into>, visit: Visit<'_>) -> SqlResult<()> {
    into.iter().flat_map(|into| &into.targets).try_for_each(|target| self::target(target, visit))
}

fn target(target: &Target, visit: Visit<'_>) -> SqlResult<()> {
    for step in &target.steps {
        if let Step::Index { lower, upper } = step {
            expressions(lower.iter().chain(upper.iter().flatten()), visit)?;
        }
    }
    Ok(())
}

/// The SQL in a function, which must at least be SQL. An expression is a query of its value.
pub fn parsed_texts(function: &crate::tree::Function) -> SqlResult<Vec<parser::Parsed>> {
    let mut all = Vec::new();
    each_text(&function.block, &mut |text, is_statement| {
        let statement = if is_statement { text.text.clone() } else { format!("SELECT {}", text.text) };
        all.extend(parser::parse(&statement).map_err(|error| error.of_inner_query(&statement))?);
        Ok(())
    })?;
    Ok(all)
}
