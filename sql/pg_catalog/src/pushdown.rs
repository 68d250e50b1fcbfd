//! Of which objects rows are made, when a query tells whose rows it needs.
//!
//! [`KEYS`] lists the columns that say so. What they find is enough and may be too much: the query looks at every row again.

use std::{collections::BTreeSet, ops::RangeBounds};

use catalog::{Catalog, Descriptor};
use catalog_store::is_system_schema;
use functions::{EvalContext, relations_of_derived};
use optimizer::virtual_tables::{Extent, Wanted};
use types::{Datum, Oid};

/// What the values of a column say about the objects that its rows are made of.
#[derive(Clone, Copy, PartialEq)]
enum Finds {
    /// The object's OID, or that of a part of it.
    Object,
    /// The OID of a parent of the table, or of its index.
    Child,
    /// The OID of a table that its foreign keys refer to.
    Referencing,
    /// Its name.
    Name,
    /// The OID of its schema.
    InSchema,
    /// The name of its schema.
    InSchemaNamed,
    /// No object, but which columns of each are needed.
    Attribute,
    /// Nothing: all rows are made, and the column only tells how many are left of them.
    Anything,
}

/// Table, column, what it finds, and about how many rows share a value; those of a schema or an attribute are worked out.
const KEYS: &[(&str, &str, Finds, f64)] = &[
    ("pg_aggregate", "aggfnoid", Finds::Object, 1.0),
    ("pg_am", "oid", Finds::Anything, 1.0),
    ("pg_attrdef", "adrelid", Finds::Object, 2.0),
    ("pg_attribute", "attnum", Finds::Attribute, 0.0),
    ("pg_attribute", "attrelid", Finds::Object, 8.0),
    ("pg_class", "oid", Finds::Object, 1.0),
    ("pg_class", "relname", Finds::Name, 1.0),
    ("pg_class", "relnamespace", Finds::InSchema, 0.0),
    ("pg_class", "reltype", Finds::Object, 1.0),
    ("pg_collation", "oid", Finds::Anything, 1.0),
    ("pg_constraint", "confrelid", Finds::Referencing, 2.0),
    ("pg_constraint", "connamespace", Finds::InSchema, 0.0),
    ("pg_constraint", "conrelid", Finds::Object, 2.0),
    ("pg_constraint", "contypid", Finds::Object, 1.0),
    ("pg_constraint", "oid", Finds::Object, 1.0),
    ("pg_depend", "objid", Finds::Object, 3.0),
    ("pg_description", "objoid", Finds::Object, 1.0),
    ("pg_enum", "enumtypid", Finds::Object, 5.0),
    ("pg_index", "indexrelid", Finds::Object, 1.0),
    ("pg_index", "indrelid", Finds::Object, 2.0),
    ("pg_indexes", "schemaname", Finds::InSchemaNamed, 0.0),
    ("pg_indexes", "tablename", Finds::Name, 2.0),
    ("pg_inherits", "inhparent", Finds::Child, 2.0),
    ("pg_inherits", "inhrelid", Finds::Object, 1.0),
    ("pg_language", "oid", Finds::Anything, 1.0),
    ("pg_namespace", "nspname", Finds::Anything, 1.0),
    ("pg_namespace", "oid", Finds::Anything, 1.0),
    ("pg_opclass", "oid", Finds::Object, 1.0),
    ("pg_operator", "oid", Finds::Object, 1.0),
    ("pg_partitioned_table", "partrelid", Finds::Object, 1.0),
    ("pg_policy", "polrelid", Finds::Object, 1.0),
    ("pg_proc", "oid", Finds::Object, 1.0),
    ("pg_proc", "proname", Finds::Name, 2.0),
    ("pg_rewrite", "ev_class", Finds::Object, 1.0),
    ("pg_sequence", "seqrelid", Finds::Object, 1.0),
    ("pg_sequences", "schemaname", Finds::InSchemaNamed, 0.0),
    ("pg_sequences", "sequencename", Finds::Name, 1.0),
    ("pg_stat_all_indexes", "indexrelid", Finds::Object, 1.0),
    ("pg_stat_all_tables", "relid", Finds::Object, 1.0),
    ("pg_tables", "schemaname", Finds::InSchemaNamed, 0.0),
    ("pg_tables", "tablename", Finds::Name, 1.0),
    ("pg_trigger", "oid", Finds::Object, 1.0),
    ("pg_trigger", "tgrelid", Finds::Referencing, 2.0),
    ("pg_type", "oid", Finds::Object, 1.0),
    ("pg_type", "typname", Finds::Name, 1.0),
    ("pg_type", "typnamespace", Finds::InSchema, 0.0),
    ("pg_type", "typrelid", Finds::Object, 1.0),
    ("pg_views", "schemaname", Finds::InSchemaNamed, 0.0),
    ("pg_views", "viewname", Finds::Name, 1.0),
    ("columns", "table_name", Finds::Name, 8.0),
    ("columns", "table_schema", Finds::InSchemaNamed, 0.0),
    ("key_column_usage", "table_name", Finds::Name, 2.0),
    ("key_column_usage", "table_schema", Finds::InSchemaNamed, 0.0),
    ("referential_constraints", "constraint_schema", Finds::InSchemaNamed, 0.0),
    ("table_constraints", "table_name", Finds::Name, 2.0),
    ("table_constraints", "table_schema", Finds::InSchemaNamed, 0.0),
    ("tables", "table_name", Finds::Name, 1.0),
    ("tables", "table_schema", Finds::InSchemaNamed, 0.0),
    ("views", "table_name", Finds::Name, 1.0),
    ("views", "table_schema", Finds::InSchemaNamed, 0.0),
];

