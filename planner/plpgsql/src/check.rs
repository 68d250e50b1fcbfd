//! What can be told of a function before it runs: variables that do not exist, loops that EXIT cannot leave, and RETURN where
//! it does not fit.

use sql_error::{SqlError, SqlResult, SqlState};

use crate::tree::{
    Block, Declaration, DeclarationKind, Function, OpenOver, Over, Statement, StatementKind, Target, TypeName,
};

/// What a function's definition says of it.
#[derive(Clone, Debug, Default)]
pub struct Declared {
    /// Its name, by which its arguments can be qualified.
    pub name: String,
    /// Names of its arguments, and whatever else it can see.
    pub variables: Vec<String>,
    /// It answers rows.
    pub returns_set: bool,
    /// It answers nothing.
    pub returns_void: bool,
    /// It answers its output arguments.
    pub has_outputs: bool,
    /// It is called by CALL.
    pub is_procedure: bool,
}

/// A variable; constants are not assigned to.
struct Variable {
    name: String,
    constant: bool,
    cursor: AsCursor,
}

/// What a declaration tells of how a variable can be opened.
#[derive(Clone, Copy)]
enum AsCursor {
    Unknown,
    Never,
    /// With a query.
    Unbound,
    /// With so many arguments.
    Bound(usize),
}

impl Variable {
    fn plain(name: &str) -> Self {
        Self { name: name.to_owned(), constant: false, cursor: AsCursor::Unknown }
    }

    fn declared(declaration: &Declaration) -> Self {
        let cursor = match &declaration.kind {
            DeclarationKind::Cursor { arguments, .. } => AsCursor::Bound(arguments.len()),
            DeclarationKind::Variable { of: TypeName::Named(name), .. } => {
                if name.to_ascii_lowercase().contains("refcursor") { AsCursor::Unbound } else { AsCursor::Never }
            }
            _ => AsCursor::Unknown,
        };
        let constant = matches!(declaration.kind, DeclarationKind::Variable { constant: true, .. });
        Self { name: declaration.name.clone(), constant, cursor }
    }
}

/// A block or loop around a statement.
struct Scope {
    label: Option<String>,
    variables: Vec<Variable>,
    is_loop: bool,
}

struct Check<'d> {
    declared: &'d Declared,
    scopes: Vec<Scope>,
    shadowing: Vec<String>,
}

/// Checks a function against its definition. Answers the variables that hide an outer one.
///
/// # Errors
/// 42601 for what is not known or does not fit, 42804 for a RETURN of the wrong kind, 22005 for a constant that is assigned to.
pub fn check(function: &Function, declared: &Declared) -> SqlResult<Vec<String>> {
    let outermost = Scope {
        label: Some(declared.name.clone()),
        variables: declared.variables.iter().map(|name| Variable::plain(name)).collect(),
        is_loop: false,
    };
    let mut check = Check { declared, scopes: vec![outermost], shadowing: Vec::new() };
    check.block(&function.block).map(|()| check.shadowing)
}

fn refuse<T>(state: SqlState, message: impl Into<String>) -> SqlResult<T> {
    Err(SqlError::new(state, message))
}

