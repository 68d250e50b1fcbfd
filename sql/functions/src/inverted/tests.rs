//! Whatever satisfies an operator has the terms that are wanted for it.

use proptest::{collection::vec, prelude::*, sample::select};
use types::{CastContext, Datum, FormatSettings, SqlType, datetime::Now, text::parse_datum};

use super::*;
use crate::{EvalContext, Function, all_functions, extension_functions};

const TEXTS: Oid = Oid(1009);

fn value(oid: Oid, text: &str) -> Datum {
    parse_datum(SqlType::new(oid), text, &FormatSettings::default(), Now(0), CastContext::Explicit).expect(text)
}

fn operators() -> impl Iterator<Item = &'static Function> {
    all_functions().chain(extension_functions()).filter(|function| function.operator.is_some())
}

fn has(terms: &[Vec<u8>], wanted: &Wanted) -> bool {
    match wanted {
        Wanted::Term(term) => terms.contains(term),
        Wanted::Prefix(start) => terms.iter().any(|term| term.starts_with(start)),
        Wanted::Between(low, high) => terms.iter().any(|term| low <= term && term <= high),
        Wanted::All(parts) => parts.iter().all(|part| has(terms, part)),
        Wanted::Any(parts) => parts.iter().any(|part| has(terms, part)),
        Wanted::AtLeast(count, parts) => parts.iter().filter(|part| has(terms, part)).count() >= *count,
    }
}

/// Tries every operator between the two types that the terms serve, from either side.
fn check(terms: Terms, (key_type, key): (Oid, &str), (other_type, other): (Oid, &str)) {
    let (key, other) = (value(key_type, key), value(other_type, other));
    let takes = |declared: Oid, given: Oid| match declared {
        Oid::ANYARRAY => given == TEXTS,
        Oid::ANYRANGE => given.range_subtype().is_some(),
        Oid::ANYMULTIRANGE => given.range_of_multirange().is_some(),
        Oid::ANYELEMENT => matches!(given, Oid::INT4 | Oid::NUMERIC),
        _ => declared == given,
    };
    let mut tried = 0;
    for (operator, indexed) in operators().flat_map(|operator| [(operator, 0), (operator, 1)]) {
        let fits = || takes(operator.args[indexed], key_type) && takes(operator.args[1 - indexed], other_type);
        if !(terms.serve(operator, indexed) && fits()) {
            continue;
        }
        let args = if indexed == 0 { [key.clone(), other.clone()] } else { [other.clone(), key.clone()] };
        let holds = matches!((operator.eval)(&EvalContext::without_session(), &args), Ok(Datum::Bool(true)));
        let wanted = terms.wanted(&EvalContext::without_session(), operator, indexed, &other).expect("terms");
        let found = wanted.is_none_or(|wanted| has(&terms.of_value(&key).expect("terms"), &wanted));
        assert!(found || !holds, "{} misses {key:?} for {other:?}", operator.name);
        tried += 1;
    }
    assert!(tried > 0);
}

/// Few, so that they meet; two differ only where terms are cut.
fn word() -> impl Strategy<Value = String> {
    let long = "x".repeat(TERM_BYTES_MAX);
    select(vec![
        "a".to_owned(),
        "ab".to_owned(),
        "b".to_owned(),
        "é".to_owned(),
        format!("{long}1"),
        format!("{long}2"),
    ])
}

fn query() -> impl Strategy<Value = String> {
    let leaf = (word(), select(&["", ":*", ":A"][..])).prop_map(|(word, more)| format!("{word}{more}"));
    leaf.prop_recursive(3, 8, 2, |inner| {
        let both = (inner.clone(), select(&["&", "|", "<->"][..]), inner.clone());
        prop_oneof![
            both.prop_map(|(a, operator, b)| format!("({a} {operator} {b})")),
            inner.prop_map(|a| format!("!{a}"))
        ]
    })
}

fn array() -> impl Strategy<Value = String> {
    vec(prop_oneof![4 => word(), 1 => Just("NULL".to_owned())], 0..4).prop_map(|all| format!("{{{}}}", all.join(",")))
}

fn json() -> impl Strategy<Value = String> {
    let plain = select(&["1", "1.0", "2", "null", "true"][..]).prop_map(str::to_owned);
    prop_oneof![plain, word().prop_map(|word| format!("\"{word}\""))].prop_recursive(3, 8, 3, |inner| {
        let member = (word(), inner.clone()).prop_map(|(key, value)| format!("\"{key}\": {value}"));
        prop_oneof![
            vec(inner, 0..3).prop_map(|all| format!("[{}]", all.join(","))),
            vec(member, 0..3).prop_map(|all| format!("{{{}}}", all.join(","))),
        ]
    })
}

