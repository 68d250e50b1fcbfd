//! CREATE, ALTER and DROP STATISTICS.

use catalog::Descriptor;
use parser::RawStatistics;
use plan::{Ddl, QualifiedName, StatisticsChange};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;

use crate::Resolver;

/// Most columns and expressions together.
const ITEMS_MAX: usize = 8;

impl Resolver<'_> {
    pub fn statistics(&self, raw: &RawStatistics) -> SqlResult<Ddl> {
        let change = match raw {
            RawStatistics::Create { name, if_not_exists, kinds, columns, expressions, table } => {
                let table = self.name_of_parts(table.clone(), Span::empty())?;
                check_items(columns, expressions)?;
                StatisticsChange::Create {
                    name: if name.is_empty() {
                        plan::QualifiedName { name: String::new(), ..self.existing_name(&table)? }
                    } else {
                        self.new_name(&self.name_of_parts(name.clone(), Span::empty())?)?
                    },
                    if_not_exists: *if_not_exists,
                    kinds: codes(kinds, columns.len() + expressions.len(), !expressions.is_empty())?,
                    columns: columns.clone(),
                    expressions: expressions.clone(),
                    table: self.existing_name(&table)?,
                }
            }
            RawStatistics::SetTarget { name, if_exists, target } => StatisticsChange::SetTarget {
                name: self.statistics_name(name)?,
                if_exists: *if_exists,
                target: i32::try_from((*target).clamp(-1, 10_000)).unwrap_or(-1),
            },
            RawStatistics::SetSchema { name, schema } => {
                StatisticsChange::SetSchema { name: self.statistics_name(name)?, schema: schema.clone() }
            }
            RawStatistics::Rename { name, new_name } => {
                StatisticsChange::Rename { name: self.statistics_name(name)?, new_name: new_name.clone() }
            }
            RawStatistics::Drop { names, if_exists } => {
                let names = names.iter().map(|name| self.statistics_name(name)).collect::<SqlResult<_>>()?;
                StatisticsChange::Drop { names, if_exists: *if_exists }
            }
        };
        Ok(Ddl::Statistics(Box::new(change)))
    }

    /// The name of statistics that exist, found along the search path.
    pub(crate) fn statistics_name(&self, parts: &[String]) -> SqlResult<QualifiedName> {
        let name = self.name_of_parts(parts.to_vec(), Span::empty())?;
        if let Some(schema) = name.schema {
            return Ok(QualifiedName { schema, name: name.name });
        }
        let holds = |schema: &&String| {
            self.catalog().objects().any(|object| {
                matches!(object, Descriptor::Statistics(found)
                    if found.name == name.name && self.catalog().schema_name(found.schema) == Some(schema.as_str()))
            })
        };
        let path = &self.eval_context().search_path;
        let schema = path.iter().find(holds).or_else(|| path.first()).cloned().unwrap_or_else(|| "public".to_owned());
        Ok(QualifiedName { schema, name: name.name })
    }
}

fn check_items(columns: &[String], expressions: &[String]) -> SqlResult<()> {
    if columns.len() + expressions.len() > ITEMS_MAX {
        let message = format!("cannot have more than {ITEMS_MAX} columns in statistics");
        return Err(SqlError::new(SqlState::TooManyColumns, message));
    }
    if columns.len() == 1 && expressions.is_empty() {
        let message = "extended statistics require at least 2 columns";
        return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
    }
    let repeated = |items: &[String]| items.iter().enumerate().any(|(at, item)| items[..at].contains(item));
    if repeated(columns) {
        return Err(SqlError::new(SqlState::DuplicateColumn, "duplicate column name in statistics definition"));
    }
    if repeated(expressions) {
        return Err(SqlError::new(SqlState::DuplicateColumn, "duplicate expression in statistics definition"));
    }
    Ok(())
}

/// `stxkind` of these kinds; of all if there are none.
fn codes(kinds: &[String], items: usize, expressions: bool) -> SqlResult<String> {
    if items == 1 {
        return match kinds {
            [] => Ok("e".to_owned()),
            _ => {
                let message = "when building statistics on a single expression, statistics kinds may not be specified";
                Err(SqlError::new(SqlState::SyntaxError, message))
            }
        };
    }
    let mut codes = String::new();
    for (name, code) in [("ndistinct", 'd'), ("dependencies", 'f'), ("mcv", 'm')] {
        if kinds.is_empty() || kinds.iter().any(|kind| kind == name) {
            codes.push(code);
        }
    }
    if let Some(unknown) = kinds.iter().find(|kind| !matches!(kind.as_str(), "ndistinct" | "dependencies" | "mcv")) {
        let message = format!("unrecognized statistics kind \"{unknown}\"");
        return Err(SqlError::new(SqlState::SyntaxError, message));
    }
    if expressions {
        codes.push('e');
    }
    Ok(codes)
}
