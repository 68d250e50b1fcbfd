//! Rows find their partition, bounds do not overlap, and what is pruned holds no row that counts.

use proptest::prelude::*;
use types::{Datum, FormatSettings, Oid, SqlType, compare::compare};

use super::*;

fn partitioning(strategy: PartitionStrategy, types: &[Oid]) -> Partitioning {
    let key = |oid: &Oid| PartitionKey {
        column: None,
        expression: None,
        sql_type: SqlType::new(*oid),
        collation: None,
        class: None,
        hash: None,
    };
    Partitioning { strategy, keys: types.iter().map(key).collect() }
}

fn list(values: &[Option<&str>]) -> PartitionBound {
    PartitionBound::List(values.iter().map(|value| value.map(str::to_owned)).collect())
}

fn ends(text: &str) -> Vec<RangeValue> {
    let value = |part: &str| match part {
        "min" => RangeValue::Min,
        "max" => RangeValue::Max,
        value => RangeValue::Value(value.to_owned()),
    };
    text.split(',').map(value).collect()
}

fn range(from: &str, to: &str) -> PartitionBound {
    PartitionBound::Range { from: ends(from), to: ends(to) }
}

fn pairs() -> (Partitioning, Vec<PartitionBound>) {
    let bounds = vec![
        range("5,min", "6,3"),
        PartitionBound::Default,
        range("1,min", "1,max"),
        range("2,3", "2,7"),
        range("3,3", "4,max"),
        range("min,min", "0,3"),
        range("100,3", "max,max"),
    ];
    (partitioning(PartitionStrategy::Range, &[Oid::INT4, Oid::INT4]), bounds)
}

#[test]
fn rows_are_found_by_value_range_and_default() {
    let (partitioning, bounds) = pairs();
    let bounds = Bounds::new(&partitioning, &bounds).expect("bounds");
    let find = |a, b| bounds.find(&[Datum::Int4(a), Datum::Int4(b)]).expect("a partition");
    for (a, b, partition) in [
        (5, -9, 0),
        (6, 2, 0),
        (6, 3, 1),
        (1, 7, 2),
        (2, 2, 1),
        (2, 6, 3),
        (4, 900, 4),
        (0, 2, 5),
        (100, 2, 1),
        (200, 0, 6),
    ] {
        assert_eq!(find(a, b), Some(partition), "({a}, {b})");
    }
    assert_eq!(bounds.find(&[Datum::Int4(5), Datum::Null]).expect("NULL"), Some(1));
    assert_eq!(bounds.order(), [5, 2, 3, 4, 0, 6, 1]);
}

#[test]
fn lists_take_null_only_if_they_say_so() {
    let partitioning = partitioning(PartitionStrategy::List, &[Oid::TEXT]);
    let known = [list(&[Some("b"), None]), list(&[Some("a")])];
    let bounds = Bounds::new(&partitioning, &known).expect("bounds");
    assert_eq!(bounds.find(&[Datum::Null]).expect("NULL"), Some(0));
    assert_eq!(bounds.find(&[Datum::text("a")]).expect("a"), Some(1));
    assert_eq!(bounds.find(&[Datum::text("c")]).expect("c"), None);
    assert_eq!(bounds.order(), [1, 0]);
}

#[test]
fn misfits_name_the_partition_in_the_way() {
    let partitioning = partitioning(PartitionStrategy::Range, &[Oid::INT4]);
    let known = [range("min", "1"), range("1", "10"), range("20", "30")];
    let bounds = Bounds::new(&partitioning, &known).expect("bounds");
    let check = |bound: &PartitionBound| {
        check_new_bound(&bounds, &["a", "b", "c"], NewBound { name: "new", bound }).map_err(|(error, place)| {
            let detail = error.fields().detail.clone().unwrap_or_default();
            format!("{place}: {}{detail}", error.message())
        })
    };
    assert_eq!(check(&range("10", "20")), Ok(()));
    assert_eq!(check(&range("9", "max")), Err("0: partition \"new\" would overlap partition \"b\"".to_owned()));
    assert_eq!(check(&range("10", "25")), Err("1: partition \"new\" would overlap partition \"c\"".to_owned()));
    let empty = "Specified lower bound (15) is greater than or equal to upper bound (15).";
    assert_eq!(check(&range("15", "15")), Err(format!("0: empty range bound specified for partition \"new\"{empty}")));
}