fn store() -> impl Strategy<Value = String> {
    let pair = (word(), select(&["1", "2", "NULL"][..])).prop_map(|(key, value)| format!("{key}=>{value}"));
    vec(pair, 0..4).prop_map(|all| all.join(","))
}

/// Near to each other, near the borders of cells, or anywhere.
fn bound() -> impl Strategy<Value = i32> {
    prop_oneof![-20..20_i32, 4080..4110_i32, -2_000_000_000..2_000_000_000_i32]
}

fn range() -> impl Strategy<Value = String> {
    (bound(), bound(), 0..8_u8).prop_map(|(a, b, form)| {
        let (low, high) = (a.min(b), a.max(b));
        match form {
            0 => "empty".to_owned(),
            1 => format!("(,{high})"),
            2 => format!("({low},)"),
            3 => format!("[{low},{low}]"),
            4 => format!("({low},{high}]"),
            _ => format!("[{low},{high})"),
        }
    })
}

/// A condition of a JSON path whose operands begin at `head`.
fn predicate(head: &'static str) -> impl Strategy<Value = String> {
    let step = prop_oneof![
        3 => word().prop_map(|key| format!(".\"{key}\"")),
        1 => select(&["[*]", "[0]", ".*", ".**", ".size()", " ? (@ == 1)", " ? (@.a == 2)"][..]).prop_map(str::to_owned),
    ];
    let literal = select(&["1", "2.0", "null", "true", "\"a\""][..]);
    let leaf = (vec(step, 0..3), select(&["==", "==", "!="][..]), literal)
        .prop_map(move |(steps, operator, literal)| format!("{head}{} {operator} {literal}", steps.concat()));
    leaf.prop_recursive(2, 4, 2, |inner| {
        let both = (inner.clone(), select(&["&&", "||"][..]), inner.clone());
        prop_oneof![
            both.prop_map(|(a, operator, b)| format!("({a}) {operator} ({b})")),
            inner.prop_map(|a| format!("!({a})"))
        ]
    })
}

proptest! {
    #[test]
    fn members_find_every_match_of_a_path(key in json(), whole in predicate("$"), filter in predicate("@")) {
        let paths = [format!("strict {whole}"), whole, format!("$ ? ({filter})"), format!("exists($.a ? ({filter}))")];
        for key in [format!("{{\"a\": {key}}}"), key] {
            for path in &paths {
                check(Terms::Members, (Oid::JSONB, &key), (Oid::JSONPATH, path));
            }
        }
    }

    #[test]
    fn trigrams_find_every_similar_text(
        query in "[a-fÉ]{0,14}( [a-c]{1,4})?",
        kept in 0..20usize,
        more in "[a-f -]{0,4}",
    ) {
        let start: String = query.chars().take(kept).collect();
        let end: String = query.chars().skip(kept + 3).collect();
        for text in [format!("{start}{more}"), format!("{more}{end}"), format!("{start}{more}{end}")] {
            check(Terms::Trigrams, (Oid::TEXT, &text), (Oid::TEXT, &query));
        }
    }

    #[test]
    fn trigrams_find_texts_that_share_only_the_ends_of_words(words in vec("[a-fÉ]{2,9}", 1..4), blank in "[ -]") {
        let start = |word: &String| word.chars().take(2).collect::<String>();
        let end = |word: &String| word.chars().skip(word.chars().count() - 2).collect::<String>();
        let starts: Vec<String> = words.iter().map(start).collect();
        let both: Vec<String> = words.iter().map(|word| format!("{}{}", start(word), end(word))).collect();
        for text in [starts, both] {
            check(Terms::Trigrams, (Oid::TEXT, &text.join(blank.as_str())), (Oid::TEXT, &words.join(" ")));
        }
    }

    #[test]
    fn lexemes_find_every_match(words in vec(word(), 0..5), query in query()) {
        let vector: Vec<String> = words.iter().zip(1..).map(|(word, at)| format!("{word}:{at}A")).collect();
        check(Terms::Lexemes, (Oid::TSVECTOR, &vector.join(" ")), (Oid::TSQUERY, &query));
    }

    #[test]
    fn cells_find_every_match(key in range(), other in range(), more in range(), element in bound()) {
        let (element, several) = (element.to_string(), format!("{{{other},{more}}}"));
        for (range_type, subtype) in [(Oid::INT4RANGE, Oid::INT4), (Oid::NUMRANGE, Oid::NUMERIC)] {
            for other in [(range_type, &*other), (range_type, &*key), (subtype, &*element)] {
                check(Terms::Cells, (range_type, &key), other);
            }
        }
        check(Terms::Cells, (Oid::INT4RANGE, &key), (Oid::INT4MULTIRANGE, &several));
        for other in [(Oid::INT4RANGE, &*key), (Oid::INT4, &*element)] {
            check(Terms::Cells, (Oid::INT4MULTIRANGE, &several), other);
        }
    }

    #[test]
    fn label_paths_find_every_match(
        key in vec(word(), 0..4),
        other in vec(word(), 0..3),
        items in vec(select(&["a", "ab", "a*", "A@", "!b", "a|b", "a{0,1}", "*"][..]), 1..4),
    ) {
        let (key, other, pattern) = (key.join("."), other.join("."), items.join("."));
        for other in [(Oid::LTREE, &*other), (Oid::LTREE, &*key), (Oid::LQUERY, &*pattern)] {
            check(Terms::LabelPath, (Oid::LTREE, &key), other);
        }
    }

    #[test]
    fn elements_find_every_match(key in array(), other in array()) {
        check(Terms::Elements, (TEXTS, &key), (TEXTS, &other));
    }

    #[test]
    fn members_find_every_match(key in json(), other in json(), name in word(), names in array()) {
        let within = format!("[{key}, {other}]");
        for (key, other) in [(&key, &other), (&key, &key), (&within, &other), (&within, &format!("[{other}]"))] {
            check(Terms::Members, (Oid::JSONB, key), (Oid::JSONB, other));
        }
        check(Terms::Members, (Oid::JSONB, &key), (Oid::TEXT, &name));
        check(Terms::Members, (Oid::JSONB, &key), (TEXTS, &names));
    }

    #[test]
    fn pairs_find_every_match(key in store(), other in store(), name in word(), names in array()) {
        for other in [(Oid::HSTORE, &*other), (Oid::TEXT, &name), (TEXTS, &names)] {
            check(Terms::Members, (Oid::HSTORE, &key), other);
        }
    }

    #[test]
    fn trigrams_find_every_match(text in "[aAÉ%]{0,8}", pattern in r"%(a|A|é|É|_|%|\\%){0,5}%") {
        check(Terms::Trigrams, (Oid::TEXT, &text), (Oid::TEXT, &pattern));
    }
}

