//! The codebook of a vector index, as its descriptor keeps it. It never changes: other centroids get other entries under a new number.

use std::{fmt, sync::OnceLock};

use base64::prelude::{BASE64_STANDARD, Engine};
use serde::{Deserialize, Serialize};
use sql_error::{SqlError, SqlResult, SqlState};
use vectors::Codebook;

#[derive(Serialize, Deserialize)]
pub struct StoredCodebook {
    /// Vectors that the index had when it was trained.
    pub rows: u64,
    /// Its [distortion](Codebook::distortion) of some of them that the training has not seen.
    pub distortion: f32,
    /// In Base64.
    centroids: String,
    #[serde(skip)]
    decoded: OnceLock<Option<Codebook>>,
}

impl StoredCodebook {
    pub fn new(codebook: &Codebook, rows: u64, distortion: f32) -> Self {
        assert!(distortion.is_finite(), "JSON has no other numbers");
        Self { rows, distortion, centroids: BASE64_STANDARD.encode(codebook.to_bytes()), decoded: OnceLock::new() }
    }

    /// Decodes it at its first use.
    pub fn get(&self) -> SqlResult<&Codebook> {
        let decoded = self.decoded.get_or_init(|| Codebook::from_bytes(&BASE64_STANDARD.decode(&self.centroids).ok()?));
        decoded.as_ref().ok_or_else(|| {
            SqlError::new(SqlState::DataCorrupted, "the codebook of a vector index cannot be read")
                .with_hint("REINDEX the index.")
        })
    }
}

impl PartialEq for StoredCodebook {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other) || (self.rows, &self.centroids) == (other.rows, &other.centroids)
    }
}

/// Without the centroids, which are large and derived from users' data.
impl fmt::Debug for StoredCodebook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoredCodebook").field("rows", &self.rows).finish_non_exhaustive()
    }
}
