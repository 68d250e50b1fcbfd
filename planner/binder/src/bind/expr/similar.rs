//! What somebody may have meant who names a column that does not exist.
//!
//! Names count as similar as PostgreSQL takes them: up to three letters may be wrong, and no more than half of the name.
//! With a table in front its name's mistakes count, too. More than two columns that are equally close are none.

use types::edit_distance::distance;

use crate::bind::scope::Scope;

/// Mistakes in a name before it is another one.
const MISTAKES_MAX: usize = 3;

/// The columns that are closest so far.
#[derive(Default)]
struct Closest<'s> {
    /// Table and column; two at most.
    found: Vec<(&'s str, &'s str)>,
    distance: usize,
}

impl<'s> Closest<'s> {
    fn offer(&mut self, table: &'s str, column: &'s str, distance: usize) {
        if distance < self.distance {
            (self.found, self.distance) = (vec![(table, column)], distance);
        } else if distance == self.distance && distance <= MISTAKES_MAX {
            if self.found.len() == 2 {
                // So many are equally close that only a closer one would help.
                self.found.clear();
                self.distance = distance.saturating_sub(1);
            } else {
                self.found.push((table, column));
            }
        }
    }
}

/// The hint for a name without a meaning, if something is like it.
pub(super) fn similar_column(table: Option<&str>, name: &str, scope: &Scope<'_>) -> Option<String> {
    let mut closest = Closest { found: Vec::new(), distance: MISTAKES_MAX + 1 };
    let mut level = Some(scope);
    while let Some(scope) = level {
        for column in scope.columns.iter().filter(|column| !column.is_hidden()) {
            let Some(of) = column.table.map(|at| scope.tables[at].alias.as_str()) else { continue };
            let strayed = table.map_or(0, |table| distance(table, of));
            let wrong = distance(&column.name, name);
            if wrong <= name.len() / 2 {
                closest.offer(of, &column.name, wrong + strayed);
            }
        }
        level = scope.parent;
    }
    let shown = |(table, column): &(&str, &str)| format!("the column \"{table}.{column}\"");
    let found: Vec<String> = closest.found.iter().map(shown).collect();
    (!found.is_empty()).then(|| format!("Perhaps you meant to reference {}.", found.join(" or ")))
}