#[test]
fn what_lacks_a_term_is_left_out() {
    let found = |terms: Terms, name: &str, key: Datum, other: Datum| {
        let operator = operators().find(|operator| operator.name == name).expect(name);
        let wanted = terms.wanted(&EvalContext::without_session(), operator, 0, &other).expect("terms");
        has(&terms.of_value(&key).expect("terms"), &wanted.expect("some"))
    };
    assert!(!found(Terms::Lexemes, "ts_match_vq", value(Oid::TSVECTOR, "a b"), value(Oid::TSQUERY, "a & c:* & !b")));
    assert!(!found(
        Terms::Members,
        "jsonb_contains",
        value(Oid::JSONB, r#"{"a": 1}"#),
        value(Oid::JSONB, r#"{"b": 1}"#)
    ));
    assert!(!found(Terms::Elements, "arrayoverlap", value(TEXTS, "{a,NULL}"), value(TEXTS, "{b,NULL}")));
    assert!(!found(Terms::Trigrams, "textlike", Datum::text("shard"), Datum::text("%hare%")));
    // One trigram in common is too few.
    assert!(!found(Terms::Trigrams, "similarity_op", Datum::text("xxa42xx"), Datum::text("c4ca4238a0b8")));
    // The padded trigrams of these two words alone would reach the threshold.
    assert!(!found(Terms::Trigrams, "similarity_op", Datum::text("1234"), Datum::text("quartely budget")));
    assert!(!found(Terms::Trigrams, "similarity_op", Datum::text("1234"), Datum::text("house")));
    assert!(!found(Terms::Trigrams, "word_similarity_commutator_op", Datum::text("a post"), Datum::text("postgres")));
    assert!(!found(Terms::Cells, "range_contains_elem", value(Oid::INT4RANGE, "[800,810)"), Datum::Int4(775)));
    assert!(!found(Terms::Cells, "range_overlaps", value(Oid::NUMRANGE, "[1,2)"), value(Oid::NUMRANGE, "[50,)")));
    assert!(!found(Terms::LabelPath, "ltree_risparent", value(Oid::LTREE, "a70.b"), value(Oid::LTREE, "a7")));
    assert!(!found(Terms::LabelPath, "ltq_regex", value(Oid::LTREE, "a.c"), value(Oid::LQUERY, "a.b.*")));
    let json = || value(Oid::JSONB, r#"{"a": 1, "b": [{"c": 2}]}"#);
    assert!(!found(Terms::Members, "jsonb_path_match_opr", json(), value(Oid::JSONPATH, "$.a == 2 || 1 == $.b.c")));
    assert!(!found(Terms::Members, "jsonb_path_exists_opr", json(), value(Oid::JSONPATH, "$.b[*] ? (@.c == 1)")));
}
