//! Functions, procedures and triggers that somebody has defined, in `pg_proc` and `pg_trigger`.

use catalog::{
    AggregateParts, ArgumentMode, Deferrable, Descriptor, Language, Parallel, RoutineDescriptor, RoutineKind,
    TriggerDescriptor, TriggerEvent, TriggerTiming, Volatility,
};
use types::{Datum, Oid};

use crate::{Rows, Source, array, code, name, oid, roles::acl};

/// `pg_language`
pub(crate) const PLPGSQL: Oid = Oid(13563);

/// Every routine of the catalog.
pub(crate) fn routines<'s>(source: &'s Source<'_>) -> impl Iterator<Item = &'s RoutineDescriptor> {
    source.objects().filter_map(|object| match object {
        // Those that PostgreSQL brings along are known anyway.
        Descriptor::Routine(routine) if routine.schema != catalog_store::PG_CATALOG => Some(&**routine),
        _ => None,
    })
}

/// A relation with triggers.
pub(crate) struct Triggered<'s> {
    pub relation: Oid,
    pub schema: Oid,
    pub name: &'s str,
    pub trigger: &'s TriggerDescriptor,
}

/// Every trigger with its relation.
pub(crate) fn triggers<'s>(source: &'s Source<'_>) -> impl Iterator<Item = Triggered<'s>> {
    let of = |object: &'s Descriptor| {
        let (relation, schema, name, triggers) = match object {
            Descriptor::Table(table) => (table.oid, table.schema, table.name.as_str(), &table.triggers),
            Descriptor::View(view) => (view.oid, view.schema, view.name.as_str(), &view.triggers),
            _ => return None,
        };
        Some(triggers.iter().map(move |trigger| Triggered { relation, schema, name, trigger }))
    };
    source.objects().filter_map(of).flatten()
}

pub(crate) fn volatility(routine: &RoutineDescriptor) -> char {
    match routine.volatility {
        Volatility::Immutable => 'i',
        Volatility::Stable => 's',
        Volatility::Volatile => 'v',
    }
}

pub(crate) fn language(routine: &RoutineDescriptor) -> Oid {
    const INTERNAL: Oid = Oid(12);
    if routine.kind == RoutineKind::Aggregate { INTERNAL } else { routine.language.oid() }
}

/// `prosrc`
pub(crate) fn source_text(routine: &RoutineDescriptor) -> Datum {
    Datum::text(match (routine.kind, routine.language) {
        (RoutineKind::Aggregate, _) => "aggregate_dummy",
        (_, Language::StandardSql) => "",
        _ => &routine.body,
    })
}

fn mode(mode: ArgumentMode) -> char {
    match mode {
        ArgumentMode::In => 'i',
        ArgumentMode::Out => 'o',
        ArgumentMode::InOut => 'b',
        ArgumentMode::Variadic => 'v',
        ArgumentMode::Table => 't',
    }
}

fn list(element: Oid, lower: i32, values: impl Iterator<Item = Datum>) -> Datum {
    array(element, lower, values.collect())
}

pub(crate) fn fill_functions(source: &Source<'_>, rows: &mut Rows) {
    for routine in routines(source) {
        let inputs = || routine.inputs().map(|input| oid(input.of.declared()));
        let count = |number: usize| Datum::Int2(i16::try_from(number).unwrap_or(i16::MAX));
        let variadic = routine.arguments.iter().find(|argument| argument.mode == ArgumentMode::Variadic);
        let element = variadic.and_then(|argument| argument.of.oid.element_type()).unwrap_or(Oid::INVALID);
        let parallel = match routine.parallel {
            Parallel::Unsafe => 'u',
            Parallel::Restricted => 'r',
            Parallel::Safe => 's',
        };
        rows.add([
            ("oid", oid(routine.oid)),
            ("proname", name(&routine.name)),
            ("pronamespace", oid(routine.schema)),
            ("proowner", oid(routine.owner)),
            ("prolang", oid(language(routine))),
            ("procost", Datum::Float4(routine.cost)),
            ("prorows", Datum::Float4(routine.rows)),
            ("provariadic", oid(element)),
            ("prokind", code(kind_of(routine))),
            ("prosecdef", Datum::Bool(routine.security_definer)),
            ("proleakproof", Datum::Bool(routine.leakproof)),
            ("proisstrict", Datum::Bool(routine.strict)),
            ("proretset", Datum::Bool(routine.returns_set)),
            ("provolatile", code(volatility(routine))),
            ("proparallel", code(parallel)),
            ("pronargs", count(routine.inputs().count())),
            ("pronargdefaults", count(routine.inputs().filter(|input| input.default.is_some()).count())),
            ("prorettype", oid(routine.result.declared())),
            ("proargtypes", list(Oid::OID, 0, inputs())),
            ("prosrc", source_text(routine)),
            ("proacl", acl(source, routine.acl.as_ref())),
        ]);
        set_arguments(source, routine, rows);
        rows.work_out("proargdefaults", || {
            let defaults =
                Vec::from_iter(routine.inputs().filter_map(|input| functions::argument_default(source.eval, input)));
            if defaults.is_empty() { Datum::Null } else { Datum::text(defaults.join(", ")) }
        });
    }
}

