//! The binder: syntax trees to plans.
//!
//! Resolves names against a catalog snapshot, decides the type of every expression as PostgreSQL does, and spells out
//! what SQL leaves implicit (star expansion, grouping, defaults, NULL order). Every statement gets a binder of its own;
//! a [`scope::Scope`] holds the names that an expression can see.

mod aggregate;
mod budget;
mod catalog_functions;
mod causes;
mod changes;
mod clause;
mod coerce;
mod collate;
mod composite_source;
mod copy;
mod crosstab;
mod ctid;
mod cursors;
mod ddl;
mod definitions;
mod dml;
mod expr;
mod extensions;
mod from;
mod function_rows;
mod in_place;
mod index_shapes;
mod inherited_rows;
mod joins;
mod json_records;
mod large_objects;
mod late;
mod listed;
mod nested_locks;
mod partition_key;
mod partitions;
mod policies;
mod query;
mod respell;
mod routines;
mod row_locks;
mod rows_from;
mod rules;
mod scope;
mod search;
mod select;
mod sets;
mod standalone;
mod statement;
pub mod stepwise;
mod stored;
mod ungrouped;
mod untyped;
mod user_types;
mod uses;
mod window;
mod window_order;
mod with;

use std::{cell::Cell, rc::Rc};

use catalog::SystemColumns;
pub use collate::key_collation;
pub use ddl::bind_domain_check;
pub use definitions::{Definition, References};
pub use dml::implied_indexes;
use parser::Parsed;
pub use partition_key::{check_partition_hash, check_partition_key, generated_key};
pub use partitions::{guard_of, guards_of, members_of};
use plan::{
    Access, Field, Statement,
    limits::{DEPTH_MAX, QUERY_DEPTH_MAX, too_deep},
};
pub use policies::{bind_policy, policy_condition};
use resolver::{BindContext, Resolver};
pub use routines::{
    BoundValue, NameConflict, Variable, Variables, bind_sql_body, bind_trigger_condition, bind_value, check_sql_body,
    trigger_condition_params,
};
use sql_error::{SqlError, SqlResult, SqlState};
pub use standalone::{
    RowUse, bind_constant_expression, bind_conversion, bind_row_expression, bind_users_expression,
    check_row_expression, names_row, rename_in_expression, rename_table_in_expression, row_expression_calls,
};
pub use statement::fields as output_fields;
pub use stored::{bind_view_query, check_updatable_view, columns_shown};
use types::{Oid, SqlType};
pub use user_types::bind_default;

/// A bound statement.
#[derive(Clone, Debug)]
pub struct Bound {
    /// The plan.
    pub statement: Statement,
    /// Types of `$1`, `$2` …, declared or inferred.
    pub parameters: Vec<SqlType>,
    /// Columns of its rows; `None` for a statement without rows.
    pub fields: Option<Vec<Field>>,
    /// A literal such as `'now'` stands for the time at which it was bound.
    pub reads_clock: bool,
    /// What it takes to be allowed to run it.
    pub accesses: Vec<Access>,
    /// It calls functions whose effect belongs to the transaction: its rows are made before that commits.
    pub of_transaction: bool,
    /// Why it fails whenever it runs.
    pub fails: Option<SqlError>,
}

/// Binds a statement. `declared` gives types of leading parameters; 0 is to be inferred.
///
/// # Errors
/// What PostgreSQL's parse analysis answers: 42P01, 42703, 42883, 42804, 22P02 and so on, with positions.
pub fn bind(parsed: &Parsed, context: &BindContext<'_>, declared: &[Oid]) -> SqlResult<Bound> {
    bind_inside(parsed, context, declared, None)
}

/// Binds a statement of a routine, whose variables are parameters.
///
/// # Errors
/// As [`bind`].
pub fn bind_inside(
    parsed: &Parsed,
    context: &BindContext<'_>,
    declared: &[Oid],
    variables: Option<&dyn Variables>,
) -> SqlResult<Bound> {
    match bind_statement(parsed, context, declared, variables, false) {
        Err(error) if nested_locks::is_correlated(&error) => bind_statement(parsed, context, declared, variables, true),
        bound => bound,
    }
}

