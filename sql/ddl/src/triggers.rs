//! CREATE, ALTER and DROP of triggers, which are parts of their table's descriptor.

use std::sync::Arc;

use access::{partitions::with_children, rows::ForeignKey};
use catalog::{
    Catalog, ColumnId, Descriptor, RoutineDescriptor, TableDescriptor, TriggerDescriptor, TriggerTiming, ViewDescriptor,
};
use plan::{AlterTrigger, CreateTrigger, EnableTriggers, Expr, QualifiedName, TriggerChange, WhichTriggers};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use super::Draft;
use crate::{
    Changes,
    inheritance::{check_no_copy, check_row_tables},
    lookup::{Found, refuse_materialized},
    trigger_functions::system_trigger_function,
};

/// A relation with triggers.
enum Holder {
    Table(Box<TableDescriptor>),
    View(Box<ViewDescriptor>),
}

impl Holder {
    fn name(&self) -> &str {
        match self {
            Self::Table(table) => &table.name,
            Self::View(view) => &view.name,
        }
    }

    fn triggers(&mut self) -> &mut Vec<TriggerDescriptor> {
        match self {
            Self::Table(table) => &mut table.triggers,
            Self::View(view) => &mut view.triggers,
        }
    }

    fn table(&self) -> Option<Oid> {
        match self {
            Self::Table(table) => Some(table.oid),
            Self::View(_) => None,
        }
    }

    /// The table that it is a partition of.
    fn whole<'c>(&self, catalog: &'c Catalog) -> Option<&'c str> {
        match self {
            Self::Table(table) => Some(catalog.table(*table.family.parents.first()?)?.name.as_str()),
            Self::View(_) => None,
        }
    }

    fn columns(&self) -> Vec<(String, SqlType)> {
        match self {
            Self::Table(table) => table.columns.iter().map(|column| (column.name.clone(), column.sql_type)).collect(),
            Self::View(view) => view.columns.clone(),
        }
    }
}

