//! Lists that are one query each.

use super::{Named, Request, fixed::Fixed, pattern::Pattern};

/// One kind of list.
#[derive(Clone, Debug, Default)]
pub(super) struct List {
    pub(super) title: String,
    pub(super) columns: String,
    pub(super) from: String,
    /// What holds for all that the list can show.
    pub(super) always: String,
    /// What holds for what users have made.
    pub(super) hidden: &'static str,
    /// Where each pattern is looked for; of several places for one pattern any will do.
    pub(super) named: Vec<&'static [Named]>,
    pub(super) order: &'static str,
    /// How an empty list is told, where it is no table.
    pub(super) none: &'static str,
    /// Whether the number of rows is told.
    pub(super) counts: bool,
}

impl From<&Fixed> for List {
    fn from(fixed: &Fixed) -> Self {
        let Fixed { title, columns, from, always, hidden, named, order, none, counts, .. } = *fixed;
        let (title, columns, from, always) = (title.to_owned(), columns.to_owned(), from.to_owned(), always.to_owned());
        Self { title, columns, from, always, hidden, named: named.to_vec(), order, none, counts }
    }
}

impl List {
    /// The query of what the patterns find; without one, of what users have made.
    pub(super) fn query(&self, request: &Request) -> String {
        let mut conditions = vec![self.always.clone()];
        if request.is_for_users() {
            conditions.push(self.hidden.to_owned());
        }
        let nothing = Pattern::default();
        for (at, places) in self.named.iter().enumerate() {
            let Some(pattern) = request.patterns.get(at).or((at == 0).then_some(&nothing)) else { break };
            let found = places.iter().map(|named| pattern.conditions(*named).join(" AND "));
            let found: Vec<String> = found.filter(|condition| !condition.is_empty()).collect();
            conditions.push(match found.len() {
                0 | 1 => found.concat(),
                _ => format!("(({}))", found.join(") OR (")),
            });
        }
        conditions.retain(|condition| !condition.is_empty());
        let condition =
            if conditions.is_empty() { String::new() } else { format!(" WHERE {}", conditions.join(" AND ")) };
        let columns = chosen(&self.columns, request.shows_more);
        format!("SELECT {columns} FROM {}{condition} ORDER BY {}", self.from, self.order)
    }
}

/// Columns with or without those that only some want: `{+…}` is for them, `{-…}` for everybody else.
fn chosen(columns: &str, shows_more: bool) -> String {
    let (mut text, mut rest) = (String::new(), columns);
    while let Some(at) = ["{+", "{-"].into_iter().filter_map(|mark| rest.find(mark)).min() {
        let (part, after) = rest[at + 1..].split_once('}').unwrap_or((&rest[at + 1..], ""));
        text.push_str(&rest[..at]);
        text.push_str(if part.starts_with('+') == shows_more { &part[1..] } else { "" });
        rest = after;
    }
    text + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::catalog::fixed::find;

    fn query(command: &str, words: &[&str]) -> String {
        let request = Request::new(command, &words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>());
        let list = find(&request.name).expect("a list");
        List::from(list).query(&request)
    }

    #[test]
    fn lists_leave_out_what_the_system_has_made() {
        let plain = query("dn", &[]);
        assert!(plain.contains("'^pg_'") && !plain.contains("Description"));
        let all = query("dnS+", &[]);
        assert!(!all.contains("'^pg_'") && all.contains("Description"));
        assert!(query("dn", &["pg*"]).contains("'^(pg.*)$'"));
    }

    #[test]
    fn a_pattern_may_fit_in_several_places() {
        assert!(query("dC", &["uuid"]).contains(") OR ("));
        assert!(!query("dAc", &["btree"]).contains("is_visible(t.oid)"));
        assert!(query("dAc", &["btree", "uuid"]).contains("is_visible(t.oid)"));
    }
}
