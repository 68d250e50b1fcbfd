//! The document of EXPLAIN as XML and as YAML, laid out as PostgreSQL does it.

use std::fmt::Write;

use serde_json::{Map, Value};

/// As YAML: a list with one entry.
pub fn yaml(document: &Value) -> String {
    let mut out = String::new();
    list(&mut out, document, 0);
    out
}

/// Each entry of a list behind a dash, at a column.
fn list(out: &mut String, entries: &Value, column: usize) {
    for (at, entry) in entries.as_array().into_iter().flatten().enumerate() {
        if at > 0 {
            break_line(out, column);
        }
        out.push_str("- ");
        match entry {
            Value::Object(properties) => mapping(out, properties, column + 2),
            scalar => push(out, scalar),
        }
    }
}

/// The first property stands where the text has got, the others begin at a column.
fn mapping(out: &mut String, properties: &Map<String, Value>, column: usize) {
    for (at, (name, value)) in properties.iter().enumerate() {
        if at > 0 {
            break_line(out, column);
        }
        out.push_str(name);
        out.push_str(": ");
        match value {
            Value::Object(properties) => {
                break_line(out, column + 2);
                mapping(out, properties, column + 2);
            }
            Value::Array(_) => {
                break_line(out, column + 2);
                list(out, value, column + 2);
            }
            scalar => push(out, scalar),
        }
    }
}

fn break_line(out: &mut String, column: usize) {
    let _ = write!(out, "\n{:column$}", "");
}

/// Texts in JSON's quotes, which YAML reads as well.
fn push(out: &mut String, scalar: &Value) {
    let _ = write!(out, "{scalar}");
}

/// As XML, in PostgreSQL's name space.
pub fn xml(document: &Value) -> String {
    let mut out = "<explain xmlns=\"http://www.postgresql.org/2009/explain\">\n".to_owned();
    for query in document.as_array().into_iter().flatten() {
        element(&mut out, "Query", query, 1);
    }
    out.push_str("</explain>");
    out
}

/// One element on lines of its own.
fn element(out: &mut String, name: &str, value: &Value, depth: usize) {
    let plain = |c: char| if c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.') { c } else { '-' };
    let tag: String = name.chars().map(plain).collect();
    let indent = 2 * depth;
    let _ = write!(out, "{:indent$}<{tag}>", "");
    match value {
        Value::Object(properties) => {
            out.push('\n');
            properties.iter().for_each(|(name, value)| element(out, name, value, depth + 1));
            let _ = write!(out, "{:indent$}", "");
        }
        Value::Array(entries) => {
            out.push('\n');
            let name = |entry: &Value| if entry.is_object() { "Plan" } else { "Item" };
            entries.iter().for_each(|entry| element(out, name(entry), entry, depth + 1));
            let _ = write!(out, "{:indent$}", "");
        }
        Value::String(text) => escape(out, text),
        scalar => push(out, scalar),
    }
    let _ = writeln!(out, "</{tag}>");
}

fn escape(out: &mut String, text: &str) {
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '\r' => out.push_str("&#x0d;"),
            c => out.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn nested_plans_are_indented_as_in_postgresql() {
        let document =
            json!([{"Plan": {"Node Type": "Limit", "Plans": [{"Rows": 1}, {"Cond": "a < 1"}]}, "Time": 0.5}]);
        let yaml =
            "- Plan: \n    Node Type: \"Limit\"\n    Plans: \n      - Rows: 1\n      - Cond: \"a < 1\"\n  Time: 0.5";
        assert_eq!(super::yaml(&document), yaml);
        let xml = "<explain xmlns=\"http://www.postgresql.org/2009/explain\">
  <Query>
    <Plan>
      <Node-Type>Limit</Node-Type>
      <Plans>
        <Plan>
          <Rows>1</Rows>
        </Plan>
        <Plan>
          <Cond>a &lt; 1</Cond>
        </Plan>
      </Plans>
    </Plan>
    <Time>0.5</Time>
  </Query>
</explain>";
        assert_eq!(super::xml(&document), xml);
    }
}