impl Changes<'_> {
    pub(crate) async fn create_trigger(&mut self, create: &CreateTrigger) -> SqlResult<()> {
        let mut holder = self.draft.holder(&create.table)?;

        if let Holder::Table(table) = &holder {
            check_row_tables(table, &create.trigger)?;
        }
        let function = self.trigger_function(create)?;
        self.draft.check_may_call(function.oid)?;
        let mut trigger = create.trigger.clone();
        trigger.function = function.oid;
        check_columns(&holder, &create.columns)?;
        if let Holder::Table(table) = &holder {
            let places = create.columns.iter().filter_map(|name| table.position_by_name(name));
            trigger.columns.extend(places.map(|at| table.columns[at].id));
        }
        if let Some(condition) = &trigger.condition {
            let context = BindContext { catalog: &self.draft.catalog, eval: &self.draft.eval };
            let condition = binder::bind_trigger_condition(condition, (holder.columns(), None), &trigger, &context)?;
            if let (Holder::Table(table), TriggerTiming::Before) = (&holder, trigger.timing) {
                check_reads_known(table, &condition)?;
            }
        }
        let old = holder.triggers().iter().position(|known| known.name == trigger.name);
        match old {
            Some(at) if create.or_replace && holder.triggers()[at].parent.is_some() => {
                let (name, table) = (&trigger.name, holder.name());
                let message = format!("trigger \"{name}\" for relation \"{table}\" is an internal or a child trigger");
                return Err(SqlError::new(SqlState::DuplicateObject, message));
            }
            Some(at) if create.or_replace && holder.triggers()[at].constraint.is_none() => {
                trigger.oid = holder.triggers()[at].oid;
                holder.triggers().remove(at);
            }
            Some(_) => {
                let message = format!("trigger \"{}\" for relation \"{}\" already exists", trigger.name, holder.name());
                return Err(SqlError::new(SqlState::DuplicateObject, message));
            }
            None => trigger.oid = self.new_oid().await?,
        }
        let oid = trigger.oid;
        let triggers = holder.triggers();
        triggers.push(trigger);
        triggers.sort_by(|a, b| a.name.cmp(&b.name));
        let table = holder.table();
        self.put_holder(holder).await?;
        match table {
            Some(table) => self.spread_trigger(table, oid, create.or_replace).await,
            None => Ok(()),
        }
    }

    fn trigger_function(&mut self, create: &CreateTrigger) -> SqlResult<Arc<RoutineDescriptor>> {
        let name = &create.function;
        self.draft.check_routine_schema(name)?;
        let schemas = name.schemas.iter().filter_map(|schema| Some(self.draft.catalog.schema(schema)?.oid));
        let mut found = schemas.filter_map(|schema| {
            let mut named = self.draft.catalog.routines_named(&name.name);
            named.find(|routine| routine.schema == schema && routine.has_inputs(&[])).cloned()
        });
        let found = found.next();
        let is_system = name.schemas.iter().any(|schema| schema == "pg_catalog");
        if found.is_none()
            && let Some(function) = system_trigger_function(&name.name).filter(|_| is_system)
        {
            let function = Arc::new(function);
            self.put(Descriptor::Routine(Arc::clone(&function)))?;
            return Ok(function);
        }
        if found.is_none() && is_system && functions::resolve_function(&name.name, &[]).is_ok() {
            let message = format!("function {} must return type trigger", name.shown);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        let Some(function) = found else {
            let message = format!("function {}() does not exist", name.shown);
            return Err(SqlError::new(SqlState::UndefinedFunction, message));
        };
        if function.result.oid != Oid::TRIGGER {
            let message = format!("function {} must return type trigger", name.shown);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        }
        Ok(function)
    }

    /// Writers that do not know of the change are waited for, and plan anew.
    async fn put_holder(&mut self, holder: Holder) -> SqlResult<()> {
        match holder {
            Holder::Table(table) => {
                self.lock_table(&table).await?;
                self.put_table(*table)
            }
            Holder::View(view) => self.put(Descriptor::View(Arc::from(view))),
        }
    }

    pub(crate) async fn alter_trigger(&mut self, alter: &AlterTrigger) -> SqlResult<()> {
        let AlterTrigger { name, table, change } = alter;
        let if_exists = matches!(change, TriggerChange::Drop { if_exists: true });
        if if_exists && self.draft.find_relation(table).is_none() {
            self.notice(format!("relation \"{}\" does not exist, skipping", table.name));
            return Ok(());
        }
        let mut holder = self.draft.holder(table).map_err(|error| match (change, self.draft.find_relation(table)) {
            (TriggerChange::Drop { .. }, Some(Found::Sequence(_))) => undefined_trigger(name, &table.name),
            _ => error,
        })?;
        let Some(at) = holder.triggers().iter().position(|trigger| trigger.name == *name) else {
            if if_exists {
                let message = format!("trigger \"{name}\" for relation \"{}\" does not exist", table.name);
                self.notice(format!("{message}, skipping"));
                return Ok(());
            }
            return Err(undefined_trigger(name, &table.name));
        };
        let trigger = holder.triggers()[at].clone();
        let whole = holder.whole(&self.draft.catalog).map(str::to_owned);
        match change {
            TriggerChange::Drop { .. } => {
                check_no_copy(holder.name(), whole.as_deref(), &trigger)?;
                holder.triggers().remove(at);
            }
            TriggerChange::Rename(_) if trigger.parent.is_some() => {
                let message = format!("cannot rename trigger \"{name}\" on table \"{}\"", holder.name());
                let whole = whole.unwrap_or_default();
                return Err(SqlError::new(SqlState::InternalError, message)
                    .with_hint(format!("Rename the trigger on the partitioned table \"{whole}\" instead.")));
            }
            TriggerChange::Rename(new_name) => {
                if holder.triggers().iter().any(|trigger| trigger.name == *new_name) {
                    let message = format!("trigger \"{new_name}\" for relation \"{}\" already exists", holder.name());
                    return Err(SqlError::new(SqlState::DuplicateObject, message));
                }
                holder.triggers()[at].name.clone_from(new_name);
                holder.triggers().sort_by(|a, b| a.name.cmp(&b.name));
            }
            TriggerChange::Comment(text) => {
                holder.triggers()[at].comment = text.clone().filter(|text| !text.is_empty());
            }
        }
        let table = holder.table();
        self.put_holder(holder).await?;
        let Some(table) = table else { return Ok(()) };
        let table = self.draft.table(table)?;
        match change {
            TriggerChange::Drop { .. } => self.change_copies(&table, trigger.oid, &|_| None).await,
            TriggerChange::Rename(new_name) => {
                let renamed = |copy| Some(TriggerDescriptor { name: new_name.clone(), ..copy });
                self.change_copies(&table, trigger.oid, &renamed).await
            }
            TriggerChange::Comment(_) => Ok(()),
        }
    }

    /// PostgreSQL enforces foreign keys by triggers, so ALL means these too.
    async fn enable_foreign_keys(&mut self, named: &Arc<TableDescriptor>, enable: &EnableTriggers) -> SqlResult<()> {
        let mut tables = vec![Arc::clone(named)];
        if named.family.is_partitioned() && !enable.only {
            tables = with_children(&tables, &self.draft.catalog);
        }
        for table in tables {
            let mut table = TableDescriptor::clone(&*self.draft.table(table.oid)?);
            let catalog = &self.draft.catalog;
            let keys = ForeignKey::outgoing(&table, catalog)?.into_iter().chain(ForeignKey::incoming(&table, catalog)?);
            let disabled: Vec<Oid> =
                keys.map(|key| key.oid).filter(|_| enable.enabled == catalog::TriggerEnabled::Disabled).collect();
            if disabled != table.disabled_foreign_keys {
                self.lock_table(&table).await?;
                table.disabled_foreign_keys = disabled;
                self.put_table(table)?;
            }
        }
        Ok(())
    }

    pub(crate) async fn enable_triggers(&mut self, enable: &EnableTriggers) -> SqlResult<()> {
        let Some(found) = self.draft.find_table(&enable.table, enable.if_exists)? else { return Ok(()) };
        refuse_materialized(&found)?;
        self.check_not_waiting(&found, "ALTER TABLE")?;
        if matches!(enable.which, WhichTriggers::All) && !self.draft.actor.superuser {
            self.draft.refuse_system_triggers(&found)?;
        }
        let mut table = TableDescriptor::clone(&found);
        let mut changed = Vec::new();
        for trigger in &mut table.triggers {
            let meant = match &enable.which {
                WhichTriggers::Named(name) => trigger.name == *name,
                WhichTriggers::All | WhichTriggers::User => true,
            };
            if meant {
                trigger.enabled = enable.enabled;
                changed.push(trigger.oid);
            }
        }
        if let (WhichTriggers::Named(name), []) = (&enable.which, changed.as_slice()) {
            return Err(undefined_trigger(name, &table.name));
        }
        self.lock_table(&found).await?;
        self.put_table(table)?;
        // Until every node can honour that, foreign keys stay on, as they did in the first release.
        let has_options = self.store.client().cluster_version() >= proto::ClusterVersion::DESCRIPTOR_OPTIONS;
        if matches!(enable.which, WhichTriggers::All) && has_options {
            self.enable_foreign_keys(&found, enable).await?;
        }
        for trigger in changed.into_iter().filter(|_| !enable.only) {
            let enabled = |copy| Some(TriggerDescriptor { enabled: enable.enabled, ..copy });
            self.change_copies(&found, trigger, &enabled).await?;
        }
        Ok(())
    }

    /// Takes a trigger out of its relation.
    pub(crate) async fn drop_trigger(&mut self, relation: Oid, trigger: Oid) -> SqlResult<()> {
        let mut holder = match self.draft.catalog.get(relation) {
            Some(Descriptor::Table(table)) => Holder::Table(Box::new(TableDescriptor::clone(table))),
            Some(Descriptor::View(view)) => Holder::View(Box::new(ViewDescriptor::clone(view))),
            _ => return Ok(()),
        };
        holder.triggers().retain(|known| known.oid != trigger);
        let table = holder.table();
        self.put_holder(holder).await?;
        match table {
            Some(table) => self.change_copies(self.draft.table(table)?.as_ref(), trigger, &|_| None).await,
            None => Ok(()),
        }
    }
}