#[test]
fn moduli_are_factors_of_each_other() {
    let partitioning = partitioning(PartitionStrategy::Hash, &[Oid::INT4]);
    let hash = |modulus, remainder| PartitionBound::Hash { modulus, remainder };
    let bounds = Bounds::new(&partitioning, &[hash(4, 2), hash(8, 0)]).expect("bounds");
    let fits = |bound| check_new_bound(&bounds, &["a", "b"], NewBound { name: "new", bound: &bound }).is_ok();
    assert!(fits(hash(8, 4)) && fits(hash(2, 1)) && fits(hash(16, 5)));
    assert!(!fits(hash(3, 1)) && !fits(hash(12, 1)) && !fits(hash(8, 6)) && !fits(hash(2, 0)));
}

#[test]
fn conditions_read_as_in_postgresql() {
    let (partitioning, known) = pairs();
    let bounds = Bounds::new(&partitioning, &known).expect("bounds");
    let keys = ["a".to_owned(), "b".to_owned()];
    let format = FormatSettings::default();
    let shown = |at| all_of(&show_constraint(&bounds, at, &keys, Oid(1), &format));
    assert_eq!(shown(0), "((a IS NOT NULL) AND (b IS NOT NULL) AND (a >= 5) AND ((a < 6) OR ((a = 6) AND (b < 3))))");
    assert_eq!(shown(2), "((a IS NOT NULL) AND (b IS NOT NULL) AND (a = 1))");
    assert_eq!(shown(3), "((a IS NOT NULL) AND (b IS NOT NULL) AND (a = 2) AND (b >= 3) AND (b < 7))");
    assert_eq!(shown(4), "((a IS NOT NULL) AND (b IS NOT NULL) AND ((a > 3) OR ((a = 3) AND (b >= 3))) AND (a <= 4))");
    assert_eq!(show_bound(&partitioning, &known[5], &format), "FOR VALUES FROM (MINVALUE, MINVALUE) TO (0, 3)");
    let listed = list(&[Some("1"), Some("-2"), None]);
    let lists = super::tests::partitioning(PartitionStrategy::List, &[Oid::INT4]);
    assert_eq!(show_bound(&lists, &listed, &format), "FOR VALUES IN (1, '-2', NULL)");
}

fn fact() -> impl Strategy<Value = Fact> {
    let value = || (-2..8_i32).prop_map(Datum::Int4);
    let bound = || prop::option::of((value(), any::<bool>()));
    let equal = prop::option::weighted(0.3, prop::collection::vec(value(), 1..3));
    (equal, bound(), bound()).prop_map(|(equal, lower, upper)| Fact { equal, lower, upper })
}

fn holds(fact: &Fact, value: &Datum) -> bool {
    let same = |known: &Datum| compare(known, value).is_eq();
    let inside = |bound: &Option<(Datum, bool)>, side: std::cmp::Ordering| {
        bound.as_ref().is_none_or(|(bound, at)| compare(value, bound) == side || (*at && same(bound)))
    };
    fact.equal.as_ref().is_none_or(|values| values.iter().any(same))
        && inside(&fact.lower, std::cmp::Ordering::Greater)
        && inside(&fact.upper, std::cmp::Ordering::Less)
}

proptest! {
    #[test]
    fn no_row_that_counts_is_pruned(facts in [fact(), fact()], a in -2..8_i32, b in -2..8_i32) {
        let row = [Datum::Int4(a), Datum::Int4(b)];
        if facts.iter().zip(&row).all(|(fact, value)| holds(fact, value)) {
            let (partitioning, known) = pairs();
            let bounds = Bounds::new(&partitioning, &known).expect("bounds");
            let partition = bounds.find(&row).expect("a partition").expect("the default takes the rest");
            prop_assert!(bounds.matching(&facts).expect("partitions").contains(&partition));
        }
    }
}
