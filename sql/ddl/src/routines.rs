//! CREATE, ALTER and DROP of functions and procedures.

use std::sync::Arc;

use catalog::{
    ArgumentMode, Descriptor, Language, RoutineDescriptor, RoutineKind, SchemaDescriptor, Volatility,
    rights::{DefaultScope, Rights, denied},
};
use plan::{CreateRoutine, RoutineChange, RoutineName, RoutineOptions, RoutineWord};
use resolver::BindContext;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Oid, SqlType, quote::quote_identifier, type_names::format_type};

use super::Draft;
use crate::extensions::{FUNCTIONS, required_by};
use crate::{Changes, depend::Target, languages::language_name};

impl Changes<'_> {
    pub(crate) async fn create_routine(&mut self, create: &CreateRoutine) -> SqlResult<()> {
        let schema = self.schema_for_new(&create.name.schema, &create.name.name).await?;
        let mut routine = create.routine.clone();
        let language = routine.language.oid();
        if routine.kind != RoutineKind::Aggregate && !self.draft.rights().may_use_language(language) {
            return Err(denied("language", language_name(language)));
        }
        (routine.schema, routine.owner) = (schema.oid, self.draft.actor.role);
        routine.acl = self.draft.new_acl(DefaultScope::Functions, routine.owner, Some(schema.oid))?;
        for (name, value) in &routine.settings {
            self.draft.check_stored_setting(name, Some(value))?;
            settings::check_not_of_pool(name)?;
        }
        self.draft.check_leakproof(routine.leakproof)?;
        if routine.kind == RoutineKind::Aggregate {
            routine.depends_on.iter().try_for_each(|part| self.draft.check_may_call(*part))?;
        }
        let inputs: Vec<SqlType> = routine.inputs().map(|input| input.of).collect();
        let old = self.draft.routine_in(schema.oid, &routine.name, &inputs);
        let mut answers_anew = false;
        match old {
            Some(old) if create.or_replace => {
                self.draft.rights().check_owns(&Descriptor::Routine(Arc::clone(&old)))?;
                check_replacement(&old, &routine)?;
                answers_anew = computes(&old) != computes(&routine);
                (routine.oid, routine.owner) = (old.oid, old.owner);
                routine.comment.clone_from(&old.comment);
                routine.acl.clone_from(&old.acl);
                routine.event_triggers.clone_from(&old.event_triggers);
            }
            Some(_) => {
                let message = format!("function \"{}\" already exists with same argument types", routine.name);
                return Err(SqlError::new(SqlState::DuplicateFunction, message));
            }
            None => routine.oid = self.new_oid().await?,
        }
        routine.names = binder::Definition::of_body(&routine).map_or(Ok(None), |body| self.names_to_store(body))?;
        let routine = Arc::new(routine);
        // A body may call its own function.
        self.put(Descriptor::Routine(Arc::clone(&routine)))?;
        self.draft.check_body(&routine)?;
        if answers_anew { self.rebuild_indexes_calling(routine.oid).await } else { Ok(()) }
    }

    /// The routine that a statement names; `None` after a notice when it is missing and may be.
    pub(crate) fn named_routine(
        &mut self,
        name: &RoutineName,
        if_exists: bool,
    ) -> SqlResult<Option<Arc<RoutineDescriptor>>> {
        if !if_exists {
            self.draft.check_routine_schema(name)?;
        }
        let schemas: Vec<Oid> =
            name.schemas.iter().filter_map(|schema| Some(self.draft.catalog.schema(schema)?.oid)).collect();
        let mut found: Vec<Arc<RoutineDescriptor>> = Vec::new();
        for schema in schemas {
            let fits = |routine: &&Arc<RoutineDescriptor>| {
                routine.schema == schema && name.arguments.as_ref().is_none_or(|inputs| routine.has_inputs(inputs))
            };
            for routine in self.draft.catalog.routines_named(&name.name).filter(fits) {
                if !found.iter().any(|known| known.signature() == routine.signature()) {
                    found.push(Arc::clone(routine));
                }
            }
        }
        let word = name.word.name();
        let types = |inputs: &[SqlType]| self.draft.type_list(inputs);
        let shown = match &name.arguments {
            Some(inputs) => format!("{}({})", name.shown, types(inputs)),
            None => format!("{}()", name.shown),
        };
        let (fitting, others): (Vec<_>, Vec<_>) = found.into_iter().partition(|routine| name.word.means(routine.kind));
        match (fitting.as_slice(), name.arguments.is_some()) {
            ([only], _) | ([only, ..], true) => Ok(Some(Arc::clone(only))),
            ([_, _, ..], false) => {
                let message = format!("{word} name \"{}\" is not unique", name.shown);
                Err(SqlError::new(SqlState::AmbiguousFunction, message)
                    .with_hint(format!("Specify the argument list to select the {word} unambiguously.")))
            }
            ([], _) if !others.is_empty() => {
                Err(SqlError::new(SqlState::WrongObjectType, format!("{shown} is not a {word}")))
            }
            ([], _) if if_exists => {
                self.notice(format!("{word} {shown} does not exist, skipping"));
                Ok(None)
            }
            ([], true) => {
                let message = format!("{word} {} does not exist", shown.replace(',', ", "));
                Err(SqlError::new(SqlState::UndefinedFunction, message))
            }
            ([], false) => {
                let message = format!("could not find a {word} named \"{}\"", name.shown);
                Err(SqlError::new(SqlState::UndefinedFunction, message))
            }
        }
    }

    pub(crate) async fn drop_routines(
        &mut self,
        routines: &[RoutineName],
        if_exists: bool,
        cascade: bool,
    ) -> SqlResult<()> {
        let mut roots = Vec::with_capacity(routines.len());
        for name in routines {
            if let Some(member) = self.draft.owned_member_function(name)? {
                return Err(required_by(&format!("function {}", member.function.name), member.extension));
            }
            if let Some(routine) = self.named_routine(name, if_exists)? {
                self.draft.rights().check_owns(&Descriptor::Routine(Arc::clone(&routine)))?;
                if name.word == RoutineWord::Function && routine.kind == RoutineKind::Aggregate {
                    let hint = "Use DROP AGGREGATE to drop aggregate functions.";
                    return Err(is_aggregate(&routine).with_hint(hint));
                }
                if let Some(extension) = self.draft.extension_with_routine(routine.oid) {
                    return Err(required_by(&format!("function {}", routine.name), extension));
                }
                roots.push(Target::Routine(routine.oid));
            }
        }
        let all = self.closure(&roots, cascade)?;
        self.drop_all(&all).await
    }

    pub(crate) async fn alter_routine(&mut self, name: &RoutineName, change: &RoutineChange) -> SqlResult<()> {
        if let RoutineChange::Owner(role) = change {
            self.draft.role_named(role)?;
        }
        if let Some(member) = self.draft.owned_member_function(name)? {
            let RoutineChange::Comment(text) = change else {
                return Err(SqlError::unsupported(format!(
                    "altering a function of the extension {}",
                    member.extension
                )));
            };
            return self
                .put_comment(FUNCTIONS, member.function.oid, 0, text.as_deref().filter(|text| !text.is_empty()))
                .await;
        }
        let Some(found) = self.named_routine(name, false)? else { return Ok(()) };
        self.draft.rights().check_owns(&Descriptor::Routine(Arc::clone(&found)))?;
        let mut routine = RoutineDescriptor::clone(&found);
        let callers = match change {
            RoutineChange::Options(_) if found.kind == RoutineKind::Aggregate => return Err(is_aggregate(&found)),
            RoutineChange::Rename(_) | RoutineChange::Schema(_) => self.draft.callers_to_move(&found)?,
            RoutineChange::Options(_) | RoutineChange::Owner(_) | RoutineChange::Comment(_) => Vec::new(),
        };
        match change {
            RoutineChange::Options(options) => {
                self.draft.check_leakproof(options.leakproof == Some(true))?;
                for (name, value) in &options.settings {
                    self.draft.check_stored_setting(name, value.as_deref())?;
                    settings::check_not_of_pool(name)?;
                }
                if options.reset_all {
                    routine.settings.retain(|(name, _)| self.draft.stays(name, None));
                }
                apply(&mut routine, options)?;
            }
            RoutineChange::Rename(new_name) => {
                self.draft.check_free(found.schema, new_name, &found)?;
                routine.name.clone_from(new_name);
            }
            RoutineChange::Schema(schema) => {
                let schema: Arc<SchemaDescriptor> = self.draft.destination(schema, &found.name)?;
                if schema.oid != found.schema {
                    self.draft.check_free(schema.oid, &found.name, &found)?;
                }
                routine.schema = schema.oid;
            }
            RoutineChange::Owner(role) => {
                let role = self.draft.role_named(role)?;
                return self.give(found.oid, &role);
            }
            RoutineChange::Comment(text) => routine.comment = text.clone().filter(|text| !text.is_empty()),
        }
        let (home, name) = (self.draft.schema_name_of(routine.schema), routine.name.clone());
        let is_moved = (routine.schema, &name) != (found.schema, &found.name);
        let answers_anew = computes(&found) != computes(&routine);
        self.put(Descriptor::Routine(Arc::new(routine)))?;
        if is_moved {
            self.move_function_in_texts(
                (&self.draft.schema_name_of(found.schema), &found.name),
                (&home, &name),
                &callers,
            )?;
        }
        if answers_anew { self.rebuild_indexes_calling(found.oid).await } else { Ok(()) }
    }
}

