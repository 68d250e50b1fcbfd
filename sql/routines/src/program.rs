//! A PL/pgSQL function that has been read, with the plans of its texts.
//!
//! A text is planned when it is first reached, and again when the catalog, the session's names or the columns of a record
//! have changed.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use binder::{Bound, BoundValue};
use catalog::RoutineDescriptor;
use catalog_store::Snapshot;
use executable::Plan;
use functions::EvalContext;
use parking_lot::Mutex;
use plan::{Expr, Query};
use plpgsql::tree::{Function, Sql};
use resolver::BindContext;
use sql_error::SqlResult;
use types::{SqlType, type_names::format_type};

use crate::{
    Host,
    arrays::Append,
    frame::{Columns, Frame},
    run::only_computes,
};

/// A function ready to run.
pub(crate) struct Program {
    /// As error messages name it: with the types of its arguments.
    pub(crate) shown: String,
    /// Those that it may ask OLD and NEW for.
    pub(crate) system_columns: catalog::SystemColumns,
    /// It may name a variable that tells of its trigger, be it by escapes.
    pub(crate) asks_about_trigger: bool,
    /// Invalid for DO.
    pub(crate) routine: types::Oid,
    pub(crate) function: Function,
    /// As far as is known, it can be [ready](crate::run::Ready) to be called at once.
    pub(crate) only_computes: AtomicBool,
    /// It may say WHERE CURRENT OF, so that its cursors need the keys of their rows.
    pub(crate) changes_at_cursors: bool,
    /// Only its statements show how far it has got, so that its INSERTs can be [deferred](Host::defer).
    pub(crate) may_defer: bool,
    texts: Mutex<Vec<Option<Kept>>>,
}

/// A plan with what it depends on.
#[derive(Clone)]
struct Kept {
    snapshot: Arc<Snapshot>,
    fingerprint: u64,
    /// `Frame::signature`
    signature: u64,
    planned: Planned,
}

#[derive(Clone)]
enum Planned {
    Value(Arc<Value>),
    Statement(Arc<Plan>),
}

/// An expression, planned.
pub(crate) struct Value {
    pub(crate) query: Query,
    /// The expression, if there is no more to the query.
    pub(crate) plain: Option<Expr>,
    /// It can be computed without the session.
    pub(crate) is_simple: bool,
    /// What it adds to an array variable, if that is all it does.
    pub(crate) append: Option<Append>,
    pub(crate) sql_type: SqlType,
    /// Its fields, if it is a row.
    pub(crate) columns: Option<Columns>,
}

/// What statements inside of a routine are planned and run with.
pub struct Inner {
    pub snapshot: Arc<Snapshot>,
    pub eval: EvalContext,
    fingerprint: u64,
    /// Of the settings.
    pub generation: u64,
    options: std::sync::OnceLock<crate::options::Options>,
}

impl Inner {
    /// Plans are shared between those of one catalog and fingerprint.
    pub fn new(snapshot: Arc<Snapshot>, eval: EvalContext, fingerprint: u64, generation: u64) -> Self {
        Self { snapshot, eval, fingerprint, generation, options: std::sync::OnceLock::new() }
    }

    pub(crate) fn options(&self) -> &crate::options::Options {
        self.options.get_or_init(|| crate::options::Options::of(&self.eval))
    }

    /// The plan of a bound statement.
    pub fn plan(&self, bound: Bound, text: &str) -> SqlResult<Plan> {
        Plan::new(bound, text, Arc::clone(&self.snapshot), (&self.eval, self.fingerprint))
    }

    /// Whether catalog and settings are still these.
    pub fn is_of(&self, snapshot: &Arc<Snapshot>, generation: u64) -> bool {
        Arc::ptr_eq(&self.snapshot, snapshot) && self.generation == generation
    }

    /// Whether plans that were made with one are good with the other.
    pub fn plans_as(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.snapshot, &other.snapshot) && self.fingerprint == other.fingerprint
    }
}

/// Whether a body may raise a notice or call a function whose effect no rollback undoes. It errs towards yes.
fn shows_progress(body: &str) -> bool {
    let body = body.to_ascii_lowercase();
    let mut words = body.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
    let is_level = |word| matches!(word, "debug" | "log" | "info" | "notice" | "warning");
    let mut is_raising = false;
    words.any(|word| {
        let is_notice = is_raising && is_level(word);
        is_raising = word == "raise" || (is_raising && word.is_empty());
        is_notice || functions::has_outside_effects(word)
    })
}

impl Program {
    pub(crate) fn new(routine: types::Oid, shown: String, body: &str) -> SqlResult<Self> {
        let function = plpgsql::parse(body)?;
        let texts = Mutex::new(vec![None; function.texts]);
        let only_computes = AtomicBool::new(only_computes(&function));
        let words = || body.split_whitespace();
        let mut pairs = words().zip(words().skip(1));
        let changes_at_cursors = pairs.any(|(a, b)| a.eq_ignore_ascii_case("current") && b.eq_ignore_ascii_case("of"));
        Ok(Self {
            shown,
            routine,
            function,
            only_computes,
            changes_at_cursors,
            system_columns: catalog::SystemColumns::named_in(body),
            asks_about_trigger: (body.as_bytes().windows(3))
                .any(|letters| letters.eq_ignore_ascii_case(b"tg_") || letters.eq_ignore_ascii_case(b"u&\"")),
            may_defer: !shows_progress(body),
            texts,
        })
    }