fn bind_statement(
    parsed: &Parsed,
    context: &BindContext<'_>,
    declared: &[Oid],
    variables: Option<&dyn Variables>,
    locks_for_each_row: bool,
) -> SqlResult<Bound> {
    parsed.with_stack(|| {
        let mut binder = Binder::new(context, parsed.source());
        binder.locks_for_each_row = locks_for_each_row;
        if parsed.text().len() < parsed.source().len() {
            // Each statement of a long query string must not search all of it.
            binder.system_columns.set(Some(SystemColumns::named_in(parsed.text())));
        }
        binder.variables = variables;
        binder.takes_parameters = variables.is_none();
        binder.inlines = true;
        // A parameter declared as unknown is one of which nothing is said.
        let is_said = |oid: Oid| !matches!(oid, Oid::INVALID | Oid::UNKNOWN);
        let declared = declared.iter().map(|oid| is_said(*oid).then(|| context.catalog.declared_type(*oid)));
        binder.parameters = declared.collect();
        let statement = binder.command(parsed.command())?;
        let statement = binder.with_changes(statement)?;
        binder.refuse_view_locks(&statement)?;
        let fields = statement::fields(&statement).map(announced);
        let reads_clock = binder.reads_clock.get();
        let accesses = binder.accesses();
        let (of_transaction, fails) = (binder.of_transaction, binder.undetermined_collation());
        let parameters = binder.parameter_types()?;
        Ok(Bound { fields, parameters, statement, reads_clock, accesses, of_transaction, fails })
    })
}

/// Columns as clients are told of them: what a record's modifier means is known here only.
fn announced(mut fields: Vec<Field>) -> Vec<Field> {
    fields.iter_mut().filter(|field| field.sql_type.oid == Oid::RECORD).for_each(|field| field.sql_type.modifier = -1);
    fields
}

/// Binds one statement.
pub struct Binder<'a> {
    /// Looks names up.
    pub resolver: Resolver<'a>,
    /// Types of parameters as far as they are decided.
    parameters: Vec<Option<SqlType>>,
    /// The text is a client's, who can give values for parameters. Nobody can for those of routines and of the catalog.
    takes_parameters: bool,
    /// Variables of the routine that the statement stands in.
    variables: Option<&'a dyn Variables>,
    /// WITH queries that can be seen: one frame for each query around the present place.
    pub ctes: Vec<Vec<with::VisibleCte>>,
    /// Number of the next table reference.
    next_reference: usize,
    /// Names and types of the fields of row types: what a record's modifier numbers.
    shapes: Vec<expr::Shape>,
    /// A literal has been read that stands for the present time.
    reads_clock: Cell<bool>,
    /// A function was called whose effect belongs to the transaction.
    of_transaction: bool,
    depth: Cell<usize>,
    query_depth: Cell<usize>,
    /// Shared with the binders of functions that are inlined.
    budget: Rc<budget::Budget>,
    /// Relations that were bound, for views.
    relations: Vec<Oid>,
    /// What is noted of a query that is going to be a view's.
    noted: Option<stored::Noted>,
    /// What the statement needs privileges for.
    uses: Vec<Rc<uses::Uses>>,
    /// The owner of the view that is bound right now.
    acting: Option<Oid>,
    /// Tables whose policies are bound right now.
    policing: Vec<Oid>,
    /// Data-modifying statements of the statement's WITH.
    changes: Vec<changes::Change>,
    /// For the data-modifying statement that is bound next.
    inherited: changes::Inherited,
    /// Relations whose rules are being applied, with the event.
    rewriting: Vec<(Oid, catalog::TriggerEvent)>,
    /// Rules and policies do not apply: a stored text is being defined or examined.
    unruled: bool,
    /// The view that is changed next stands for itself, not for the table below it.
    view_itself: Option<Oid>,
    /// How the rows of a change are known to the statement of a rule that is being bound.
    rule_rows: Option<rules::RuleRows>,
    /// Constants are not converted at once and nested conditions stay nested, so that an expression can be shown as it
    /// was written.
    pub keeps_conversions: bool,
    /// Simple functions in SQL become the expression that they are: nobody looks for the call.
    inlines: bool,
    /// The functions whose bodies this one stands in for that reason.
    inlining: Vec<Oid>,
    /// How subqueries of expressions are shown, if they are.
    pub printer: Option<Rc<dyn stepwise::Printer>>,
    /// Queries written so far.
    pub shown: usize,
    /// A view in it locks rows.
    views_lock: bool,
    /// A query with a locking clause is being bound, or has been.
    locks_rows: bool,
    /// Nested locking queries stay where they are, since one of them is correlated.
    locks_for_each_row: bool,
    /// What is known of collations.
    collations: collate::Collating,
    /// Columns that tables do not show and that the bound text names, once somebody has looked.
    system_columns: Cell<Option<SystemColumns>>,
}

