//! Referential actions: CASCADE, SET NULL and SET DEFAULT. Each is a change of the child table, whose source is a parent's children.
//!
//! Neighbouring parents of one foreign key go in one wave, unless code of the child table could tell.

use std::{collections::HashMap, ops::Range, sync::Arc};

use access::rows::{ForeignKey, Readable};
use catalog::ReferentialAction;
use catalog_store::Snapshot;
use functions::{RunAs, cast::cast};
use sql_error::{ErrorFields, SqlError, SqlResult};
use types::{CastContext, Datum, Oid, text::check_domain};

use super::{
    Kind,
    child_rows::{ChildRows, Parent},
    fire::{Window, finish_inserts},
    rules::{self, LeftToAction},
};
use crate::{
    At, ChangePlan, Host,
    pipeline::{Pipeline, Progress, Row},
    statement::Freeze,
};

/// Plans that a session keeps. A statement reaches few foreign keys.
const PLANS_MAX: usize = 256;

/// A session's plans of referential actions.
#[derive(Default)]
pub struct ActionPlans {
    /// What they were bound against.
    snapshot: Option<Arc<Snapshot>>,
    /// By the session's fingerprint, the constraint, and whether the parent is deleted.
    plans: HashMap<(u64, Oid, bool), Arc<ChangePlan>>,
}

impl ActionPlans {
    fn get(host: &mut dyn Host, key: &Arc<ForeignKey>, is_delete: bool, at: At<'_>) -> SqlResult<Arc<ChangePlan>> {
        let (kept, fingerprint) = host.action_plans(at.snapshot);
        if !kept.snapshot.as_ref().is_some_and(|known| Arc::ptr_eq(known, at.snapshot)) || kept.plans.len() >= PLANS_MAX
        {
            *kept = Self { snapshot: Some(Arc::clone(at.snapshot)), plans: HashMap::new() };
        }
        let id = (fingerprint, key.defined_as(), is_delete);
        if let Some(known) = kept.plans.get(&id) {
            return Ok(Arc::clone(known));
        }
        let owner = RunAs::ReferentialAction(key.defining_table(at.catalog()).owner).enter(at.catalog(), at.eval)?;
        let plan = Arc::new(ChangePlan::of_action(key, is_delete, at.catalog(), &owner.eval)?);
        kept.plans.insert(id, Arc::clone(&plan));
        Ok(plan)
    }
}

impl Window<'_> {
    /// Carries out the action of the first of some events, and of those that join its wave. Answers the position of the next one.
    #[boxed::future]
    pub(super) async fn act(&mut self, ahead: Range<usize>) -> SqlResult<usize> {
        let (events, first, at) = (self.events, ahead.start, self.at);
        let Kind::Parent { key, is_delete, action } = &*events[first].kind else {
            unreachable!("only a parent has children")
        };
        // Those of the child table fire even if no row of it changes.
        let has_statement_triggers =
            key.defining_table(at.catalog()).triggers.iter().any(|trigger| !trigger.for_each_row);
        let has_rules = rules::of(key, *is_delete, at).next().is_some();
        if !has_statement_triggers && !has_rules && self.known_children(first).is_some_and(<[_]>::is_empty) {
            return Ok(first + 1);
        }
        finish_inserts(self.host).await?;
        let plan = match action.get() {
            Some(known) => known,
            None => ActionPlans::get(self.host, key, *is_delete, at).map(|plan| action.get_or_init(|| plan))?,
        };
        let left = match has_rules {
            true => rules::apply(self.host, (key, *is_delete), &events[first], (at, self.scope)).await?,
            false => None,
        };
        let is_unobserved =
            !plan.traits.is_row_by_row && !plan.traits.writes_first && !plan.traits.effects.reads_snapshot;
        let mut end = first + 1;
        // A parent with many children stays alone, so that memory holds no more than those.
        if is_unobserved && !has_rules && self.known_children(first).is_some() {
            while end < ahead.end && events[end].joins(&events[first]) && self.known_children(end).is_some() {
                end += 1;
            }
        }
        let current =
            self.children.as_ref().map(|known| known.unaffected_by(plan, *is_delete, &self.host.change_state().log));
        self.change_children(key, (plan, *is_delete), first..end, left.as_ref()).await?;
        self.children
            .iter_mut()
            .zip(current)
            .for_each(|(known, current)| known.confirm(&current, &self.host.change_state().log));
        Ok(end)
    }

    /// After SET DEFAULT: the default may be the key that has gone. The partitions of one table are checked behind the last of them.
    pub(super) async fn check_defaults(&mut self, at: usize, all: Range<usize>) -> SqlResult<()> {
        let events = self.events;
        let follows = |at: usize| matches!(&*events[at].kind, Kind::Parent { key, .. } if key.follows_sibling);
        if at + 1 < all.end && follows(at + 1) {
            return Ok(());
        }
        let first = (all.start..=at).rfind(|at| !follows(*at)).unwrap_or(all.start);
        for (at, event) in (first..).zip(&events[first..=at]) {
            if let Kind::Parent { key, .. } = &*event.kind {
                self.check_parent(key, at, false).await?;
            }
        }
        Ok(())
    }

    async fn change_children(
        &mut self,
        key: &ForeignKey,
        (plan, is_delete): (&ChangePlan, bool),
        wave: Range<usize>,
        left: Option<&LeftToAction>,
    ) -> SqlResult<()> {
        let (user, catalog) = (self.at.eval, self.at.catalog());
        let owner = plan.table().owner;
        let is_role_seen = plan.runs_code()
            || left.is_some()
            || (depends_on_role(plan, key, is_delete) && owner != self.host.current_role(Some(catalog)));
        let owner = is_role_seen.then(|| RunAs::ReferentialAction(owner).enter(catalog, user)).transpose()?;
        let params = left.map_or(&[][..], |left| &left.params);
        let at = At { eval: owner.as_ref().map_or(user, |owner| &owner.eval), params, ..self.at };
        // PostgreSQL runs referential actions as triggers, and `pg_trigger_depth()` is how users tell them apart.
        let _running = self.host.enter_trigger();
        let (mut freeze, mut progress) = (Freeze::begin(self.host, plan.traits.visibility), Progress::default());
        self.scope.watch = plan.watch(self.host);
        let mut pipeline = Pipeline::new(self.host, plan, at, self.scope, &mut progress);
        let mut changed = pipeline.begin().await;
        if changed.is_ok() {
            freeze.allow_flushes(pipeline.host);
            let (known, log) = (self.children.as_ref(), &pipeline.host.change_state().log);
            let parents = wave.filter_map(|number| {
                Parent::of(key, &self.events[number], known.and_then(|known| known.of(number, log)), user)
            });
            let parents: Vec<Parent> = parents.collect();
            changed = drain(&mut pipeline, (key, is_delete), &parents, left).await;
        }
        let changed = pipeline.end(changed).await;
        freeze.end(self.host, changed.is_ok());
        self.scope.watch.take().into_iter().for_each(|watch| self.host.change_state().log.end(watch));
        drop(owner);
        changed.map_err(|error| without_hidden_values(error, key, user))
    }
}

