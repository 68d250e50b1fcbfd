//! Statements about extensions.

/// What becomes of an extension.
#[derive(Clone, Debug)]
pub enum ExtensionChange {
    /// CREATE EXTENSION.
    Create {
        /// Its name.
        name: String,
        /// SCHEMA; without it, where new objects go.
        schema: Option<String>,
        /// VERSION.
        version: Option<String>,
        /// IF NOT EXISTS.
        if_not_exists: bool,
        /// CASCADE.
        cascade: bool,
    },
    /// ALTER EXTENSION … UPDATE.
    Update {
        /// Its name.
        name: String,
        /// TO.
        version: Option<String>,
    },
    /// ALTER EXTENSION … SET SCHEMA.
    SetSchema {
        /// Its name.
        name: String,
        /// Where it goes.
        schema: String,
    },
    /// DROP EXTENSION.
    Drop {
        /// Their names.
        names: Vec<String>,
        /// IF EXISTS.
        if_exists: bool,
        /// CASCADE.
        cascade: bool,
    },
}