/// Rows of `pg_aggregate`.
pub(crate) fn fill_aggregates(source: &Source<'_>, rows: &mut Rows) {
    for routine in routines(source) {
        let Some(parts) = &routine.aggregate else { continue };
        let Plain { state, step, finish } = Plain::of(source, routine, parts);
        rows.add([
            ("aggfnoid", oid(routine.oid)),
            ("aggkind", code('n')),
            ("aggtransfn", oid(step)),
            ("aggfinalfn", oid(finish)),
            ("aggfinalextra", Datum::Bool(parts.finish_extra)),
            ("aggfinalmodify", code('r')),
            ("aggmfinalmodify", code('r')),
            ("aggtranstype", oid(state)),
            ("agginitval", parts.initial.as_deref().map_or(Datum::Null, Datum::text)),
        ]);
        let Some(moving) = &parts.moving else { continue };
        let Plain { state, step, finish } = Plain::of(source, routine, &moving.parts);
        let all: Vec<Oid> = [state].into_iter().chain(routine.signature()).collect();
        rows.set([
            ("aggmtransfn", oid(step)),
            ("aggminvtransfn", oid(function_named(source, &moving.inverse, &all))),
            ("aggmfinalfn", oid(finish)),
            ("aggmfinalextra", Datum::Bool(moving.parts.finish_extra)),
            ("aggmtranstype", oid(state)),
            ("aggminitval", moving.parts.initial.as_deref().map_or(Datum::Null, Datum::text)),
        ]);
    }
}

/// The type of an aggregate's state and its functions.
struct Plain {
    state: Oid,
    step: Oid,
    finish: Oid,
}

impl Plain {
    fn of(source: &Source<'_>, routine: &RoutineDescriptor, parts: &AggregateParts) -> Self {
        let state = parts.state.declared();
        let all: Vec<Oid> = [state].into_iter().chain(routine.signature()).collect();
        let taken = if parts.finish_extra { &all } else { &all[..1] };
        let finish = parts.finish.as_ref().map(|finish| function_named(source, finish, taken));
        Self { state, step: function_named(source, &parts.step, &all), finish: finish.unwrap_or_default() }
    }
}

/// The function of this name for these types, or the only one of the name if it leaves types open.
fn function_named(source: &Source<'_>, name: &str, types: &[Oid]) -> Oid {
    let types: Vec<String> = types.iter().map(|of| types::type_names::type_name(*of)).collect();
    let signature = format!("{name}({})", types.join(", "));
    let found = functions::resolve_object(source.eval, Oid::REGPROCEDURE, &signature)
        .or_else(|_| functions::resolve_object(source.eval, Oid::REGPROC, name));
    found.map_or(Oid::INVALID, Oid)
}

fn kind_of(routine: &RoutineDescriptor) -> char {
    match routine.kind {
        RoutineKind::Function => 'f',
        RoutineKind::Procedure => 'p',
        RoutineKind::Aggregate => 'a',
    }
}

/// What is NULL where it says nothing new.
fn set_arguments(source: &Source<'_>, routine: &RoutineDescriptor, rows: &mut Rows) {
    let arguments = &routine.arguments;
    if arguments.iter().any(|argument| argument.mode != ArgumentMode::In) {
        rows.set([
            ("proallargtypes", list(Oid::OID, 1, arguments.iter().map(|argument| oid(argument.of.declared())))),
            ("proargmodes", list(Oid::CHAR, 1, arguments.iter().map(|argument| code(mode(argument.mode))))),
        ]);
    }
    if arguments.iter().any(|argument| !argument.name.is_empty()) {
        let names = arguments.iter().map(|argument| Datum::text(argument.name.as_str()));
        rows.set([("proargnames", list(Oid::TEXT, 1, names))]);
    }
    if !routine.settings.is_empty() {
        let settings = routine.settings.iter().map(|(name, value)| Datum::text(format!("{name}={value}")));
        rows.set([("proconfig", list(Oid::TEXT, 1, settings))]);
    }
    if let Some(body) = functions::own_body(source.eval, routine) {
        rows.set([("prosqlbody", Datum::text(body))]);
    }
}