/// Whether an action computes anything that may be different for the owner of its table.
fn depends_on_role(plan: &ChangePlan, key: &ForeignKey, is_delete: bool) -> bool {
    let has_domain = key.columns.iter().any(|column| key.child.columns[*column].sql_type.domain != Oid::INVALID);
    has_domain
        || key.action(is_delete) == ReferentialAction::SetDefault
        || plan.target.members.is_some()
        || plan.target.named.depends_on_role
}

/// An error that was made for the table's owner may show a row that the statement's user cannot select.
fn without_hidden_values(error: SqlError, key: &ForeignKey, user: &functions::EvalContext) -> SqlError {
    if !error.code().starts_with("23") || matches!(Readable::of(&key.child, user), Readable::Rows) {
        return error;
    }
    let fields = ErrorFields { detail: None, ..error.fields().clone() };
    error.with_fields(fields)
}

/// Hands the children of some parents to the pipeline.
async fn drain(
    pipeline: &mut Pipeline<'_>,
    (key, is_delete): (&ForeignKey, bool),
    parents: &[Parent],
    left: Option<&LeftToAction>,
) -> SqlResult<()> {
    let (target, at) = (&pipeline.plan.target, pipeline.at);
    let holder = target
        .members
        .as_ref()
        .and_then(|members| members.tables.iter().position(|member| member.table.oid == key.child.oid));
    let mut children = ChildRows::new(key, parents, &target.bind(holder, at.catalog(), at.eval)?.decoder);
    while let Some(found) = children.next(&mut pipeline.storage()).await? {
        for (parent, rows) in found.into_iter().filter(|(_, rows)| !rows.is_empty()) {
            let values = new_values(key, is_delete, &parents[parent], at)?;
            for row in rows {
                if let Some(left) = left
                    && !pipeline.evaluator().holds(&left.condition, &target.named_row(holder, &row.values)).await?
                {
                    continue;
                }
                pipeline.push(Row { extra: values.clone(), ..Row::stored(holder, row) }).await?;
            }
        }
        pipeline.flush().await?;
    }
    Ok(())
}

/// What CASCADE or SET NULL assigns to the columns of a parent's children.
pub(super) fn new_values(key: &ForeignKey, is_delete: bool, parent: &Parent, at: At<'_>) -> SqlResult<Vec<Datum>> {
    let action = key.action(is_delete);
    if action == ReferentialAction::SetDefault || (is_delete && action == ReferentialAction::Cascade) {
        return Ok(Vec::new());
    }
    let assign = |(place, column): (usize, &usize)| {
        let (from, to) = (key.parent.columns[key.referenced[place]].sql_type, key.child.columns[*column].sql_type);
        let value = match action {
            ReferentialAction::Cascade => cast(&parent.new_key[place], from, to, CastContext::Assignment, at.eval)?,
            _ => Datum::Null,
        };
        check_domain(to, &value, &at.eval.format).map(|()| value)
    };
    key.changed_columns(is_delete).iter().enumerate().map(assign).collect()
}
