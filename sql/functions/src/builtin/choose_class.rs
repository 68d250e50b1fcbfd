//! Which operator class an index goes by.

use catalog::IndexMethod;
use types::Oid;

use super::{
    BuiltinOperator, Cast, OperatorClass,
    added::added_classes,
    classes::{casts, operator_classes},
};

/// Types whose classes serve values of a type that has none itself, the nearest first.
fn stand_ins(key: Oid) -> impl Iterator<Item = Oid> {
    let relabelled = match key {
        Oid::VARCHAR => Some(Oid::TEXT),
        Oid::CIDR => Some(Oid::INET),
        key if key.range_subtype().is_some() => Some(Oid::ANYRANGE),
        key if key.range_of_multirange().is_some() => Some(Oid::ANYMULTIRANGE),
        key if key.is_object_name() => Some(Oid::OID),
        key if key.is_enum() => Some(Oid::ANYENUM),
        key if key.is_row() => Some(Oid::RECORD),
        _ => None,
    };
    let array = key.element_type().map(|_| Oid::ANYARRAY);
    [Some(key), relabelled, array].into_iter().flatten()
}

/// Every class, those of extensions among them.
fn every_class() -> impl Iterator<Item = &'static OperatorClass> {
    operator_classes().chain(added_classes().map(|added| &added.class))
}

/// The class that an index of this kind has for values of a type unless it says otherwise.
pub fn default_operator_class(method: IndexMethod, key: Oid) -> Option<&'static OperatorClass> {
    let of =
        |input: Oid| every_class().find(|class| class.method == method.oid() && class.default && class.input == input);
    // As in PostgreSQL, citext takes the classes of text where it has none. These two methods store nothing.
    let as_text =
        (key == Oid::CITEXT && matches!(method, IndexMethod::Brin | IndexMethod::Spgist)).then_some(Oid::TEXT);
    stand_ins(key).chain(as_text).find_map(of)
}

/// The class of this name.
pub fn operator_class_named(method: IndexMethod, name: &str) -> Option<&'static OperatorClass> {
    every_class().find(|class| class.method == method.oid() && class.name == name)
}

/// The operator of this name between two values of a type.
pub fn operator_between(name: &str, key: Oid) -> Option<&'static BuiltinOperator> {
    let of = |input: Oid| {
        super::operators_named(name)
            .find(|operator| operator.kind == 'b' && operator.left == input && operator.right == input)
    };
    stand_ins(key).find_map(of)
}

/// Whether a class can compare values of a type: they are of its own, or are such as they are stored.
pub fn class_accepts(class: &OperatorClass, key: Oid) -> bool {
    let is_relabelled =
        |cast: Cast| (cast.source, cast.target) == (key, class.input) && (cast.method, cast.context) == ('b', 'i');
    stand_ins(key).any(|input| class.input == input) || casts().any(is_relabelled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classes_are_those_of_the_type_or_its_stand_in() {
        let name = |method, key| default_operator_class(method, key).map(|class| class.name);
        assert_eq!(name(IndexMethod::Btree, Oid::VARCHAR), Some("text_ops"));
        assert_eq!(name(IndexMethod::Btree, Oid::INT4), Some("int4_ops"));
        assert_eq!(name(IndexMethod::Gin, Oid::INT4.array_type().unwrap()), Some("array_ops"));
        assert_eq!(name(IndexMethod::Btree, Oid::CIDR), Some("inet_ops"));
        assert_eq!(name(IndexMethod::Gist, Oid::DATERANGE), Some("range_ops"));
        assert_eq!(name(IndexMethod::Btree, Oid::INT4MULTIRANGE), Some("multirange_ops"));
        assert_eq!(name(IndexMethod::Btree, Oid::JSON), None);
        let pattern = operator_class_named(IndexMethod::Btree, "varchar_pattern_ops").unwrap();
        assert!(class_accepts(pattern, Oid::VARCHAR) && !class_accepts(pattern, Oid::INT4));
    }
}
