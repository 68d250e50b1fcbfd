//! Arguments and declarations.

use std::sync::Arc;

use catalog::RoutineKind;
use plan::RoutineCall;
use plpgsql::tree::{Declaration, DeclarationKind, Sql, TypeName};
use resolver::{BindContext, VariableType};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{
    Host, Inner,
    assign::Typed,
    frame::{BoundCursor, Kind, Slot},
    run::{Answers, Run},
};

/// Memory for what one function answers; a value that holds it all must stay below 2 GiB.
const SET_BYTES_MAX: usize = 512 << 20;

impl Answers {
    /// What a call wants.
    pub(super) fn of(call: &RoutineCall) -> Self {
        let routine = &call.routine;
        let is_row = call.is_row;
        let columns = call.row_columns().to_vec();
        Self {
            columns,
            is_row,
            returns_set: routine.returns_set,
            outputs: Vec::new(),
            rows: Vec::new(),
            bytes: 0,
            is_void: routine.result.oid == Oid::VOID || routine.kind == RoutineKind::Procedure,
            is_trigger: false,
            shape: None,
        }
    }

    /// Whether it is one value, and nothing else says what it is.
    pub(super) fn is_value(&self) -> bool {
        !self.returns_set && !self.is_void && !self.is_row && self.outputs.is_empty()
    }

    /// Adds a row of a set.
    ///
    /// # Errors
    /// 53200 when there are too many to keep in memory.
    pub(super) fn push(&mut self, row: Datum) -> SqlResult<()> {
        self.bytes += size_of::<Datum>() + row.heap_bytes();
        if self.bytes > SET_BYTES_MAX {
            let message = "the rows of a set-returning function take too much memory";
            return Err(SqlError::new(SqlState::OutOfMemory, message));
        }
        self.rows.push(row);
        Ok(())
    }

    /// DO answers nothing.
    pub(super) fn nothing() -> Self {
        Self {
            columns: Vec::new(),
            is_row: false,
            returns_set: false,
            outputs: Vec::new(),
            rows: Vec::new(),
            bytes: 0,
            is_void: true,
            is_trigger: false,
            shape: None,
        }
    }
}

impl Run {
    /// Arguments are variables: inputs with their values, outputs NULL.
    pub(super) fn declare_arguments(&mut self, inner: &Inner, call: &RoutineCall, args: Vec<Datum>) -> SqlResult<()> {
        self.frame.collation.clone_from(&call.collation);
        let mut inputs = args.into_iter().zip(call.types.iter().copied());
        let mut outputs = call.columns.iter();
        for (at, argument) in call.routine.arguments.iter().enumerate() {
            let given = if argument.mode.is_input() { inputs.next() } else { None };
            let output = if argument.mode.is_output() { outputs.next() } else { None };
            let actual = given.as_ref().map(|(_, sql_type)| *sql_type).or(output.map(|(_, sql_type)| *sql_type));
            let kind = Kind::of(actual.unwrap_or(argument.of), &inner.snapshot.catalog);
            let number = format!("${}", at + 1);
            let name = if argument.name.is_empty() { &number } else { &argument.name };
            let slot = self.frame.declare_plain(name, kind, Datum::Null);
            self.frame.alias(&number, slot);
            if let Some((value, sql_type)) = given {
                self.frame.initialize(slot, Typed { value, sql_type, columns: None }, &inner.eval)?;
            }
            if argument.mode.is_output() {
                self.answers.outputs.push(slot);
            }
        }
        Ok(())
    }

    pub(super) async fn declare(&mut self, session: &mut dyn Host, declarations: &[Declaration]) -> SqlResult<()> {
        for declaration in declarations {
            let declared = self.declare_one(session, declaration).await;
            declared.map_err(|error| self.locate_declaration(error, declaration.line))?;
        }
        Ok(())
    }