/// Those of the keys that are zero where a row refers to nothing. Such rows are not found through any object.
const OPTIONAL: [&str; 5] = ["confrelid", "conrelid", "contypid", "reltype", "typrelid"];

/// Rows of built-in things, and rows for each object of the catalog, where these are not 100 and 1.
const SIZES: &[(&str, f64, f64)] = &[
    ("pg_aggregate", 150.0, 0.0),
    ("pg_am", 7.0, 0.0),
    ("pg_amop", 900.0, 0.0),
    ("pg_amproc", 100.0, 0.0),
    ("pg_attribute", 2000.0, 8.0),
    ("pg_cast", 200.0, 0.0),
    ("pg_class", 200.0, 2.0),
    ("pg_collation", 10.0, 0.0),
    ("pg_constraint", 0.0, 2.0),
    ("pg_depend", 0.0, 3.0),
    ("pg_description", 4000.0, 0.1),
    ("pg_inherits", 0.0, 0.1),
    ("pg_language", 4.0, 0.0),
    ("pg_namespace", 4.0, 0.01),
    ("pg_opclass", 200.0, 0.0),
    ("pg_operator", 800.0, 0.0),
    ("pg_opfamily", 150.0, 0.0),
    ("pg_partitioned_table", 0.0, 0.01),
    ("pg_policy", 0.0, 0.01),
    ("pg_proc", 3000.0, 0.1),
    ("pg_range", 6.0, 0.0),
    ("pg_statistic_ext", 0.0, 0.01),
    ("pg_trigger", 0.0, 0.1),
    ("pg_type", 600.0, 2.0),
    ("columns", 2000.0, 5.0),
];

/// How many rows a table has and by what they are found.
pub fn extent(catalog: &Catalog, schema: &str, name: &str) -> Extent {
    let Some(table) = crate::virtual_table(schema, name) else { return Extent { rows: 1.0, keys: Vec::new() } };
    let known = SIZES.iter().find(|(known, ..)| *known == name);
    let (fixed, per_object) = known.map_or((100.0, 1.0), |(_, fixed, per_object)| (*fixed, *per_object));
    let rows = (fixed + per_object * catalog.len() as f64).max(1.0);
    let in_each_schema = (per_object * catalog.len() as f64 / catalog.schema_count().max(1) as f64).max(1.0);
    let keys = KEYS.iter().filter(|(known, ..)| *known == name).filter_map(|(_, column, finds, same)| {
        let same = match finds {
            Finds::InSchema | Finds::InSchemaNamed => in_each_schema,
            Finds::Attribute => rows / per_object,
            _ => *same,
        };
        Some((table.columns.iter().position(|known| known.name == *column)?, same))
    });
    Extent { rows, keys: keys.collect() }
}

/// The objects that rows are made of.
#[derive(Default)]
pub struct Pushdown<'a> {
    found: Option<Found<'a>>,
    /// The numbers of their columns that are needed, if not all.
    attributes: Option<BTreeSet<i32>>,
}

struct Found<'a> {
    objects: Vec<&'a Descriptor>,
    oids: BTreeSet<Oid>,
    names: BTreeSet<String>,
    /// What is built in is needed, whatever its OID and name.
    all_built_in: bool,
}