impl Draft {
    /// A leak-proof function may see rows that policies hide, so only superusers say that one is.
    fn check_leakproof(&self, leakproof: bool) -> SqlResult<()> {
        if leakproof && !self.actor.superuser {
            return Err(crate::who::refused("only superuser can define a leakproof function"));
        }
        Ok(())
    }

    /// The routine with these inputs.
    fn routine_in(&self, schema: Oid, name: &str, inputs: &[SqlType]) -> Option<Arc<RoutineDescriptor>> {
        let mut named = self.catalog.routines_named(name);
        named.find(|routine| routine.schema == schema && routine.has_inputs(inputs)).cloned()
    }

    /// Reads a body as far as that is possible before it is called.
    fn check_body(&self, routine: &RoutineDescriptor) -> SqlResult<()> {
        let asked = self.eval.host.as_deref().and_then(|host| host.setting("check_function_bodies"));
        if asked.as_deref() == Some("off") || routine.kind == RoutineKind::Aggregate {
            return Ok(());
        }
        let role = routine.settings.iter().find(|(name, _)| name.eq_ignore_ascii_case("role"));
        if let Some(role) = role.and_then(|(_, role)| self.catalog.role(role))
            && !Rights::of_role(&self.catalog, self.actor.session_role).may_become(role.oid)
        {
            return Err(crate::who::refused(format!("permission denied to set role \"{}\"", role.name)));
        }
        let context = BindContext { catalog: &self.catalog, eval: &self.eval };
        match routine.language {
            Language::PlPgSql => {
                let conforms = self.eval.host.as_deref().and_then(|host| host.setting("standard_conforming_strings"));
                let function =
                    plpgsql::parse(&parser::conforming_body(&routine.body, conforms.as_deref() == Some("off"))?)?;
                plpgsql::parsed_texts(&function)?;
                self.check_types(&function.block)?;
                report_shadowing(&self.eval, plpgsql::check(&function, &declared(routine))?)
            }
            Language::Sql | Language::StandardSql => binder::check_sql_body(routine, &context),
            // What the session itself carries out has no body.
            Language::Internal => Ok(()),
        }
    }