    /// Whether it is worth trying.
    pub(crate) fn may_compute(&self) -> bool {
        self.only_computes.load(Ordering::Relaxed)
    }

    fn kept(&self, sql: &Sql, inner: &Inner, signature: u64) -> Option<Planned> {
        let texts = self.texts.lock();
        let kept = texts.get(sql.id)?.as_ref()?;
        let good = Arc::ptr_eq(&kept.snapshot, &inner.snapshot)
            && (kept.fingerprint, kept.signature) == (inner.fingerprint, signature);
        good.then(|| kept.planned.clone())
    }

    /// The plan of an expression.
    pub(crate) fn value(
        &self,
        sql: &Sql,
        target: Option<SqlType>,
        frame: &Frame,
        inner: &Inner,
    ) -> SqlResult<Arc<Value>> {
        let signature = frame.signature();
        if let Some(Planned::Value(value)) = self.kept(sql, inner, signature) {
            return Ok(value);
        }
        let text = format!("SELECT {}", sql.text);
        let value = plan_value(&text, inner, target, frame).map_err(|error| error.of_inner_query(&text))?;
        let value = Arc::new(value);
        self.keep(sql, inner, signature, Planned::Value(Arc::clone(&value)));
        Ok(value)
    }

    /// The plan of an expression that can be computed without the session.
    pub(crate) fn simple(&self, sql: &Sql, inner: &Inner, signature: u64) -> Option<Arc<Value>> {
        match self.kept(sql, inner, signature)? {
            Planned::Value(value) if value.is_simple => Some(value),
            Planned::Value(_) | Planned::Statement(_) => None,
        }
    }

    fn keep(&self, sql: &Sql, inner: &Inner, signature: u64, planned: Planned) {
        let (snapshot, fingerprint) = (Arc::clone(&inner.snapshot), inner.fingerprint);
        if let Some(place) = self.texts.lock().get_mut(sql.id) {
            *place = Some(Kept { snapshot, fingerprint, signature, planned });
        }
    }
}

impl dyn Host + '_ {
    /// The plan of an expression.
    pub(crate) async fn value_of(
        &mut self,
        program: &Program,
        sql: &Sql,
        target: Option<SqlType>,
        frame: &Frame,
    ) -> SqlResult<(Arc<Value>, Arc<Inner>)> {
        let inner = self.inner().await?;
        Ok((program.value(sql, target, frame, &inner)?, inner))
    }

    /// The plan of a statement, whose relations are locked.
    pub(crate) async fn statement_of(
        &mut self,
        program: &Program,
        sql: &Sql,
        frame: &Frame,
    ) -> SqlResult<(Arc<Plan>, Arc<Inner>)> {
        let planned = self.unlocked_statement_of(program, sql, frame).await?;
        match !planned.0.locks.is_empty() && self.lock_relations(&planned.0).await? {
            true => Box::pin(self.unlocked_statement_of(program, sql, frame)).await,
            false => Ok(planned),
        }
    }

    async fn unlocked_statement_of(
        &mut self,
        program: &Program,
        sql: &Sql,
        frame: &Frame,
    ) -> SqlResult<(Arc<Plan>, Arc<Inner>)> {
        let inner = self.inner().await?;
        let signature = frame.signature();
        if let Some(Planned::Statement(plan)) = program.kept(sql, &inner, signature) {
            return Ok((plan, inner));
        }
        let planned = plan_statement(&sql.text, &inner, frame).map_err(|error| error.of_inner_query(&sql.text))?;
        let plan = Arc::new(planned);
        if !plan.reads_clock {
            program.keep(sql, &inner, signature, Planned::Statement(Arc::clone(&plan)));
        }
        Ok((plan, inner))
    }
}

fn plan_value(text: &str, inner: &Inner, target: Option<SqlType>, frame: &Frame) -> SqlResult<Value> {
    let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
    let parsed = single(text)?;
    let BoundValue { query, plain, sql_type, fields } = binder::bind_value(&parsed, &context, frame, target)?;
    let is_simple = plain.as_ref().is_some_and(|expr| !plan::walk::needs_session(expr));
    let append = plain.as_ref().and_then(Append::of);
    Ok(Value { query, plain, is_simple, append, sql_type, columns: fields.map(Into::into) })
}

fn plan_statement(text: &str, inner: &Inner, frame: &Frame) -> SqlResult<Plan> {
    let context = BindContext { catalog: &inner.snapshot.catalog, eval: &inner.eval };
    let bound = binder::bind_inside(&single(text)?, &context, &[], Some(frame))?;
    inner.plan(bound, text)
}

/// The only statement of a text.
fn single(text: &str) -> SqlResult<parser::Parsed> {
    let mut statements = parser::parse(text)?;
    let empty = || sql_error::SqlError::new(sql_error::SqlState::SyntaxError, "syntax error at end of input");
    let first = statements.pop().ok_or_else(empty)?;
    match statements.is_empty() {
        true => Ok(first),
        false => Err(sql_error::SqlError::new(sql_error::SqlState::SyntaxError, "syntax error at or near \";\"")),
    }
}

/// As error messages name a routine: with the types of its inputs.
pub(crate) fn signature(routine: &RoutineDescriptor) -> String {
    let types: Vec<String> = routine.inputs().map(|input| format_type(input.of)).collect();
    format!("{}({})", routine.name, types.join(","))
}