impl<'a> Pushdown<'a> {
    /// The objects that a query needs.
    pub fn new(catalog: &'a Catalog, eval: &EvalContext, schema: &str, name: &str, wanted: &Wanted) -> Self {
        let column = |position: usize| Some(crate::virtual_table(schema, name)?.columns.get(position)?.name);
        let finds = |position: usize| {
            let column = column(position)?;
            KEYS.iter().find(|(table, key, ..)| (*table, *key) == (name, column)).map(|(.., finds, _)| *finds)
        };
        let names_nothing = |(position, values): &&(usize, Vec<Datum>)| {
            column(*position).is_some_and(|column| OPTIONAL.contains(&column))
                && values.iter().any(|value| matches!(value, Datum::Oid(0) | Datum::Int4(0) | Datum::Int8(0)))
        };
        let known = wanted.found_by.iter().filter(|condition| !names_nothing(condition));
        let known = known.filter_map(|(position, values)| Some((finds(*position)?, values)));
        let known: Vec<(Finds, &Vec<Datum>)> = known.collect();
        let is_visible = name == "pg_class" && wanted.visible.and_then(column) == Some("oid");
        let path = is_visible.then(|| schemas_named(catalog, &eval.relation_path()));
        let schemas = known.iter().find_map(|(finds, values)| schemas_of(catalog, *finds, values)).or(path.clone());
        let found = known.iter().find_map(|(finds, values)| Found::new(catalog, *finds, values, schemas.as_ref()));
        let number = |value: &Datum| match value {
            Datum::Int2(number) => Some(i32::from(*number)),
            Datum::Int4(number) => Some(*number),
            _ => None,
        };
        let attributes = known
            .iter()
            .find(|(finds, _)| *finds == Finds::Attribute)
            .and_then(|(_, values)| values.iter().map(number).collect());
        Self { found: found.or_else(|| Some(Found::along(catalog, &path?))), attributes }
    }

    /// Whether a column with one of these numbers may be needed.
    pub(crate) fn covers_attributes(&self, numbers: impl RangeBounds<i32>) -> bool {
        self.attributes.as_ref().is_none_or(|needed| needed.range(numbers).next().is_some())
    }

    /// The objects; `None` if they are all.
    pub fn objects(&self) -> Option<&[&'a Descriptor]> {
        self.found.as_ref().map(|found| found.objects.as_slice())
    }

    /// Whether rows may be needed of something built in, or of an index in `pg_attribute`.
    pub(crate) fn covers(&self, oid: Oid, name: &str) -> bool {
        let covers = |found: &Found<'_>| found.all_built_in || found.oids.contains(&oid) || found.names.contains(name);
        self.found.as_ref().is_none_or(covers)
    }
}

impl<'a> Found<'a> {
    /// `None` if all rows are needed, or a value is of no kind that is known here. What is in other schemas than these is not needed.
    fn new(catalog: &'a Catalog, finds: Finds, values: &[Datum], schemas: Option<&BTreeSet<Oid>>) -> Option<Self> {
        let (mut oids, mut names) = (BTreeSet::new(), BTreeSet::new());
        for value in values {
            match value {
                Datum::Text(name) if matches!(finds, Finds::Name | Finds::InSchemaNamed) => {
                    names.extend([name.to_string()]);
                }
                Datum::Oid(oid) => oids.extend([Oid(*oid)]),
                // No object has a number that is none of an OID.
                Datum::Int4(number) => oids.extend(u32::try_from(*number).ok().map(Oid)),
                Datum::Int8(number) => oids.extend(u32::try_from(*number).ok().map(Oid)),
                _ => return None,
            }
        }
        let mut objects: Vec<&Descriptor> = match finds {
            Finds::Name => names.iter().flat_map(|name| named(catalog, name, schemas)).collect(),
            Finds::Object => oids.iter().flat_map(|oid| with_comments(catalog, *oid)).collect(),
            Finds::Child => oids.iter().flat_map(|oid| children(catalog, *oid)).collect(),
            Finds::Referencing => oids.iter().flat_map(|oid| referencing(catalog, *oid)).collect(),
            Finds::InSchema => in_schemas(catalog, &oids)?,
            Finds::InSchemaNamed => in_schemas(catalog, &schemas_named(catalog, &names))?,
            Finds::Attribute | Finds::Anything => return None,
        };
        objects.retain(|object| is_within(object.schema(), schemas));
        Some(Self { objects: each_once(objects), oids, names, all_built_in: false })
    }

    /// What a search path may show.
    fn along(catalog: &'a Catalog, path: &BTreeSet<Oid>) -> Self {
        let objects = each_once(path.iter().flat_map(|schema| catalog.in_schema(*schema)).collect());
        Self { objects, oids: BTreeSet::new(), names: BTreeSet::new(), all_built_in: true }
    }
}