    /// Types that variables are declared with must exist.
    fn check_types(&self, block: &plpgsql::tree::Block) -> SqlResult<()> {
        use plpgsql::tree::{DeclarationKind, TypeName};
        let context = BindContext { catalog: &self.catalog, eval: &self.eval };
        for declaration in &block.declarations {
            match &declaration.kind {
                DeclarationKind::Variable { of: TypeName::Named(name), .. } => {
                    drop(resolver::declared_type(name, &context)?)
                }
                DeclarationKind::Variable { of: TypeName::RowOf(path), .. } => match resolver::row_type(path, &context)
                {
                    Err(error) if error.state() == SqlState::UndefinedTable => return Err(error),
                    _ => {}
                },
                _ => {}
            }
        }
        Ok(())
    }

    /// 3F000 if a routine is said to be in a schema that does not exist.
    pub(crate) fn check_routine_schema(&self, name: &RoutineName) -> SqlResult<()> {
        match name.schemas.as_slice() {
            [only] => self.schema(only).map(drop),
            _ => Ok(()),
        }
    }

    pub(crate) fn type_list(&self, inputs: &[SqlType]) -> String {
        let shown = |of: &SqlType| format_type(*of);
        inputs.iter().map(shown).collect::<Vec<_>>().join(",")
    }

