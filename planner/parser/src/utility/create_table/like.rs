//! LIKE among the definitions of CREATE TABLE.

use sql_error::SqlResult;

use super::{RelationName, refused};
use crate::cursor::Cursor;

/// One LIKE.
#[derive(Clone, Debug)]
pub struct LikeTable {
    /// Columns that are defined before it.
    pub at: usize,
    /// The table that is copied.
    pub source: RelationName,
    pub copied: Copied,
}

/// What a LIKE copies besides names, types and NOT NULL.
#[derive(Clone, Copy, Debug, Default)]
pub struct Copied {
    pub comments: bool,
    pub constraints: bool,
    pub defaults: bool,
    pub generated: bool,
    pub identity: bool,
    pub indexes: bool,
    pub statistics: bool,
    pub storage: bool,
    pub compression: bool,
}

/// Reads a LIKE behind so many columns.
pub(super) fn read(mut cursor: Cursor<'_>, at: usize) -> SqlResult<LikeTable> {
    cursor.expect("like")?;
    let source = cursor.qualified_name()?;
    let mut copied = Copied::default();
    while !cursor.at_end() {
        let include = cursor.take("including");
        if !include {
            cursor.expect("excluding")?;
        }
        let what = cursor.name()?;
        match what.as_str() {
            "all" => {
                copied = Copied {
                    comments: include,
                    constraints: include,
                    defaults: include,
                    generated: include,
                    identity: include,
                    indexes: include,
                    statistics: include,
                    storage: include,
                    compression: include,
                };
            }
            "comments" => copied.comments = include,
            "constraints" => copied.constraints = include,
            "defaults" => copied.defaults = include,
            "generated" => copied.generated = include,
            "identity" => copied.identity = include,
            "indexes" => copied.indexes = include,
            "statistics" => copied.statistics = include,
            "storage" => copied.storage = include,
            "compression" => copied.compression = include,
            _ => return Err(refused(format!("syntax error at or near \"{what}\""))),
        }
    }
    Ok(LikeTable { at, source, copied })
}