/// `tgtype`
fn kind(trigger: &TriggerDescriptor) -> i16 {
    let events = trigger.events.iter().map(|event| match event {
        TriggerEvent::Insert => 4,
        TriggerEvent::Delete => 8,
        TriggerEvent::Update => 16,
        TriggerEvent::Truncate => 32,
    });
    let timing = match trigger.timing {
        TriggerTiming::Before => 2,
        TriggerTiming::After => 0,
        TriggerTiming::InsteadOf => 64,
    };
    i16::from(trigger.for_each_row) + timing + events.sum::<i16>()
}

pub(crate) fn fill_triggers(source: &Source<'_>, rows: &mut Rows) {
    for Triggered { relation, trigger, .. } in triggers(source) {
        let enabled = trigger.enabled.code();
        let arguments: Vec<u8> =
            trigger.arguments.iter().flat_map(|argument| argument.bytes().chain(std::iter::once(0))).collect();
        let text = |value: &Option<String>| value.as_deref().map_or(Datum::Null, name);
        rows.add([
            ("oid", oid(trigger.oid)),
            ("tgrelid", oid(relation)),
            ("tgparentid", oid(trigger.parent.unwrap_or(Oid::INVALID))),
            ("tgname", name(&trigger.name)),
            ("tgfoid", oid(trigger.function)),
            ("tgtype", Datum::Int2(kind(trigger))),
            ("tgenabled", code(enabled)),
            ("tgconstrrelid", oid(trigger.referenced.unwrap_or(Oid::INVALID))),
            ("tgconstraint", oid(if trigger.constraint.is_some() { trigger.oid } else { Oid::INVALID })),
            ("tgdeferrable", Datum::Bool(trigger.constraint.is_some_and(|constraint| constraint != Deferrable::No))),
            ("tginitdeferred", Datum::Bool(trigger.constraint == Some(Deferrable::Deferred))),
            ("tgnargs", Datum::Int2(i16::try_from(trigger.arguments.len()).unwrap_or(i16::MAX))),
            ("tgattr", list(Oid::INT2, 0, trigger.columns.iter().map(|column| Datum::Int2(column.0.cast_signed())))),
            ("tgargs", Datum::Bytes(arguments.into())),
            (
                "tgqual",
                functions::trigger_condition(source.eval, relation, trigger, false).map_or(Datum::Null, Datum::text),
            ),
            ("tgoldtable", text(&trigger.old_table)),
            ("tgnewtable", text(&trigger.new_table)),
        ]);
    }
}

/// Comments on routines, triggers and rules: `pg_proc`, `pg_trigger`, `pg_rewrite`.
pub(crate) fn fill_comments(source: &Source<'_>, rows: &mut Rows) {
    let of_routines = routines(source).map(|routine| (routine.oid, Oid(1255), &routine.comment));
    let of_triggers = triggers(source).map(|found| (found.trigger.oid, Oid(2620), &found.trigger.comment));
    let rules = source.objects().flat_map(|object| match object {
        Descriptor::Table(table) => &table.rules[..],
        Descriptor::View(view) => &view.rules[..],
        _ => &[],
    });
    let of_rules = rules.map(|rule| (rule.oid, Oid(2618), &rule.comment));
    for (object, class, comment) in of_routines.chain(of_triggers).chain(of_rules) {
        if let Some(comment) = comment {
            rows.add([
                ("objoid", oid(object)),
                ("classoid", oid(class)),
                ("description", Datum::text(comment.as_str())),
            ]);
        }
    }
}

/// `pg_event_trigger`
pub(crate) fn event_triggers(source: &Source<'_>, rows: &mut Rows) {
    for (trigger, function) in source.catalog.event_triggers() {
        let tags = trigger.tags.iter().map(|tag| Datum::text(tag.as_str()));
        rows.add([
            ("oid", oid(trigger.oid)),
            ("evtname", name(&trigger.name)),
            ("evtevent", name(trigger.event.name())),
            ("evtowner", oid(trigger.owner)),
            ("evtfoid", oid(function.oid)),
            ("evtenabled", code(trigger.enabled.code())),
            ("evttags", if trigger.tags.is_empty() { Datum::Null } else { crate::array(Oid::TEXT, 1, tags.collect()) }),
        ]);
    }
}
