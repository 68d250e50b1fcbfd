//! From a bound query to tables in the order in which they are read, and to what is done with their rows.

use std::{
    collections::BTreeSet,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU32, Ordering},
    },
};

use access::{partitions, paths::computes_in_place};
use catalog::Volatility;
use plan::{
    Expr, Members, Query, SortKey, TableScan,
    walk::{any, children_mut},
};
use proto::SqlResult;

use super::{
    from::From,
    source::{Source, Wish},
    steps::Step,
};

/// Runs of a plan that go the vectorized way at once after one has met too many rows.
const PAUSE: u32 = 15;

/// A query that may read few rows.
#[derive(Debug)]
pub struct FewRows {
    /// The tables in the order in which they are read.
    pub(super) levels: Vec<Level>,
    /// The tables that hold the rows of the only one.
    pub(super) members: Option<MemberSources>,
    /// Columns of joined rows.
    pub(super) width: usize,
    /// Where the columns of a joined row stand among the parameters of the tables that are read later.
    pub(super) first_parameter: usize,
    /// What is done with joined rows.
    pub(super) steps: Vec<Step>,
    /// How many rows come to these.
    pub(super) needed: Needed,
    /// Runs that go the vectorized way before the next attempt.
    pause: AtomicU32,
}

/// One table of a join.
#[derive(Debug)]
pub(super) struct Level {
    pub(super) source: Source,
    /// Place of its columns in joined rows.
    pub(super) first: usize,
    /// Rows without a match get NULLs.
    pub(super) outer: bool,
}

/// How many rows of a table are needed, in the wanted order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Needed {
    All,
    /// As many as the first LIMIT says.
    Limited,
    /// The first one: it has the greatest or the least value.
    One,
}

/// The way to the rows in each of the tables that hold them, found when it is first asked for.
#[derive(Debug)]
pub(super) struct MemberSources {
    pub(super) members: Arc<Members>,
    pub(super) condition: Option<Expr>,
    columns: Vec<usize>,
    wish: Wish,
    sources: Vec<OnceLock<Option<Source>>>,
}

impl FewRows {
    /// The query as one over few rows, if it may be one.
    pub fn of(query: &Query) -> SqlResult<Option<Self>> {
        if !query.ctes.is_empty() || !query.locks.is_empty() {
            return Ok(None);
        }
        let Some((mut steps, relation)) = Step::all_of(&query.body) else { return Ok(None) };
        let Some(mut from) = From::of(relation) else { return Ok(None) };
        let Some(first_parameter) = parameters_of(&steps, &from) else { return Ok(None) };
        if !from.tables.iter().all(|table| table.scan.table.is_populated()) {
            return Ok(None);
        }
        let wish = if from.tables.len() == 1 { wish(&steps) } else { (Needed::All, Wish::nothing()) };
        if let (Needed::One, Some([key])) = (wish.0, wish.1.order.as_deref()) {
            // NULLs count for nothing.
            let is_value = Expr::IsNull { input: Box::new(key.expr.clone()), negated: true };
            from.tables[0].conditions.push(is_value);
        }
        let columns = columns_read(&steps[0], &from);
        let Some(levels) = levels(&mut from, &columns, first_parameter, &wish.1)? else { return Ok(None) };
        let place = |column: usize| columns.binary_search(&column).unwrap_or_default();
        steps[0].exprs_mut().into_iter().for_each(|expr| binder::remap_columns(expr, &place));
        for mut condition in from.conditions.drain(..).rev() {
            binder::remap_columns(&mut condition, &place);
            steps.insert(0, Step::Filter(condition));
        }
        let table = &from.tables[0];
        let members = table.scan.members.as_ref().map(|members| MemberSources {
            sources: members.tables.iter().map(|_| OnceLock::new()).collect(),
            members: Arc::clone(members),
            condition: all_of(table.conditions.clone()),
            columns: columns.clone(),
            wish: wish.1,
        });
        let (width, needed, pause) = (columns.len(), wish.0, AtomicU32::new(0));
        Ok(Some(Self { levels, members, width, first_parameter, steps, needed, pause }))
    }

