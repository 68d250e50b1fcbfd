//! The settings of a node's volumes.

use std::{num::NonZeroU32, path::PathBuf, time::Duration};

use engines::{EngineKind, RocksTuning};

use super::{ConfigError, Role, Settings, VOLUMES_MAX};

#[derive(Clone, Debug)]
pub struct StorageConfig {
    /// None, one for all data directories, or one for each.
    pub engines: Vec<EngineKind>,
    pub tuning: RocksTuning,
    pub key_file: Option<PathBuf>,
    pub shared_volumes: Vec<PathBuf>,
    /// Between two passes of the scrubber, if it makes regular ones.
    pub scrub_interval: Option<Duration>,
    pub scrub_bytes_per_second: u64,
    /// Whether damaged volumes are replaced.
    pub repairs: bool,
}

impl StorageConfig {
    pub(super) fn decide(settings: &Settings) -> Result<Self, ConfigError> {
        let engines = settings.engine.clone().unwrap_or_default();
        let shared_volumes = settings.shared_volume.clone().unwrap_or_default();
        let objection = match () {
            () if engines.len() > 1 && engines.len() != settings.data.as_ref().map_or(1, Vec::len) => {
                Some("engine must name one engine, or one for each data directory")
            }
            () if engines.contains(&EngineKind::Fjall) && settings.key_file.is_some() => {
                Some(crate::setup::FJALL_IS_PLAIN)
            }
            () if shared_volumes.is_empty() => None,
            () if shared_volumes.len() > VOLUMES_MAX => Some("shared-volume must name at most 32 directories"),
            () if settings.role == Some(Role::Gateway) => {
                Some("a gateway stores no shards, so it takes no shared-volume")
            }
            () => (!EngineKind::Rocksdb.is_built()).then_some("shared volumes need RocksDB, which this build lacks"),
        };
        if let Some(objection) = objection {
            return Err(ConfigError::Invalid(objection));
        }
        let scrub_interval = Duration::from_secs(settings.scrub_interval.unwrap_or(86_400).into());
        Ok(Self {
            engines,
            tuning: RocksTuning {
                compaction: settings.compaction.unwrap_or_default(),
                compression: settings.compression.unwrap_or_default(),
                rate_mb: settings.compaction_rate_mb,
            },
            key_file: settings.key_file.clone(),
            shared_volumes,
            scrub_interval: Some(scrub_interval).filter(|interval| !interval.is_zero()),
            scrub_bytes_per_second: u64::from(settings.scrub_rate_mb.map_or(16, NonZeroU32::get)) << 20,
            repairs: settings.no_repair != Some(true),
        })
    }

    /// The engine that is asked for the data directory at a position.
    pub(crate) fn engine(&self, position: usize) -> Option<EngineKind> {
        self.engines.get(position).or(self.engines.first()).copied()
    }
}
