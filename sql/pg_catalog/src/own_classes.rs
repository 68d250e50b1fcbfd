//! Operator classes and families that somebody has made: `pg_opclass`, `pg_opfamily`, `pg_amop` and `pg_amproc`.

use catalog::{IndexMethod, OperatorClassDescriptor, SchemaDescriptor};
use functions::{builtin, default_oid as derived_oid};
use types::{Datum, Oid};

use crate::{Rows, Source, classes::tables, code, name, oid};

fn classes<'a>(source: &'a Source<'_>) -> impl Iterator<Item = (&'a SchemaDescriptor, &'a OperatorClassDescriptor)> {
    source
        .catalog
        .extended_schemas()
        .flat_map(|schema| schema.operator_classes.iter().map(move |class| (&**schema, class)))
}

pub(crate) fn fill(table: &str, source: &Source<'_>, rows: &mut Rows) {
    match table {
        "pg_opclass" => classes(source).for_each(|(schema, class)| {
            rows.add([
                ("oid", oid(class.oid)),
                ("opcmethod", oid(class.method.oid())),
                ("opcname", name(&class.name)),
                ("opcnamespace", oid(schema.oid)),
                ("opcowner", oid(class.owner)),
                ("opcfamily", oid(class.family)),
                ("opcintype", oid(class.input)),
                ("opcdefault", Datum::Bool(class.default)),
                ("opckeytype", oid(Oid::INVALID)),
            ]);
        }),
        "pg_opfamily" => {
            for schema in source.catalog.extended_schemas() {
                for family in &schema.operator_families {
                    rows.add([
                        ("oid", oid(family.oid)),
                        ("opfmethod", oid(family.method.oid())),
                        ("opfname", name(&family.name)),
                        ("opfnamespace", oid(schema.oid)),
                        ("opfowner", oid(family.owner)),
                    ]);
                }
            }
        }
        "pg_amop" => members(source).iter().for_each(|member| operators(source, member, rows)),
        "pg_amproc" => members(source).iter().for_each(|member| functions(source, member, rows)),
        _ => {}
    }
}

/// Operators and functions of a class, or those of a family that belong to none.
struct Members<'a> {
    oid: Oid,
    family: Oid,
    method: IndexMethod,
    /// The class's type.
    input: Oid,
    operators: &'a [(i16, Oid)],
    functions: &'a [(i16, Oid)],
}

impl Members<'_> {
    /// OIDs of members: operators before functions.
    fn oid_of(&self, number: i16, is_function: bool) -> Oid {
        derived_oid(self.oid, number.cast_unsigned() + if is_function { FUNCTIONS } else { 0 })
    }
}

/// Objects that are not built in have OIDs from here on.
const FIRST_OWN: u32 = 16_384;

/// What the numbers of functions begin with where they stand beside those of operators.
const FUNCTIONS: u16 = 100;

fn members<'a>(source: &'a Source<'_>) -> Vec<Members<'a>> {
    let mut found = Vec::new();
    for schema in source.catalog.extended_schemas() {
        found.extend(schema.operator_classes.iter().map(|class| Members {
            oid: class.oid,
            family: class.family,
            method: class.method,
            input: class.input,
            operators: &class.operators,
            functions: &class.functions,
        }));
        found.extend(schema.operator_families.iter().map(|family| Members {
            oid: family.oid,
            family: family.oid,
            method: family.method,
            input: Oid::INVALID,
            operators: &family.operators,
            functions: &family.functions,
        }));
    }
    found
}

/// The type that a function takes first, which is what it is for.
fn taken_by(source: &Source<'_>, function: Oid) -> Oid {
    match source.catalog.routine(function) {
        Some(routine) => routine.inputs().next().map_or(Oid::INVALID, |input| input.of.oid),
        None => builtin::function(function).and_then(|found| found.args.first().copied()).unwrap_or_default(),
    }
}

fn functions(source: &Source<'_>, members: &Members<'_>, rows: &mut Rows) {
    for (number, function) in members.functions {
        let input = if members.input == Oid::INVALID { taken_by(source, *function) } else { members.input };
        rows.add([
            ("oid", oid(members.oid_of(*number, true))),
            ("amprocfamily", oid(members.family)),
            ("amproclefttype", oid(input)),
            ("amprocrighttype", oid(input)),
            ("amprocnum", Datum::Int2(*number)),
            ("amproc", oid(*function)),
        ]);
    }
}

fn operators(source: &Source<'_>, members: &Members<'_>, rows: &mut Rows) {
    let own = |operator: Oid| {
        let mut all = source.catalog.extended_schemas().flat_map(|schema| &schema.operators);
        all.find(|known| known.oid == operator).map(|known| (known.left, known.right))
    };
    for (number, operator) in members.operators {
        let built_in = builtin::operator(*operator).map(|known| (known.left, known.right));
        let (left, right) = built_in.or_else(|| own(*operator)).unwrap_or((members.input, members.input));
        rows.add([
            ("oid", oid(members.oid_of(*number, false))),
            ("amopfamily", oid(members.family)),
            ("amoplefttype", oid(left)),
            ("amoprighttype", oid(right)),
            ("amopstrategy", Datum::Int2(*number)),
            ("amoppurpose", code('s')),
            ("amopopr", oid(*operator)),
            ("amopmethod", oid(members.method.oid())),
            ("amopsortfamily", oid(Oid::INVALID)),
        ]);
    }
}

/// Their rows of `pg_depend`, by which pg_dump tells what belongs to a class.
pub(crate) fn dependencies(source: &Source<'_>, rows: &mut Rows) {
    const CLASS: Oid = Oid(2616);
    const FAMILY: Oid = Oid(2753);
    const OPERATOR_MEMBER: Oid = Oid(2602);
    const FUNCTION_MEMBER: Oid = Oid(2603);
    const SCHEMA: Oid = Oid(2615);
    const FUNCTION: Oid = Oid(1255);
    const RELATION: Oid = Oid(1259);
    let mut add = |(catalog, object): (Oid, Oid), (other, needed): (Oid, Oid), kind: char| {
        rows.add([
            ("classid", oid(catalog)),
            ("objid", oid(object)),
            ("refclassid", oid(other)),
            ("refobjid", oid(needed)),
            ("deptype", code(kind)),
        ]);
    };
    for schema in source.catalog.extended_schemas() {
        for family in &schema.operator_families {
            add((FAMILY, family.oid), (SCHEMA, schema.oid), 'n');
        }
        for class in &schema.operator_classes {
            add((CLASS, class.oid), (SCHEMA, schema.oid), 'n');
            add((CLASS, class.oid), (FAMILY, class.family), 'a');
        }
    }
    for member in members(source) {
        let (whole, kind) =
            if member.oid == member.family { ((FAMILY, member.oid), 'a') } else { ((CLASS, member.oid), 'i') };
        for (number, _) in member.operators {
            add((OPERATOR_MEMBER, member.oid_of(*number, false)), whole, kind);
        }
        for (number, function) in member.functions {
            let part = (FUNCTION_MEMBER, member.oid_of(*number, true));
            add(part, whole, kind);
            add(part, (FUNCTION, *function), 'n');
        }
    }
    for table in tables(source) {
        for key in table.family.partitioning.iter().flat_map(|partitioning| &partitioning.keys) {
            // Nothing needs a dependency on what is always there.
            let own = key.class.filter(|class| class.0 >= FIRST_OWN);
            own.iter().for_each(|class| add((RELATION, table.oid), (CLASS, *class), 'n'));
        }
    }
}