    /// Whether an attempt is worth it.
    pub(super) fn is_promising(&self) -> bool {
        let pause = self.pause.load(Ordering::Relaxed);
        if pause > 0 {
            self.pause.store(pause - 1, Ordering::Relaxed);
        }
        pause == 0
    }

    /// There were too many rows.
    pub(super) fn give_up(&self) {
        self.pause.store(PAUSE, Ordering::Relaxed);
    }
}

impl MemberSources {
    /// The way to the rows of one of the tables; `None` if no index helps there.
    pub(super) fn source(&self, at: usize) -> SqlResult<Option<&Source>> {
        if let Some(known) = self.sources[at].get() {
            return Ok(known.as_ref());
        }
        let member = &self.members.tables[at];
        let condition = self.condition.as_ref().map(|condition| partitions::over_member(condition, member));
        let columns: Vec<usize> = self.columns.iter().map(|column| member.places[*column]).collect();
        let over = |key: &SortKey| SortKey { expr: partitions::over_member(&key.expr, member), ..key.clone() };
        let order = self.wish.order.as_ref().map(|order| order.iter().map(over).collect());
        let wish = Wish { order, first: self.wish.first };
        let found = Source::find(&member.scan(), condition.as_ref(), &columns, &wish)?;
        Ok(self.sources[at].get_or_init(|| found.map(|(_, source)| source)).as_ref())
    }
}

/// The number of parameters that the query may have; `None` if it computes something that cannot be computed here, or not twice.
fn parameters_of(steps: &[Step], from: &From<'_>) -> Option<usize> {
    let own = from.tables.iter().flat_map(|table| &table.conditions);
    let mut exprs = steps.iter().flat_map(Step::exprs).chain(own).chain(&from.conditions);
    let mut count = 0;
    let is_foreign = exprs.any(|expr| {
        any(expr, &mut |node| match node {
            Expr::Parameter { index, .. } => {
                count = count.max(index + 1);
                false
            }
            Expr::Routine(call) => !from.tables.iter().any(|table| computes_in_place(call, table.scan)),
            Expr::Subquery { .. } | Expr::Outer { .. } | Expr::Default => true,
            Expr::Call { function, .. } => function.volatility == Volatility::Volatile,
            _ => false,
        })
    });
    (!is_foreign).then_some(count)
}

/// Which rows of a single table are needed first.
fn wish(steps: &[Step]) -> (Needed, Wish) {
    let over_row = |exprs: &[Expr], key: &SortKey| match &key.expr {
        Expr::Column { index, .. } => Some(SortKey { expr: exprs.get(*index)?.clone(), ..key.clone() }),
        _ => None,
    };
    match steps {
        [Step::Project(exprs), Step::Sort(keys), Step::Limit(Some(_), _), ..] => {
            let order = keys.iter().map(|key| over_row(exprs, key)).collect();
            (Needed::Limited, Wish { order, first: true })
        }
        [Step::Project(_), Step::Limit(Some(_), _), ..] => {
            (Needed::Limited, Wish { order: Some(Vec::new()), first: true })
        }
        // The greatest value is the first one from the end.
        [Step::Group(groups, calls), ..] if groups.is_empty() => match &calls[..] {
            [call] if call.filter.is_none() && matches!(call.function.name, "min" | "max") && call.args.len() == 1 => {
                let descending = call.function.name == "max";
                let key = SortKey { expr: call.args[0].clone(), descending, nulls_first: descending };
                (Needed::One, Wish { order: Some(vec![key]), first: true })
            }
            _ => (Needed::All, Wish::nothing()),
        },
        _ => (Needed::All, Wish::nothing()),
    }
}

/// Columns that the first step, or a condition on joined rows, reads.
fn columns_read(first: &Step, from: &From<'_>) -> Vec<usize> {
    let own = from.tables.iter().flat_map(|table| &table.conditions);
    let exprs = first.exprs().into_iter().chain(own).chain(&from.conditions);
    exprs.flat_map(binder::columns_of).collect::<BTreeSet<_>>().into_iter().collect()
}