    /// Where an error comes from that a variable's first value has met.
    pub(super) fn locate_declaration(&mut self, error: SqlError, line: u32) -> SqlError {
        let place = "during statement block local variable initialization";
        if std::mem::replace(&mut self.located, true) {
            return error;
        }
        error.with_context(format!("PL/pgSQL function {} line {line} {place}", self.program.shown))
    }

    async fn declare_one(&mut self, session: &mut dyn Host, declaration: &Declaration) -> SqlResult<()> {
        let name = &declaration.name;
        match &declaration.kind {
            DeclarationKind::Alias(of) => {
                let (slot, _) = self.frame.variable(of)?;
                self.frame.alias(name, slot);
                Ok(())
            }
            DeclarationKind::Cursor { scroll, arguments, query } => {
                let cursor = BoundCursor { scroll: *scroll, arguments: arguments.clone(), query: query.clone() };
                let slot = Slot {
                    name: name.clone(),
                    kind: Kind::Value(SqlType::REFCURSOR),
                    constant: false,
                    not_null: false,
                    collation: None,
                    cursor: Some(Arc::new(cursor)),
                };
                self.frame.declare(slot, Datum::text(name.as_str()));
                Ok(())
            }
            DeclarationKind::Variable { of, collation, constant, not_null, default } => {
                let inner = session.inner().await?;
                let kind = self.kind_of(of, &inner)?;
                let value = self.default(session, default.as_ref(), &kind).await?;
                let declared = kind.sql_type();
                let slot = Slot {
                    name: name.clone(),
                    kind,
                    collation: collation.clone(),
                    constant: *constant,
                    not_null: *not_null,
                    cursor: None,
                };
                let at = self.frame.declare(slot, Datum::Null);
                match value {
                    Some(value) => self.frame.initialize(at, value, &inner.eval),
                    None if *not_null => {
                        let message =
                            format!("variable \"{name}\" must have a default value, since it's declared NOT NULL");
                        Err(SqlError::new(SqlState::NullValueNotAllowed, message))
                    }
                    // A domain may refuse NULL.
                    None => types::text::check_domain(declared, &Datum::Null, &inner.eval.format),
                }
            }
        }
    }

    /// The first value, computed before the variable itself can be seen.
    async fn default(&mut self, session: &mut dyn Host, sql: Option<&Sql>, kind: &Kind) -> SqlResult<Option<Typed>> {
        let Some(sql) = sql else { return Ok(None) };
        let target = match kind {
            Kind::Value(sql_type) => Some(*sql_type),
            Kind::Row(..) | Kind::Record(_) => None,
        };
        self.typed(session, sql, target).await.map(Some)
    }

    pub(super) fn kind_of(&self, of: &TypeName, inner: &Inner) -> SqlResult<Kind> {
        let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
        Ok(match of {
            TypeName::Named(name) => match resolver::declared_type(name, &context)? {
                VariableType::Value(sql_type) => Kind::of(sql_type, &inner.snapshot.catalog),
                VariableType::Row(_) | VariableType::Unassigned => Kind::Record(None),
            },
            TypeName::Like(path) => match self.frame.look_up(path) {
                Some((slot, parts)) => match &path[parts..] {
                    [] => self.frame.slot(slot).kind.clone(),
                    [field, ..] => Kind::Value(self.frame.field(slot, field)?.1),
                },
                None => Kind::of(resolver::column_type(path, &context)?, &inner.snapshot.catalog),
            },
            TypeName::ArrayOf(element) => match self.kind_of(element, inner)? {
                Kind::Value(of) if of.oid.element_type().is_some() => Kind::Value(of),
                Kind::Value(of) | Kind::Row(of, _) => Kind::Value(resolver::data_types::array_of(of)?),
                Kind::Record(_) => return Err(SqlError::unsupported("a variable of type record[]")),
            },
            TypeName::RowOf(path) => Kind::of(resolver::row_type(path, &context)?, &inner.snapshot.catalog),
        })
    }
}
