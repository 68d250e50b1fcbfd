//! EXPLAIN.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use access::eval;
use dml::{locking::TargetPlan, queries::query_of, with_placeholders};
use executable::{Plan, Work, work_of};
use functions::EvalContext;
use plan::{Ddl, Explain, ExplainFormat, Insert, InsertSource, Query, Statement};
use query::{Explained, Figure, Note, Showing, index_note, interpreter::Sources, path_note, point_note};
use sql_error::{SqlError, SqlResult};
use telemetry::round_trips;
use types::Datum;

use crate::session::{
    Session,
    execute::{audit::AuditedStatement, rewritten::part_of},
};

impl Session {
    pub(crate) async fn explain(
        &mut self,
        plan: &Arc<Plan>,
        explain: &Explain,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Vec<String>> {
        let Explain { analyze, verbose, costs, timing, .. } = *explain;
        let showing = Showing { analyze, verbose, costs, without_times: !timing };
        let (begun, trips_before) = (Instant::now(), round_trips::count());
        let mut explained = match &explain.statement {
            Statement::Execute { name, texts, .. } => {
                let (plan, params) = self.named_plan(name, texts, eval).await?;
                plan.check_allowed()?;
                let audited = analyze.then(|| AuditedStatement::begin(&self.state, &plan, true)).flatten();
                let explained = self.explained(&plan, &plan.statement, showing, eval, &params).await;
                AuditedStatement::end(audited, &explained);
                explained?
            }
            Statement::DeclareCursor(declare) => {
                let query = Statement::Query(Box::new(declare.query.clone()));
                self.explained(plan, &query, showing, eval, params).await?
            }
            statement => self.explained(plan, statement, showing, eval, params).await?,
        };
        if !explain.summary {
            explained.figures.clear();
        } else if analyze {
            let trips = ("Round Trips", Figure::Count(round_trips::count() - trips_before));
            let counts = explained.figures.iter().take_while(|(_, figure)| matches!(figure, Figure::Count(_))).count();
            explained.figures.insert(counts, trips);
        } else {
            explained.figures.push(("Planning Time", Figure::Time(begun.elapsed())));
        }
        let spell = |line: String| match &eval.format.names {
            Some(names) => names.spell(&line).into_owned(),
            None => line,
        };
        let text = match explain.format {
            ExplainFormat::Text => return Ok(explained.lines(showing).into_iter().map(spell).collect()),
            ExplainFormat::Json => serde_json::to_string_pretty(&explained.json(showing))
                .map_err(|error| SqlError::internal(error.to_string()))?,
            ExplainFormat::Xml => query::xml(&explained.json(showing)),
            ExplainFormat::Yaml => query::yaml(&explained.json(showing)),
        };
        Ok(vec![spell(text)])
    }

    /// The plan of a statement. ANALYZE runs it and drops what it answers.
    async fn explained(
        &mut self,
        plan: &Plan,
        statement: &Statement,
        showing: Showing,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Explained> {
        let planning = Instant::now();
        let work = work_of(statement, &plan.snapshot.catalog, eval)?;
        if let (Statement::Query(query), Work::Statement | Work::Interpreted(_)) = (statement, &work) {
            return self
                .explained_select((query, &work), showing.analyze.then(|| planning.elapsed()), eval, params)
                .await;
        }
        let note = self.note_for(plan, (statement, &work), eval, params).await?;
        let mut explained = Explained { note, figures: Vec::new() };
        if showing.analyze {
            let inner = Plan { fields: None, work, ..part_of(plan, statement, eval)? };
            let before = Instant::now();
            Box::pin(self.run_work_of(Arc::new(inner), params.to_vec())).await?;
            explained.figures.push(("Execution Time", Figure::Time(before.elapsed())));
        }
        Ok(explained)
    }

    async fn note_for(
        &mut self,
        plan: &Plan,
        (statement, work): (&Statement, &Work),
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Note> {
        let context = eval::Context { session: eval, params };
        Ok(match (statement, work) {
            (_, Work::Keyed(keyed)) => point_note(&keyed.table, &keyed.point).detail("Path: keyed"),
            (_, Work::Computed(_)) => Note::titled("Result"),
            (Statement::Query(query), Work::Statement | Work::Interpreted(_)) => {
                self.explained_select((query, work), None, eval, params).await?.note
            }
            (_, Work::Locked(locked)) => Note::titled("LockRows").with_child(target_note(&locked.target, &context)?),
            (Statement::Insert(insert), _) => self.insert_note(insert, params).await?,
            _ if let Some(title) = title_of(statement) => {
                let scan = if let Work::Change(change) = work { change.scan() } else { None };
                Note::titled(title).with_child(match (scan, query_of(statement)) {
                    (Some((target, _)), _) => target_note(target, &context)?,
                    (None, Some(query)) => self.note_of(&query, params).await?,
                    (None, None) => return Err(SqlError::internal("a change without a source")),
                })
            }
            (Statement::WithChanges(with), _) => {
                let with = with_placeholders(with)?;
                let changes = with.changes.iter().map(|(_, change)| change);
                let note = self.part_note(plan, &with.main, eval, params).await?;
                self.notes_below(note, plan, changes, eval, params).await?
            }
            (Statement::Rewritten(rewritten), _) => {
                self.notes_below(Note::titled("Rules"), plan, rewritten.parts.iter(), eval, params).await?
            }
            (Statement::Ddl(ddl), _) if let Some(query) = filling(ddl) => self.note_of(query, params).await?,
            _ => return Err(SqlError::unsupported("EXPLAIN of this statement")),
        })
    }

    /// The plan of a part of a statement.
    #[boxed::future]
    async fn part_note(
        &mut self,
        plan: &Plan,
        part: &Statement,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Note> {
        let work = work_of(part, &plan.snapshot.catalog, eval)?;
        self.note_for(plan, (part, &work), eval, params).await
    }

    async fn notes_below(
        &mut self,
        mut note: Note,
        plan: &Plan,
        parts: impl Iterator<Item = &Statement>,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Note> {
        for part in parts {
            note = note.with_child(self.part_note(plan, part, eval, params).await?);
        }
        Ok(note)
    }

    /// The plan of a SELECT: its row plan unless that gives up, which only running it can show for sure. `analyze` runs it, and is
    /// the time that its planning took.
    async fn explained_select(
        &mut self,
        (query, work): (&Query, &Work),
        analyze: Option<Duration>,
        eval: &EvalContext,
        params: &[Datum],
    ) -> SqlResult<Explained> {
        if let Work::Interpreted(row_plan) = work
            && let Some(note) = row_plan.note(&eval::Context { session: eval, params })
        {
            let Some(planning) = analyze else { return Ok(Explained { note, figures: Vec::new() }) };
            let context = self.run_context().await?;
            let sources = Sources { virtuals: Some(&*context.virtuals), frozen: context.frozen.as_deref() };
            let values = eval::Context { session: eval, params };
            if let Some(explained) =
                Box::pin(row_plan.analyze(&mut self.state.transaction().kv, sources, &values, planning)).await?
            {
                return Ok(explained);
            }
        }
        if analyze.is_some() {
            return self.analyzed(query, params).await;
        }
        let context = query::RunContext { interprets: false, ..self.run_context().await? };
        query::explain(query, params, &mut self.state.transaction().kv, &context).await
    }

    /// The plan of a query inside a statement.
    async fn note_of(&mut self, query: &Query, params: &[Datum]) -> SqlResult<Note> {
        let context = self.run_context().await?;
        Ok(query::explain(query, params, &mut self.state.transaction().kv, &context).await?.note)
    }

    async fn insert_note(&mut self, insert: &Insert, params: &[Datum]) -> SqlResult<Note> {
        let note = Note::titled(format!("Insert on {}", insert.table.name));
        Ok(match &insert.source {
            InsertSource::Query(query) if insert.ctes.is_empty() => note.with_child(self.note_of(query, params).await?),
            _ => note,
        })
    }
}

/// A line of the output as a value of the type that its format has.
pub(crate) fn output(line: String, format: ExplainFormat) -> Datum {
    match format {
        ExplainFormat::Json => Datum::Json(line.into()),
        ExplainFormat::Xml => Datum::Extended(types::Extended::Xml(types::extended::Xml(line.into()))),
        ExplainFormat::Text | ExplainFormat::Yaml => Datum::text(line),
    }
}

/// What an UPDATE, DELETE or MERGE is called.
fn title_of(statement: &Statement) -> Option<String> {
    let (verb, target) = match statement {
        Statement::Update(update) => ("Update", &update.target),
        Statement::Delete(delete) => ("Delete", &delete.target),
        Statement::Merge(merge) => ("Merge", &merge.target),
        _ => return None,
    };
    Some(format!("{verb} on {}", target.table.name))
}

/// The query whose rows a new table gets.
fn filling(ddl: &Ddl) -> Option<&Query> {
    match ddl {
        Ddl::CreateTableAs { query, .. } => Some(query),
        Ddl::CreateMaterializedView { view, .. } => Some(&view.query),
        _ => None,
    }
}

/// How the rows that a statement changes are reached.
fn target_note(target: &TargetPlan, context: &eval::Context<'_>) -> SqlResult<Note> {
    Ok(match &target.point {
        Some(point) => point_note(&target.table, point),
        None => match target.path(context) {
            Ok(path) => path_note(&target.table, &path),
            // A generic plan has no values.
            Err(error) if error.state() == sql_error::SqlState::UndefinedParameter => {
                index_note(&target.table, &target.likeliest_indexes())
            }
            Err(error) => return Err(error),
        },
    })
}
