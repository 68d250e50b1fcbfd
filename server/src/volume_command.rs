//! `sharddb volume`: makes and changes shared volumes through their providers. It needs no running cluster.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use shared_volume::{Descriptor, Ebs, Local, Result, SharedVolume, VolumeProvider};

/// What an EBS volume's id is written after, to tell it from a directory.
const EBS_PREFIX: &str = "ebs:";

#[derive(Clone, Debug, Subcommand)]
pub enum VolumeCommand {
    /// Makes a shared volume, in a directory or on Amazon EBS, and prints its id
    Create {
        /// What placement rules call it
        name: String,
        /// A new or empty directory that every node has mounted
        #[arg(long, value_name = "DIR", required_unless_present = "zone", conflicts_with = "zone")]
        directory: Option<String>,
        /// The availability zone of an EBS volume
        #[arg(long, requires = "size_gib")]
        zone: Option<String>,
        /// Its size; in a directory, by default that of the file system
        #[arg(long, value_name = "GIB", value_parser = clap::value_parser!(u32).range(1..))]
        size_gib: Option<u32>,
        /// Operations a second that an EBS volume is provisioned for [default: 3000]
        #[arg(long, value_name = "N", conflicts_with = "directory")]
        iops: Option<u32>,
        /// Silence of the primary after which a standby is promoted
        #[arg(long, value_name = "MS", default_value_t = 1500, conflicts_with = "zone")]
        lease_ms: u64,
    },
    /// Attaches an EBS volume to this instance, and registers it for NVMe reservations
    Attach {
        /// As ebs:vol-…
        #[arg(value_parser = ebs_id)]
        volume: String,
        /// The name of the device [default: /dev/sdf]
        #[arg(long)]
        device: Option<String>,
    },
    /// Makes a shared volume of the mounted file system of an EBS volume
    Format {
        /// As ebs:vol-…
        #[arg(value_parser = ebs_id)]
        volume: String,
        /// What placement rules call it
        name: String,
        /// A new or empty directory of that file system
        #[arg(long, value_name = "DIR")]
        directory: PathBuf,
        /// Silence of the primary after which its instance is fenced and a standby promoted
        #[arg(long, value_name = "MS", default_value_t = 10_000)]
        lease_ms: u64,
    },
    /// Copies a shared volume as a crash would leave it, and prints the copy's id
    Snapshot {
        /// Its directory, or ebs:vol-…
        volume: String,
    },
    /// Enlarges a shared volume while it is in use
    Grow {
        /// Its directory, or ebs:vol-…
        volume: String,
        /// The new size
        #[arg(long, value_name = "GIB")]
        size_gib: u32,
    },
}

fn ebs_id(text: &str) -> std::result::Result<String, &'static str> {
    text.strip_prefix(EBS_PREFIX).filter(|id| id.starts_with("vol-")).map(str::to_owned).ok_or("expected ebs:vol-…")
}

fn provider(volume: &str) -> Result<(Box<dyn VolumeProvider>, String)> {
    match volume.strip_prefix(EBS_PREFIX) {
        Some(id) => Ok((Box::new(Ebs::from_env()?), id.to_owned())),
        None => SharedVolume::open(Path::new(volume))?.provider(),
    }
}

impl VolumeCommand {
    /// Answers the id of what it has made.
    #[boxed::future]
    pub async fn run(self) -> Result<Option<String>> {
        match self {
            Self::Create { name, directory, zone, size_gib, iops, lease_ms } => {
                let descriptor = Descriptor { size_gib, ..Descriptor::new(&name, lease_ms)? };
                let Some(zone) = zone else {
                    return Local.create(&directory.unwrap_or_default(), &descriptor).await.map(Some);
                };
                let mut ebs = Ebs::from_env()?;
                ebs.iops = iops.unwrap_or(ebs.iops);
                Ok(Some(format!("{EBS_PREFIX}{}", ebs.create(&zone, &descriptor).await?)))
            }
            Self::Attach { volume, device } => {
                let mut ebs = Ebs::from_env()?;
                ebs.device = device.unwrap_or(ebs.device);
                ebs.attach(&volume).await.map(|()| None)
            }
            Self::Format { volume, name, directory, lease_ms } => {
                SharedVolume::format(&directory, &Descriptor { ebs: Some(volume), ..Descriptor::new(&name, lease_ms)? })
                    .map(|_| None)
            }
            Self::Snapshot { volume } => {
                let (provider, id) = provider(&volume)?;
                provider.snapshot(&id).await.map(Some)
            }
            Self::Grow { volume, size_gib } => {
                let (provider, id) = provider(&volume)?;
                provider.grow(&id, size_gib).await.map(|()| None)
            }
        }
    }
}