impl<'a> Binder<'a> {
    /// For a text outside of any routine or view.
    pub fn new(context: &'a BindContext<'a>, source: &'a str) -> Self {
        Self {
            resolver: Resolver::new(context, source),
            parameters: Vec::new(),
            takes_parameters: false,
            variables: None,
            ctes: Vec::new(),
            next_reference: 0,
            shapes: Vec::new(),
            reads_clock: Cell::new(false),
            of_transaction: false,
            depth: Cell::new(0),
            query_depth: Cell::new(0),
            budget: Rc::default(),
            relations: Vec::new(),
            noted: None,
            uses: Vec::new(),
            acting: None,
            policing: Vec::new(),
            changes: Vec::new(),
            inherited: changes::Inherited::default(),
            rewriting: Vec::new(),
            unruled: false,
            view_itself: None,
            rule_rows: None,
            keeps_conversions: false,
            inlines: false,
            inlining: Vec::new(),
            printer: None,
            shown: 0,
            views_lock: false,
            locks_rows: false,
            locks_for_each_row: false,
            collations: collate::Collating::default(),
            system_columns: Cell::new(None),
        }
    }

    /// Types of all parameters; 42P18 for one that nothing decides.
    fn parameter_types(&self) -> SqlResult<Vec<SqlType>> {
        let decided = |(known, number): (&Option<SqlType>, usize)| {
            known.ok_or_else(|| {
                let message = format!("could not determine data type of parameter ${number}");
                SqlError::new(SqlState::IndeterminateDatatype, message)
            })
        };
        self.parameters.iter().zip(1..).map(decided).collect()
    }

    /// Counts one level of nesting while `work` runs.
    fn nested<T>(&mut self, work: impl FnOnce(&mut Self) -> SqlResult<T>) -> SqlResult<T> {
        self.depth.set(self.depth.get() + 1);
        let result = if self.depth.get() > DEPTH_MAX { Err(too_deep()) } else { work(self) };
        self.depth.set(self.depth.get() - 1);
        result
    }

    /// Counts one level of queries while `work` runs, on a stack of sufficient size.
    fn nested_query<T>(&mut self, work: impl FnOnce(&mut Self) -> SqlResult<T>) -> SqlResult<T> {
        self.budget.begin_query(self.resolver.stored.is_some())?;
        self.query_depth.set(self.query_depth.get() + 1);
        let result = if self.query_depth.get() > QUERY_DEPTH_MAX {
            Err(too_deep())
        } else {
            stacker::maybe_grow(QUERY_STACK, QUERY_STACK, || work(self))
        };
        self.query_depth.set(self.query_depth.get() - 1);
        result
    }
}

/// Stack that binding one level of a query may need.
const QUERY_STACK: usize = 512 << 10;