    fn schema_name_of(&self, schema: Oid) -> String {
        self.catalog.schema_name(schema).unwrap_or_default().to_owned()
    }

    /// What calls a function by its name, and so has its text changed when it gets another.
    ///
    /// # Errors
    /// 0A000 if the name means other functions as well, or an aggregate is made of it.
    fn callers_to_move(&self, routine: &RoutineDescriptor) -> SqlResult<Vec<Target>> {
        let by_name = |found: &Target| match found {
            Target::Operator(..) | Target::Cast(..) | Target::EventTrigger(..) => false,
            Target::Trigger(..) => routine.result.oid != Oid::TRIGGER,
            _ => true,
        };
        let can_follow = |found: &Target| match found {
            Target::Routine(oid) => self.catalog.routine(*oid).is_some_and(|own| own.kind != RoutineKind::Aggregate),
            other => !matches!(other, Target::OperatorClass(..) | Target::OperatorFamily(..) | Target::Type(_)),
        };
        let users = self.dependents_of_routine(routine.oid)?;
        let callers: Vec<Target> = users.iter().map(|found| found.target).filter(by_name).collect();
        let is_only =
            self.catalog.routines_named(&routine.name).filter(|known| known.schema == routine.schema).count() == 1;
        if callers.is_empty() || (is_only && callers.iter().all(can_follow)) {
            return Ok(callers);
        }
        Err(SqlError::unsupported("renaming a function that others depend on"))
    }

    /// 42723 if a routine of this name has the same inputs.
    fn check_free(&self, schema: Oid, name: &str, routine: &RoutineDescriptor) -> SqlResult<()> {
        let inputs: Vec<SqlType> = routine.inputs().map(|input| input.of).collect();
        if self.routine_in(schema, name, &inputs).is_none() {
            return Ok(());
        }
        let (shown, schema) = (self.type_list(&inputs), self.catalog.schema_name(schema).unwrap_or_default());
        let message = format!("function {name}({shown}) already exists in schema \"{schema}\"");
        Err(SqlError::new(SqlState::DuplicateFunction, message))
    }

    /// A routine with its inputs, as messages name it.
    pub(crate) fn routine_shown(&self, oid: Oid) -> String {
        let Some(routine) = self.catalog.routine(oid) else { return format!("function {oid}") };
        let inputs: Vec<SqlType> = routine.inputs().map(|input| input.of).collect();
        let schema = self.catalog.schema_name(routine.schema).unwrap_or_default();
        let visible = self.actor.search_path.iter().any(|on_path| on_path == schema);
        let prefix = if visible { String::new() } else { format!("{}.", quote_identifier(schema)) };
        format!("function {prefix}{}({})", quote_identifier(&routine.name), self.type_list(&inputs))
    }
}

/// What the answers of a function follow from.
fn computes(routine: &RoutineDescriptor) -> (&str, Language, Volatility, bool, &[(String, String)]) {
    (&routine.body, routine.language, routine.volatility, routine.strict, &routine.settings)
}

/// The error for what is done to plain functions only.
fn is_aggregate(routine: &RoutineDescriptor) -> SqlError {
    SqlError::new(SqlState::WrongObjectType, format!("\"{}\" is an aggregate function", routine.name))
}

/// The extra check `shadowed_variables`.
fn report_shadowing(eval: &functions::EvalContext, variables: Vec<String>) -> SqlResult<()> {
    let Some(host) = &eval.host else { return Ok(()) };
    for name in variables {
        let finding = SqlError::new(
            SqlState::DuplicateAlias,
            format!("variable \"{name}\" shadows a previously defined variable"),
        );
        match plpgsql::ExtraCheck::named("shadowed_variables", |name| host.setting(name).unwrap_or_default()) {
            plpgsql::ExtraCheck::Off => break,
            plpgsql::ExtraCheck::Warning => host.warn(finding),
            plpgsql::ExtraCheck::Error => return Err(finding),
        }
    }
    Ok(())
}

