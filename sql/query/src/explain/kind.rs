//! What an operator is in documents for programs: there PostgreSQL takes apart what plans as text say in one name.

/// Ways of joining that are named.
const JOINS: [&str; 5] = ["Left", "Right", "Full", "Semi", "Anti"];

/// The properties that say what an operator is.
pub(super) fn properties(name: &str) -> Vec<(&'static str, String)> {
    if matches!(name, "Insert" | "Update" | "Delete" | "Merge") {
        return vec![("Node Type", "ModifyTable".to_owned()), ("Operation", name.to_owned())];
    }
    if let Some(kind) = name.strip_suffix("Aggregate") {
        return aggregate(kind);
    }
    if name == "Nested Loop" || name.ends_with(" Join") {
        return join(name);
    }
    vec![("Node Type", name.to_owned())]
}

/// `Finalize Hash`, before "Aggregate".
fn aggregate(kind: &str) -> Vec<(&'static str, String)> {
    let (mode, strategy) = kind.split_once(' ').unwrap_or(("Simple", kind));
    let strategy = match strategy {
        "Hash" => "Hashed",
        "Group" => "Sorted",
        "Mixed" => "Mixed",
        _ => "Plain",
    };
    let properties = [("Node Type", "Aggregate"), ("Strategy", strategy), ("Partial Mode", mode)];
    properties.map(|(name, value)| (name, value.to_owned())).to_vec()
}

fn join(name: &str) -> Vec<(&'static str, String)> {
    let method = name.strip_suffix(" Join").unwrap_or(name);
    let named = JOINS.iter().find_map(|how| Some((method.strip_suffix(how)?.trim_end(), *how)));
    let (method, how) = named.unwrap_or((method, "Inner"));
    let method = if method == "Nested Loop" { method.to_owned() } else { format!("{method} Join") };
    vec![("Node Type", method), ("Join Type", how.to_owned())]
}

#[cfg(test)]
mod tests {
    use super::properties;

    #[test]
    fn operators_are_described_as_in_postgresql() {
        let shown = |name: &str| {
            let values = properties(name).into_iter().map(|(_, value)| value);
            values.collect::<Vec<_>>().join(", ")
        };
        assert_eq!(shown("Insert"), "ModifyTable, Insert");
        assert_eq!(shown("Aggregate"), "Aggregate, Plain, Simple");
        assert_eq!(shown("Finalize HashAggregate"), "Aggregate, Hashed, Finalize");
        assert_eq!(shown("Hash Join"), "Hash Join, Inner");
        assert_eq!(shown("Hash Left Join"), "Hash Join, Left");
        assert_eq!(shown("Nested Loop Anti Join"), "Nested Loop, Anti");
        assert_eq!(shown("Nested Loop"), "Nested Loop, Inner");
        assert_eq!(shown("Seq Scan"), "Seq Scan");
    }
}
