//! COMMENT.

use parser::{RawComment, RawObject};
use plan::{CommentObject, Ddl, QualifiedName, RelationKind, SearchKind};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::tokenizer::Span;

use crate::Resolver;

impl Resolver<'_> {
    pub fn comment(&self, raw: &RawComment) -> SqlResult<Ddl> {
        let existing = |parts: &[String]| -> SqlResult<QualifiedName> {
            self.existing_name(&self.name_of_parts(parts.to_vec(), Span::empty())?)
        };
        let object = match &raw.object {
            RawObject::Relation { kind, name } => CommentObject::Relation(relation_kind(kind)?, existing(name)?),
            RawObject::Column(parts) => {
                let Some((column, relation)) = parts.split_last().filter(|(_, relation)| !relation.is_empty()) else {
                    return Err(SqlError::new(SqlState::SyntaxError, "column name must be qualified"));
                };
                CommentObject::Column(existing(relation)?, column.clone())
            }
            RawObject::Constraint { name, domain: true, relation } => {
                CommentObject::DomainConstraint(self.existing_type_parts(relation)?, name.clone())
            }
            RawObject::Constraint { name, relation, .. } => {
                CommentObject::Constraint(existing(relation)?, name.clone())
            }
            RawObject::Operator(object) => {
                let (kind, (schema, oid)) = self.operator_object(object)?;
                CommentObject::Operator { kind, schema, oid }
            }
            RawObject::LargeObject(object) => CommentObject::LargeObject(*object),
            RawObject::Policy { name, table } => CommentObject::Policy(existing(table)?, name.clone()),
            RawObject::Named { kind, name } => {
                let only = || name.last().cloned().unwrap_or_default();
                match *kind {
                    "extension" => CommentObject::Extension(only()),
                    "text search dictionary" => CommentObject::Search(SearchKind::Dictionary, name.clone()),
                    "text search configuration" => CommentObject::Search(SearchKind::Configuration, name.clone()),
                    "schema" => CommentObject::Schema(only()),
                    "database" => CommentObject::Database(only()),
                    "role" => CommentObject::Role(only()),
                    "statistics" => CommentObject::Statistics(self.statistics_name(name)?),
                    "type" | "domain" => {
                        CommentObject::Type { domain: *kind == "domain", name: self.existing_type_parts(name)? }
                    }
                    kind if crate::ddl::missing::is_builtin(kind, &only()) || kind == "conversion" => {
                        return Err(unsupported(kind));
                    }
                    // No statement makes objects of the other kinds.
                    kind => {
                        let message = format!("{kind} \"{}\" does not exist", only());
                        return Err(SqlError::new(SqlState::UndefinedObject, message));
                    }
                }
            }
        };
        Ok(Ddl::Comment { object, text: raw.text.clone() })
    }
}

fn relation_kind(kind: &str) -> SqlResult<RelationKind> {
    match kind {
        "table" => Ok(RelationKind::Table),
        "view" => Ok(RelationKind::View),
        "materialized view" => Ok(RelationKind::MaterializedView),
        "index" => Ok(RelationKind::Index),
        "sequence" => Ok(RelationKind::Sequence),
        kind => Err(unsupported(kind)),
    }
}

fn unsupported(kind: &str) -> SqlError {
    SqlError::unsupported(format!("COMMENT ON {}", kind.to_uppercase()))
}
