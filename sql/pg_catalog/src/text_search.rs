//! `pg_ts_config`, `pg_ts_config_map`, `pg_ts_dict`, `pg_ts_parser` and `pg_ts_template`: what is built in, and what schemas have of
//! their own.

use catalog::SchemaDescriptor;
use types::{
    Datum, Oid,
    quote::quote_identifier,
    textsearch::{Configuration, Dictionary, DictionaryOption, Template, parser::Kind},
};

use crate::{Rows, Source, name, oid};

/// The parser and the functions that PostgreSQL calls for it: start, next token, end, headline, kinds of tokens.
const PARSER: u32 = 3722;
const PARSER_FUNCTIONS: [u32; 5] = [3717, 3718, 3719, 3720, 3721];

/// One of these tables.
pub(crate) fn fill(table: &str, source: &Source<'_>, rows: &mut Rows) {
    match table {
        "pg_ts_config" => fill_configurations(source, rows),
        "pg_ts_config_map" => fill_mappings(source, rows),
        "pg_ts_dict" => fill_dictionaries(source, rows),
        "pg_ts_parser" => fill_parsers(rows),
        "pg_ts_template" => fill_templates(rows),
        _ => {}
    }
}

fn schemas<'s>(source: &'s Source<'_>) -> impl Iterator<Item = &'s SchemaDescriptor> {
    source.catalog.extended_schemas().map(|schema| &**schema)
}

fn fill_configurations(source: &Source<'_>, rows: &mut Rows) {
    let mut add = |number: Oid, called: &str, [schema, owner]: [Oid; 2]| {
        rows.add([
            ("oid", oid(number)),
            ("cfgname", name(called)),
            ("cfgnamespace", oid(schema)),
            ("cfgowner", oid(owner)),
            ("cfgparser", Datum::Oid(PARSER)),
        ]);
    };
    for found in Configuration::built_in() {
        add(found.oid(), found.name().unwrap_or_default(), [catalog_store::PG_CATALOG, catalog_store::BOOTSTRAP_ROLE]);
    }
    for schema in schemas(source) {
        for found in &schema.text_search.configurations {
            add(found.oid, &found.name, [schema.oid, found.owner]);
        }
    }
}

fn fill_mappings(source: &Source<'_>, rows: &mut Rows) {
    let mut add = |configuration: Oid, kind: i32, dictionaries: &mut dyn Iterator<Item = Oid>| {
        for (dictionary, number) in dictionaries.zip(1..) {
            rows.add([
                ("mapcfg", oid(configuration)),
                ("maptokentype", Datum::Int4(kind)),
                ("mapseqno", Datum::Int4(number)),
                ("mapdict", oid(dictionary)),
            ]);
        }
    };
    for found in Configuration::built_in() {
        for kind in Kind::ALL {
            let dictionaries = found.dictionaries(*kind);
            add(found.oid(), kind.number(), &mut dictionaries.iter().map(Dictionary::oid));
        }
    }
    for found in schemas(source).flat_map(|schema| &schema.text_search.configurations) {
        for (kind, dictionaries) in &found.mappings {
            add(found.oid, *kind, &mut dictionaries.iter().copied());
        }
    }
}

/// Options as SQL writes them.
fn options(options: &[DictionaryOption]) -> Datum {
    let value = |option: &DictionaryOption| match option.is_number {
        true => option.value.clone(),
        false => types::quote::quote_literal(&option.value),
    };
    let option = |option: &DictionaryOption| format!("{} = {}", quote_identifier(&option.name), value(option));
    match options {
        [] => Datum::Null,
        options => Datum::text(options.iter().map(option).collect::<Vec<_>>().join(", ")),
    }
}

fn fill_dictionaries(source: &Source<'_>, rows: &mut Rows) {
    let mut add = |number: Oid, called: &str, [schema, owner]: [Oid; 2], (template, options): (Template, Datum)| {
        rows.add([
            ("oid", oid(number)),
            ("dictname", name(called)),
            ("dictnamespace", oid(schema)),
            ("dictowner", oid(owner)),
            ("dicttemplate", oid(template.oids()[0])),
            ("dictinitoption", options),
        ]);
    };
    for found in Dictionary::built_in() {
        let (template, options) = found.made_of();
        let made_of = (template, options.map_or(Datum::Null, Datum::text));
        add(
            found.oid(),
            found.name().unwrap_or_default(),
            [catalog_store::PG_CATALOG, catalog_store::BOOTSTRAP_ROLE],
            made_of,
        );
    }
    for schema in schemas(source) {
        for found in &schema.text_search.dictionaries {
            add(found.oid, &found.name, [schema.oid, found.owner], (found.template, options(&found.options)));
        }
    }
}

fn fill_parsers(rows: &mut Rows) {
    let [start, next, end, headline, kinds] = PARSER_FUNCTIONS.map(Datum::Oid);
    rows.add([
        ("oid", Datum::Oid(PARSER)),
        ("prsname", name("default")),
        ("prsnamespace", oid(catalog_store::PG_CATALOG)),
        ("prsstart", start),
        ("prstoken", next),
        ("prsend", end),
        ("prsheadline", headline),
        ("prslextype", kinds),
    ]);
}

fn fill_templates(rows: &mut Rows) {
    for template in Template::built_in() {
        let [number, init, lexize] = template.oids().map(oid);
        rows.add([
            ("oid", number),
            ("tmplname", name(template.name())),
            ("tmplnamespace", oid(catalog_store::PG_CATALOG)),
            ("tmplinit", init),
            ("tmpllexize", lexize),
        ]);
    }
}