fn each_once(mut objects: Vec<&Descriptor>) -> Vec<&Descriptor> {
    objects.sort_by_cached_key(|object| object.oid());
    objects.dedup_by_key(|object| object.oid());
    objects
}

fn schemas_named<'n>(catalog: &Catalog, names: impl IntoIterator<Item = &'n String>) -> BTreeSet<Oid> {
    names.into_iter().filter_map(|name| catalog.schema(name)).map(|schema| schema.oid).collect()
}

/// The schemas that values of a column name, if it is about schemas.
fn schemas_of(catalog: &Catalog, finds: Finds, values: &[Datum]) -> Option<BTreeSet<Oid>> {
    let schema = |value: &Datum| match value {
        Datum::Oid(oid) => Some(Some(Oid(*oid))),
        Datum::Text(name) => Some(catalog.schema(name).map(|schema| schema.oid)),
        _ => None,
    };
    let is_about_schemas = matches!(finds, Finds::InSchema | Finds::InSchemaNamed);
    let found: Option<Vec<Option<Oid>>> = values.iter().filter(|_| is_about_schemas).map(schema).collect();
    found.filter(|_| is_about_schemas).map(|found| found.into_iter().flatten().collect())
}

/// Whether a schema is one of some, if there are any; what is in no schema is within all.
fn is_within(schema: Option<Oid>, schemas: Option<&BTreeSet<Oid>>) -> bool {
    schema.is_none_or(|schema| schemas.is_none_or(|schemas| schemas.contains(&schema)))
}

/// The object that has an OID, as a type or a part too, with the comments on it.
fn with_comments(catalog: &Catalog, oid: Oid) -> Vec<&Descriptor> {
    let element = oid.element_type().unwrap_or(oid);
    // A multirange type lies beside its range type.
    let element = element.range_of_multirange().unwrap_or(element);
    let of_type = element.row_relation().unwrap_or(element);
    let comments = catalog.comments_on(oid).filter_map(|comment| catalog.get(comment));
    let derived = relations_of_derived(catalog, oid).filter_map(|whole| catalog.owner_of(whole));
    std::iter::once(oid)
        .chain((of_type != oid).then_some(of_type))
        .filter_map(|oid| catalog.owner_of(oid))
        .chain(comments)
        .chain(derived)
        .collect()
}

fn children(catalog: &Catalog, parent: Oid) -> Vec<&Descriptor> {
    let Some(Descriptor::Table(table)) = catalog.owner_of(parent) else { return Vec::new() };
    table.family.children.iter().filter_map(|child| catalog.get(*child)).collect()
}

fn referencing(catalog: &Catalog, referenced: Oid) -> Vec<&Descriptor> {
    let others = catalog.table(referenced).into_iter().flat_map(|table| table.referenced_by.iter());
    others.chain([&referenced]).filter_map(|table| catalog.get(*table)).collect()
}

/// Relations and types of some schemas; `None` if one of these is the system's, which has more than objects.
fn in_schemas<'a>(catalog: &'a Catalog, schemas: &BTreeSet<Oid>) -> Option<Vec<&'a Descriptor>> {
    let has_more = schemas.iter().any(|schema| is_system_schema(*schema));
    (!has_more).then(|| schemas.iter().flat_map(|schema| catalog.in_schema(*schema)).collect())
}

/// Relations, indexes, types and routines of a name, in some or all schemas.
fn named<'a>(catalog: &'a Catalog, name: &str, schemas: Option<&BTreeSet<Oid>>) -> Vec<&'a Descriptor> {
    let mut found: Vec<&Descriptor> = Vec::new();
    let searched: Vec<_> = match schemas {
        Some(schemas) => schemas.iter().filter_map(|schema| catalog.schema_of(*schema)).collect(),
        None => catalog.schemas().collect(),
    };
    for schema in searched {
        found.extend(catalog.relation_in(schema.oid, name));
        found.extend(catalog.index_owner(&schema.name, name).and_then(|table| catalog.get(table.oid)));
        // Array types have the name of their element with something before.
        for name in [name, name.trim_start_matches('_')] {
            let found_type = catalog.type_in(schema.oid, name);
            found.extend(found_type.and_then(|oid| catalog.get(oid.row_relation().unwrap_or(oid))));
        }
    }
    found.extend(catalog.routines_named(name).filter_map(|routine| catalog.get(routine.oid)));
    found
}