impl Draft {
    /// The triggers of a table that name a column in UPDATE OF or WHEN.
    pub(crate) fn triggers_using<'t>(
        &self,
        table: &'t TableDescriptor,
        column: ColumnId,
    ) -> Vec<&'t TriggerDescriptor> {
        let context = BindContext { catalog: &self.catalog, eval: &self.eval };
        let is_column = |node: &Expr| {
            field_of_row(node).is_some_and(|(_, at)| table.columns.get(at).is_some_and(|found| found.id == column))
        };
        let reads = |trigger: &TriggerDescriptor| {
            let Some(text) = &trigger.condition else { return false };
            let columns = table.columns.iter().map(|column| (column.name.clone(), column.sql_type)).collect();
            // A condition that no longer binds must not stand in the way of repairing the table.
            let condition = binder::bind_trigger_condition(text, (columns, None), trigger, &context);
            condition.is_ok_and(|condition| plan::walk::any(&condition, &mut |node| is_column(node)))
        };
        table.triggers.iter().filter(|trigger| trigger.columns.contains(&column) || reads(trigger)).collect()
    }

    fn holder(&self, name: &QualifiedName) -> SqlResult<Holder> {
        match self.find_relation(name) {
            Some(Found::Table(table)) => Ok(Holder::Table(Box::new(TableDescriptor::clone(&table)))),
            Some(Found::View(view)) => Ok(Holder::View(Box::new(ViewDescriptor::clone(&view)))),
            Some(_) => {
                let message = format!("\"{}\" is not a table or view", name.name);
                Err(SqlError::new(SqlState::WrongObjectType, message))
            }
            None => Err(self.undefined_relation(name)),
        }
    }

    /// ALL includes the triggers that stand for foreign keys, which are for superusers to switch.
    fn refuse_system_triggers(&self, table: &TableDescriptor) -> SqlResult<()> {
        let is_concerned = |child: &TableDescriptor| {
            child.constraints.iter().any(|constraint| {
                matches!(constraint.kind, catalog::ConstraintKind::ForeignKey { table: parent, .. }
                    if [child.oid, parent].contains(&table.oid))
            })
        };
        if self.tables().any(|child| is_concerned(child)) {
            return Err(crate::who::refused(format!("permission denied: \"{}\" has system triggers", table.name)));
        }
        Ok(())
    }
}

