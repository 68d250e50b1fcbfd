//! Rules, and what they make of statements.

use catalog::{RuleDescriptor, TriggerEnabled, TriggerEvent};

use crate::{CursorName, QualifiedName, Statement, TableScan};

/// CREATE RULE.
#[derive(Clone, Debug)]
pub struct CreateRule {
    /// Its table or view.
    pub relation: QualifiedName,
    /// OR REPLACE.
    pub or_replace: bool,
    /// The rule, without an OID.
    pub rule: RuleDescriptor,
}

/// DROP, ALTER and COMMENT ON RULE.
#[derive(Clone, Debug)]
pub struct AlterRule {
    /// Its table or view.
    pub relation: QualifiedName,
    /// Its name.
    pub name: String,
    /// What becomes of it.
    pub change: RuleChange,
}

/// An INSERT, UPDATE or DELETE as rules have left it: statements that run one after the other.
#[derive(Clone, Debug)]
pub struct Rewritten {
    /// The statements.
    pub parts: Vec<Statement>,
    /// Which of them answers rows and how many were changed; none where all of it became something else.
    pub answers: Option<usize>,
    /// What the statement was.
    pub event: TriggerEvent,
    /// Its WHERE CURRENT OF, and its target.
    pub cursor: Option<(CursorName, TableScan)>,
}

impl Rewritten {
    /// The first WITH query of a rule's statement: the rows that the change is about. Its own WITH is that of the change.
    pub const ROWS: &str = "*rule";
    /// With a cursor that WITH ends with this query, which stands for the cursor's row until its statement begins.
    pub const CURSOR_ROW: &str = "*cursor";
}

/// What becomes of a rule.
#[derive(Clone, Debug)]
pub enum RuleChange {
    /// DROP RULE.
    Drop {
        /// IF EXISTS
        if_exists: bool,
        /// CASCADE
        cascade: bool,
    },
    /// ALTER RULE … RENAME TO.
    Rename(String),
    /// ALTER TABLE … ENABLE / DISABLE RULE.
    Enable(TriggerEnabled),
    /// COMMENT ON RULE.
    Comment(Option<String>),
}
