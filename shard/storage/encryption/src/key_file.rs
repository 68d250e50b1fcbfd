//! The operator's master keys: one on each line, in base64. The first is in force; the others open volumes that have not changed to it.

use base64::{Engine, engine::general_purpose::STANDARD};

use crate::{KEY_BYTES, Key, KeyError, random};

/// At least one master key.
pub struct KeyFile(pub(crate) Vec<Key>);

impl KeyFile {
    /// Reads the keys. Empty lines and those that begin with `#` are skipped.
    pub fn parse(text: &str) -> Result<Self, KeyError> {
        let lines = (1..).zip(text.lines().map(|line| line.trim_start_matches('\u{feff}').trim()));
        let key = |(number, line): (usize, &str)| {
            STANDARD.decode(line).ok().and_then(|key| key.try_into().ok()).ok_or(KeyError::Malformed(number))
        };
        let keys = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')).map(key);
        let keys = keys.collect::<Result<Vec<Key>, _>>()?;
        if keys.is_empty() { Err(KeyError::Empty) } else { Ok(Self(keys)) }
    }

    /// A line with a new key.
    pub fn new_line() -> String {
        STANDARD.encode(random::<KEY_BYTES>()) + "\n"
    }
}