/// For a field of OLD (0) or NEW (1): that number, and the position of its column.
fn field_of_row(node: &Expr) -> Option<(usize, usize)> {
    let Expr::Call { function, args, .. } = node else { return None };
    let [Expr::Parameter { index, .. }, Expr::Constant { value: Datum::Int4(at), .. }] = args.as_slice() else {
        return None;
    };
    std::ptr::eq(*function, functions::record_field()).then_some((*index, usize::try_from(*at).ok()?))
}

/// 42P17 for a condition of a trigger before a row that reads what is computed after it.
fn check_reads_known(table: &TableDescriptor, condition: &Expr) -> SqlResult<()> {
    let is_new = |expr: &Expr| matches!(expr, Expr::Parameter { index: 1, .. });
    let (mut rows, mut fields, mut computed) = (0, 0, None);
    plan::walk::any(condition, &mut |node| {
        rows += usize::from(is_new(node));
        if let Some((1, at)) = field_of_row(node) {
            fields += 1;
            computed = computed.or(table.columns.get(at).filter(|column| column.generated.is_some()));
        }
        false
    });
    let detail = match computed {
        Some(column) => format!("Column \"{}\" is a generated column.", column.name),
        None if rows > fields && table.columns.iter().any(|column| column.generated.is_some()) => {
            "A whole-row reference is used and the table contains generated columns.".to_owned()
        }
        None => return Ok(()),
    };
    let message = "BEFORE trigger's WHEN condition cannot reference NEW generated columns";
    Err(SqlError::new(SqlState::InvalidObjectDefinition, message).with_detail(detail))
}

/// The columns of UPDATE OF are the relation's, and each is named once.
fn check_columns(holder: &Holder, names: &[String]) -> SqlResult<()> {
    let columns = holder.columns();
    for (at, name) in names.iter().enumerate() {
        if !columns.iter().any(|(known, _)| known == name) {
            return Err(crate::errors::undefined_column(name, holder.name()));
        }
        if names[..at].contains(name) {
            return Err(SqlError::new(
                SqlState::DuplicateColumn,
                format!("column \"{name}\" specified more than once"),
            ));
        }
    }
    Ok(())
}

fn undefined_trigger(name: &str, table: &str) -> SqlError {
    SqlError::new(SqlState::UndefinedObject, format!("trigger \"{name}\" for table \"{table}\" does not exist"))
}
