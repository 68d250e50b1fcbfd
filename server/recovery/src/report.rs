//! What a surviving volume says of itself, and the text in which that travels between machines.

use base64::{Engine, engine::general_purpose::STANDARD};
use prost::Message;

/// The first line of the text, with the version of its format and of the planner: binaries that would plan differently from the
/// same reports must refuse each other's.
const FIRST_LINE: &str = "sharddb recovery report 1";
/// The last line, by which a text that was cut off is known.
const LAST_LINE: &str = "end";

/// Which volume of which cluster a data directory is.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Identity {
    #[prost(string, tag = "1")]
    pub cluster_id: String,
    #[prost(uint64, tag = "2")]
    pub volume: u64,
    /// The node of which it is a further volume, or 0.
    #[prost(uint64, tag = "3")]
    pub volume_of: u64,
    #[prost(bool, tag = "4")]
    pub gateway: bool,
    #[prost(string, tag = "5")]
    pub store: String,
    /// Its starts so far. One more makes its report worthless.
    #[prost(uint64, tag = "6")]
    pub incarnation: u64,
    #[prost(string, tag = "7")]
    pub rpc_addr: String,
}

/// What a volume has.
#[derive(Clone, PartialEq, Message)]
pub struct Report {
    #[prost(message, required, tag = "1")]
    pub identity: Identity,
    /// When it was inspected, in milliseconds since the Unix epoch.
    #[prost(uint64, tag = "2")]
    pub at_ms: u64,
    /// Random: its share of the new cluster's id.
    #[prost(fixed64, tag = "3")]
    pub nonce: u64,
    #[prost(message, optional, tag = "4")]
    pub meta: Option<meta::salvage::Survivor>,
    #[prost(message, required, tag = "5")]
    pub shards: shard::Survey,
    /// The highest group that its log knows.
    #[prost(uint64, tag = "6")]
    pub last_group: u64,
    /// The highest id of a table or colocation group that its keys begin with.
    #[prost(uint32, tag = "7")]
    pub last_storage: u32,
}

/// The reports of several volumes.
#[derive(Clone, PartialEq, Message)]
pub struct Reports {
    #[prost(message, repeated, tag = "1")]
    pub all: Vec<Report>,
}

impl Reports {
    /// As the content of a file.
    pub fn to_text(&self) -> String {
        format!("{FIRST_LINE}\n{}\n{LAST_LINE}\n", STANDARD.encode(self.encode_to_vec()))
    }

    /// Reads that back; `None` for any other text.
    pub fn from_text(text: &str) -> Option<Self> {
        let [FIRST_LINE, encoded, LAST_LINE] = text.lines().collect::<Vec<_>>()[..] else { return None };
        Self::decode(&STANDARD.decode(encoded).ok()?[..]).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_text_is_read() {
        let reports = Reports { all: vec![Report { nonce: 7, ..Report::default() }; 2] };
        let text = reports.to_text();
        assert_eq!(Reports::from_text(&text), Some(reports));
        assert!((0..text.len() - 1).all(|length| Reports::from_text(&text[..length]).is_none()));
        assert_eq!(Reports::from_text(&text.replace("report 1", "report 2")), None);
    }
}
