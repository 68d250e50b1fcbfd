//! Plans as JSON, with PostgreSQL's names, for the programs that read them.

use serde_json::{Map, Value, json};

use super::{Explained, Figure, Note, Showing, kind};

impl Explained {
    /// The document that EXPLAIN (FORMAT JSON) answers.
    pub fn json(&self, showing: Showing) -> Value {
        let mut document = Map::new();
        document.insert("Plan".to_owned(), self.note.json(showing, None));
        for (name, figure) in &self.figures {
            let value = match figure {
                Figure::Count(count) => json!(count),
                Figure::Time(time) => json!(rounded(Figure::milliseconds(*time))),
            };
            document.insert((*name).to_owned(), value);
        }
        Value::Array(vec![Value::Object(document)])
    }
}

impl Note {
    fn json(&self, showing: Showing, relationship: Option<&str>) -> Value {
        let mut node = Map::new();
        let mut put = |name: &str, value: Value| node.insert(name.to_owned(), value);
        let (kind, object) = self.title.split_once(" on ").map_or((&*self.title, None), |(kind, on)| (kind, Some(on)));
        let (kind, index) = kind.split_once(" using ").map_or((kind, None), |(kind, index)| (kind, Some(index)));
        for (name, value) in kind::properties(kind) {
            put(name, json!(value));
        }
        if let Some(relationship) = self.label.or(relationship) {
            put("Parent Relationship", json!(relationship));
        }
        if let Some(index) = index {
            put("Index Name", json!(index));
        }
        if let Some(object) = object {
            let (relation, alias) = object.split_once(' ').map_or((object, None), |(name, alias)| (name, Some(alias)));
            let (schema, relation) =
                relation.split_once('.').map_or((None, relation), |(schema, name)| (Some(schema), name));
            put("Relation Name", json!(relation));
            if let Some(schema) = schema {
                put("Schema", json!(schema));
            }
            put("Alias", json!(alias.unwrap_or(relation)));
        }
        if showing.costs {
            let (rows, width) = self.expectation();
            put("Startup Cost", json!(0.0));
            put("Total Cost", json!(rounded(self.cost())));
            put("Plan Rows", json!(rows.max(1.0).round() as u64));
            put("Plan Width", json!(width));
        }
        if showing.analyze {
            let (time, rows) = self.counted(showing);
            if let Some(time) = time {
                put("Actual Total Time", json!(rounded(time)));
            }
            if let Some(rows) = rows {
                put("Actual Rows", json!(rows));
                put("Actual Loops", json!(1));
            }
            if let Some(scan) = self.scan().filter(|_| showing.verbose) {
                put("Shard Fragments", scan.figures().json().into());
            }
        }
        if showing.verbose && !self.output.is_empty() {
            put("Output", json!(self.output_names()));
        }
        let details: Vec<String> = self.all_details().collect();
        for (name, value) in details.iter().filter_map(|detail| detail.trim().split_once(": ")) {
            put(name, json!(value));
        }
        if !self.children.is_empty() {
            let sides = ["Outer", "Inner"];
            let child = |(at, child): (usize, &Self)| child.json(showing, Some(sides[at.min(1)]));
            put("Plans", self.children.iter().enumerate().map(child).collect());
        }
        Value::Object(node)
    }
}

fn rounded(value: f64) -> f64 {
    (value * 1000.0).round() / 1000.0
}