/// What the definition says of a function in PL/pgSQL.
fn declared(routine: &RoutineDescriptor) -> plpgsql::Declared {
    let is_trigger = routine.result.oid == Oid::TRIGGER;
    let arguments = routine.arguments.iter().enumerate().flat_map(|(at, argument)| {
        [argument.name.clone(), format!("${}", at + 1)].into_iter().filter(|name| !name.is_empty())
    });
    let of_trigger = ["new", "old"].into_iter().filter(|_| is_trigger).map(str::to_owned);
    plpgsql::Declared {
        name: routine.name.clone(),
        variables: arguments.chain(of_trigger).chain(["found".to_owned()]).collect(),
        returns_set: routine.returns_set,
        returns_void: matches!(routine.result.oid, Oid::VOID | Oid::EVENT_TRIGGER)
            || routine.kind == RoutineKind::Procedure,
        has_outputs: routine.outputs().next().is_some(),
        is_procedure: routine.kind == RoutineKind::Procedure,
    }
}

/// What callers rely on must stay.
fn check_replacement(old: &RoutineDescriptor, new: &RoutineDescriptor) -> SqlResult<()> {
    let drop_first = || {
        format!("Use DROP FUNCTION {}({}) first.", old.name, {
            let types: Vec<String> = old.inputs().map(|input| format_type(input.of)).collect();
            types.join(",")
        })
    };
    if old.kind != new.kind {
        let what = if old.kind == RoutineKind::Function { "function" } else { "procedure" };
        return Err(SqlError::new(SqlState::WrongObjectType, "cannot change routine kind")
            .with_detail(format!("\"{}\" is a {what}.", old.name)));
    }
    let invalid = |message: &str| SqlError::new(SqlState::InvalidFunctionDefinition, message).with_hint(drop_first());
    if (old.result.without_refcursor(), old.returns_set) != (new.result.without_refcursor(), new.returns_set) {
        return Err(invalid("cannot change return type of existing function"));
    }
    let outputs = |routine: &RoutineDescriptor| -> Vec<(String, SqlType)> {
        routine.outputs().map(|output| (output.name.clone(), output.of.without_refcursor())).collect()
    };
    if old.result.oid == Oid::RECORD && outputs(old) != outputs(new) {
        return Err(invalid("cannot change return type of existing function")
            .with_detail("Row type defined by OUT parameters is different."));
    }
    for (old, new) in old.inputs().zip(new.inputs()) {
        if !old.name.is_empty() && old.name != new.name {
            return Err(invalid(&format!("cannot change name of input parameter \"{}\"", old.name)));
        }
        if old.default.is_some() && new.default.is_none() {
            return Err(invalid("cannot remove parameter defaults from existing function"));
        }
    }
    debug_assert!(new.arguments.iter().all(|a| a.mode != ArgumentMode::Table || new.returns_set));
    Ok(())
}

fn apply(routine: &mut RoutineDescriptor, options: &RoutineOptions) -> SqlResult<()> {
    let RoutineOptions { volatility, strict, security_definer, leakproof, parallel, cost, rows, settings, .. } =
        options;
    if routine.kind == RoutineKind::Procedure && (volatility.is_some() || strict.is_some() || cost.or(*rows).is_some())
    {
        return Err(SqlError::new(SqlState::InvalidFunctionDefinition, "invalid attribute in procedure definition"));
    }
    if rows.is_some() && !routine.returns_set {
        let message = "ROWS is not applicable when function does not return a set";
        return Err(SqlError::new(SqlState::InvalidParameterValue, message));
    }
    routine.volatility = volatility.unwrap_or(routine.volatility);
    routine.strict = strict.unwrap_or(routine.strict);
    routine.security_definer = security_definer.unwrap_or(routine.security_definer);
    routine.leakproof = leakproof.unwrap_or(routine.leakproof);
    routine.parallel = parallel.unwrap_or(routine.parallel);
    routine.cost = cost.unwrap_or(routine.cost);
    routine.rows = rows.unwrap_or(routine.rows);
    for (name, value) in settings {
        routine.settings.retain(|(known, _)| known != name);
        if let Some(value) = value {
            routine.settings.push((name.clone(), value.clone()));
        }
    }
    Ok(())
}