/// Tables in the order in which they are read: each by what is known of the ones before. Takes the conditions that this answers.
fn levels(
    from: &mut From<'_>,
    columns: &[usize],
    first_parameter: usize,
    wish: &Wish,
) -> SqlResult<Option<Vec<Level>>> {
    let mut known: BTreeSet<usize> = BTreeSet::new();
    let mut levels = Vec::with_capacity(from.tables.len());
    while levels.len() < from.tables.len() {
        let mut best: Option<(usize, usize, Vec<usize>, Source)> = None;
        for at in (0..from.tables.len()).filter(|at| !known.contains(at)) {
            let Some((conditions, used)) = conditions_at(from, at, &known) else { continue };
            let table = &from.tables[at];
            let bind = |expr| bound(expr, table.first, table.scan, columns, first_parameter);
            let condition = all_of(conditions.into_iter().map(bind).collect());
            let read = own_columns(table.first, table.scan, columns);
            let Some((score, source)) = Source::find(table.scan, condition.as_ref(), &read, wish)? else { continue };
            if best.as_ref().is_none_or(|(known, ..)| score > *known) {
                best = Some((score, at, used, source));
            }
        }
        let Some((_, at, used, source)) = best else { return Ok(None) };
        for condition in used.into_iter().rev() {
            from.conditions.remove(condition);
        }
        let first = columns.partition_point(|column| *column < from.tables[at].first);
        levels.push(Level { source, first, outer: from.tables[at].outer });
        known.insert(at);
    }
    Ok(Some(levels))
}

/// What a table's rows must satisfy once the known tables are read, and which of the conditions on joined rows are among that;
/// `None` if the table cannot be the next one.
fn conditions_at(from: &From<'_>, at: usize, known: &BTreeSet<usize>) -> Option<(Vec<Expr>, Vec<usize>)> {
    let table = &from.tables[at];
    let tables = |condition: &Expr| binder::columns_of(condition).into_iter().map(move |column| from.table_of(column));
    let is_ready = |condition: &Expr| tables(condition).all(|other| other == at || known.contains(&other));
    let mut conditions = table.conditions.clone();
    if table.outer {
        // Conditions on joined rows see the NULLs, and all tables that it is joined to come before it.
        let before = (0..at).all(|other| known.contains(&other));
        return (before && conditions.iter().all(is_ready)).then_some((conditions, Vec::new()));
    }
    let is_own = |condition: &Expr| {
        is_ready(condition)
            && tables(condition).any(|other| other == at)
            && !tables(condition).any(|other| from.tables[other].outer)
    };
    let used: Vec<usize> = (0..from.conditions.len()).filter(|at| is_own(&from.conditions[*at])).collect();
    conditions.extend(used.iter().map(|at| from.conditions[*at].clone()));
    Some((conditions, used))
}

/// Columns of a table that are read, by their positions in it.
fn own_columns(first: usize, scan: &TableScan, columns: &[usize]) -> Vec<usize> {
    let own = first..first + scan.fields.len();
    columns.iter().filter(|column| own.contains(column)).map(|column| column - first).collect()
}

/// A condition on joined rows as one on a table's row; columns of the other tables are parameters.
fn bound(mut expr: Expr, first: usize, scan: &TableScan, columns: &[usize], first_parameter: usize) -> Expr {
    fn walk(expr: &mut Expr, change: &dyn Fn(&mut Expr)) {
        children_mut(expr).into_iter().for_each(|child| walk(child, change));
        change(expr);
    }
    let end = first + scan.fields.len();
    walk(&mut expr, &|node| {
        if let Expr::Column { index, sql_type } = node {
            *node = if (first..end).contains(index) {
                Expr::Column { index: *index - first, sql_type: *sql_type }
            } else {
                let place = columns.binary_search(index).unwrap_or_default();
                Expr::Parameter { index: first_parameter + place, sql_type: *sql_type }
            };
        }
    });
    expr
}

fn all_of(mut conditions: Vec<Expr>) -> Option<Expr> {
    match conditions.len() {
        0 => None,
        1 => conditions.pop(),
        _ => Some(Expr::And(conditions)),
    }
}