impl Check<'_> {
    fn block(&mut self, block: &Block) -> SqlResult<()> {
        for Declaration { name, .. } in &block.declarations {
            if self.scopes.iter().flat_map(|scope| &scope.variables).any(|outer| outer.name == *name) {
                self.shadowing.push(name.clone());
            }
        }
        let variables = block.declarations.iter().map(Variable::declared).collect();
        self.scopes.push(Scope { label: block.label.clone(), variables, is_loop: false });
        block.declarations.iter().try_for_each(|declaration| self.declaration(declaration))?;
        self.statements(&block.body)?;
        for handler in block.handlers.iter().flatten() {
            self.statements(&handler.body)?;
        }
        self.scopes.pop();
        Ok(())
    }

    fn declaration(&self, declaration: &Declaration) -> SqlResult<()> {
        match &declaration.kind {
            DeclarationKind::Variable { not_null: true, default: None, .. } => {
                let message = format!(
                    "variable \"{}\" must have a default value, since it's declared NOT NULL",
                    declaration.name
                );
                refuse(SqlState::NullValueNotAllowed, message)
            }
            // What a trigger is told is not among the declared names.
            DeclarationKind::Alias(name) if self.find(name).is_none() && !name.concat().starts_with("tg_") => {
                refuse(SqlState::UndefinedObject, format!("variable \"{}\" does not exist", name.join(".")))
            }
            _ => Ok(()),
        }
    }

    fn open(&self, name: &[String], over: &OpenOver) -> SqlResult<()> {
        let Some(Variable { name, cursor, .. }) = self.find(name).filter(|_| name.len() == 1) else { return Ok(()) };
        match (cursor, over) {
            (AsCursor::Never, _) => {
                refuse(SqlState::DatatypeMismatch, format!("variable \"{name}\" must be of type cursor or refcursor"))
            }
            (AsCursor::Unbound, OpenOver::Declared(_)) => {
                refuse(SqlState::SyntaxError, "syntax error, expected \"FOR\"")
            }
            (AsCursor::Bound(_), OpenOver::Query { .. }) => {
                refuse(SqlState::SyntaxError, "syntax error at or near \"FOR\"")
            }
            (AsCursor::Bound(0), OpenOver::Declared(given)) if !given.is_empty() => {
                refuse(SqlState::SyntaxError, format!("cursor \"{name}\" has no arguments"))
            }
            _ => Ok(()),
        }
    }

    fn statements(&mut self, statements: &[Statement]) -> SqlResult<()> {
        statements.iter().try_for_each(|statement| self.statement(&statement.kind))
    }

    fn statement(&mut self, kind: &StatementKind) -> SqlResult<()> {
        use StatementKind as S;
        match kind {
            S::Block(block) => self.block(block),
            S::Assign { target, .. } => self.target(target),
            S::If { branches, otherwise } => {
                branches.iter().try_for_each(|(_, body)| self.statements(body))?;
                self.statements(otherwise)
            }
            S::Case { branches, otherwise, .. } => {
                branches.iter().try_for_each(|(_, body)| self.statements(body))?;
                self.statements(otherwise.as_deref().unwrap_or_default())
            }
            S::Loop { label, over, body } => self.looped(label.as_ref(), over, body),
            S::Leave { label, again, .. } => self.leave(label.as_ref(), *again),
            S::Return(value) => self.returned(value.is_some()),
            S::ReturnNext(value) => self.next(value.is_some()),
            S::ReturnQuery(_) if !self.declared.returns_set => {
                refuse(SqlState::DatatypeMismatch, "cannot use RETURN QUERY in a non-SETOF function")
            }
            S::Sql { into, .. } | S::Execute { into, .. } => {
                into.iter().flat_map(|into| &into.targets).try_for_each(|target| self.target(target))
            }
            S::Open { cursor, over } => self.open(cursor, over),
            S::Fetch { into, .. } => into.iter().flatten().try_for_each(|target| self.target(target)),
            S::GetDiagnostics { items, .. } => items.iter().try_for_each(|(target, _)| self.target(target)),
            _ => Ok(()),
        }
    }

    fn looped(&mut self, label: Option<&String>, over: &Over, body: &[Statement]) -> SqlResult<()> {
        let mut variables = Vec::new();
        match over {
            Over::Integers { variable, .. } | Over::Cursor { variable, .. } => {
                variables.push(Variable::plain(variable));
            }
            Over::Rows { targets, .. } | Over::Elements { targets, .. } => {
                targets.iter().try_for_each(|target| self.target(target))?;
            }
            Over::Forever | Over::While(_) => {}
        }
        self.scopes.push(Scope { label: label.cloned(), variables, is_loop: true });
        self.statements(body)?;
        self.scopes.pop();
        Ok(())
    }

    /// The variable that a name begins with.
    fn find(&self, name: &[String]) -> Option<&Variable> {
        let first = name.first()?;
        self.scopes.iter().rev().find_map(|scope| {
            let labelled = (scope.label.as_ref() == Some(first)).then(|| name.get(1)).flatten();
            let mut names = [Some(first), labelled].into_iter().flatten();
            names.find_map(|name| scope.variables.iter().find(|variable| variable.name == *name))
        })
    }

    fn target(&self, target: &Target) -> SqlResult<()> {
        match self.find(&target.name) {
            Some(variable) if variable.constant => {
                refuse(SqlState::ErrorInAssignment, format!("variable \"{}\" is declared CONSTANT", variable.name))
            }
            Some(_) => Ok(()),
            None => refuse(SqlState::SyntaxError, format!("\"{}\" is not a known variable", target.name.join("."))),
        }
    }

    fn leave(&self, label: Option<&String>, again: bool) -> SqlResult<()> {
        let word = if again { "CONTINUE" } else { "EXIT" };
        let Some(label) = label else {
            if self.scopes.iter().any(|scope| scope.is_loop) {
                return Ok(());
            }
            let unless = if again { "" } else { ", unless it has a label" };
            return refuse(SqlState::SyntaxError, format!("{word} cannot be used outside a loop{unless}"));
        };
        match self.scopes.iter().skip(1).rev().find(|scope| scope.label.as_ref() == Some(label)) {
            Some(scope) if scope.is_loop || !again => Ok(()),
            Some(_) => refuse(SqlState::SyntaxError, format!("block label \"{label}\" cannot be used in CONTINUE")),
            None => {
                let message =
                    format!("there is no label \"{label}\" attached to any block or loop enclosing this statement");
                refuse(SqlState::SyntaxError, message)
            }
        }
    }

    fn returned(&self, with_value: bool) -> SqlResult<()> {
        let Declared { returns_set, returns_void, has_outputs, .. } = *self.declared;
        match with_value {
            true if returns_set => Err(SqlError::new(
                SqlState::DatatypeMismatch,
                "RETURN cannot have a parameter in function returning set",
            )
            .with_hint("Use RETURN NEXT or RETURN QUERY.")),
            true if self.declared.is_procedure => {
                refuse(SqlState::SyntaxError, "RETURN cannot have a parameter in a procedure")
            }
            true if returns_void => {
                refuse(SqlState::DatatypeMismatch, "RETURN cannot have a parameter in function returning void")
            }
            true if has_outputs => {
                refuse(SqlState::DatatypeMismatch, "RETURN cannot have a parameter in function with OUT parameters")
            }
            false if !(returns_set || returns_void || has_outputs) => {
                refuse(SqlState::SyntaxError, "missing expression at or near \";\"")
            }
            _ => Ok(()),
        }
    }

    fn next(&self, with_value: bool) -> SqlResult<()> {
        if !self.declared.returns_set {
            return refuse(SqlState::DatatypeMismatch, "cannot use RETURN NEXT in a non-SETOF function");
        }
        match (with_value, self.declared.has_outputs) {
            (true, true) => refuse(
                SqlState::DatatypeMismatch,
                "RETURN NEXT cannot have a parameter in function with OUT parameters",
            ),
            (false, false) => refuse(SqlState::SyntaxError, "missing expression at or near \";\""),
            _ => Ok(()),
        }
    }
}
