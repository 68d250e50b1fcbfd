//! Which columns of the answer a statement is sorted by.
//!
//! Rows that are equal there may come in any order. Where ORDER BY names something else than columns of the answer, their order
//! counts as it is.

use super::outcome::Column;

/// Places of the columns in ORDER BY. `None` without such a clause, and an empty list if one of its items is no column.
pub(super) fn sort_keys(sql: &str, columns: &[Column]) -> Option<Vec<usize>> {
    let lower = sql.to_lowercase();
    let clause = last_clause(&lower)?;
    let keys: Option<Vec<usize>> = items(clause).iter().map(|item| place(item, columns)).collect();
    Some(keys.unwrap_or_default())
}

/// What stands behind the last ORDER BY that is not in brackets.
fn last_clause(sql: &str) -> Option<&str> {
    let mut depth = 0;
    let mut found = None;
    for (at, c) in sql.char_indices() {
        match c {
            '(' => depth += 1,
            ')' => depth -= 1,
            'o' if depth == 0 && sql[at..].starts_with("order by") => found = Some(&sql[at + "order by".len()..]),
            _ => {}
        }
    }
    found
}

/// The items of an ORDER BY, without what comes behind it.
fn items(clause: &str) -> Vec<String> {
    let mut depth = 0;
    let mut items = vec![String::new()];
    for word in clause.replace(',', " , ").split_whitespace() {
        depth += word.matches('(').count() as i32 - word.matches(')').count() as i32;
        match word.trim_end_matches(';') {
            "limit" | "offset" | "fetch" | "for" if depth == 0 => break,
            "asc" | "desc" | "nulls" | "first" | "last" if depth == 0 => {}
            "," if depth == 0 => items.push(String::new()),
            word => items.last_mut().expect("there is one").push_str(word),
        }
    }
    items
}

fn place(item: &str, columns: &[Column]) -> Option<usize> {
    if let Ok(number) = item.parse::<usize>() {
        return number.checked_sub(1).filter(|at| *at < columns.len());
    }
    let name = item.rsplit('.').next().unwrap_or(item).trim_matches('"');
    let mut places = columns.iter().enumerate().filter(|(_, (column, _))| column == name).map(|(at, _)| at);
    places.next().filter(|_| places.next().is_none())
}
