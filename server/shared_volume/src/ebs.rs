//! Shared volumes on Amazon EBS with Multi-Attach. The operator puts a cluster file system on the device.

use std::{ops::RangeInclusive, time::Duration};

use async_trait::async_trait;
use serde::{Deserialize, de::IgnoredAny};

use crate::{Descriptor, EpochLink, Error, Result, SharedVolume, VolumeProvider, ec2::Ec2, reservations::Reservations};

/// Where an instance on the Nitro System, which Multi-Attach requires, has its id.
const ASSET_TAG: &str = "/sys/devices/virtual/dmi/id/board_asset_tag";
/// The sizes of an io2 volume.
const SIZE_GIB: RangeInclusive<u32> = 4..=65_536;
/// Looks at a volume until it has changed as it was told to, and the time between them.
const LOOKS_MAX: u32 = 240;
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

pub struct Ebs {
    ec2: Ec2,
    /// What a new volume is provisioned for.
    pub iops: u32,
    /// The name under which a volume is attached.
    pub device: String,
}

#[derive(Deserialize)]
struct Set<T> {
    #[serde(default = "Vec::new")]
    item: Vec<T>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Described {
    volume_set: Set<Volume>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Volume {
    volume_id: String,
    status: String,
    #[serde(default)]
    multi_attach_enabled: bool,
    attachment_set: Option<Set<Attachment>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Attachment {
    instance_id: String,
    status: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Snapshot {
    snapshot_id: String,
}

impl Volume {
    fn instances(&self) -> impl Iterator<Item = &str> {
        let attachments = self.attachment_set.iter().flat_map(|set| &set.item);
        attachments.filter(|attachment| attachment.status != "detached").map(|attachment| &*attachment.instance_id)
    }

    fn state_at(&self, instance: &str) -> &str {
        let mut attachments = self.attachment_set.iter().flat_map(|set| &set.item);
        attachments.find(|attachment| attachment.instance_id == instance).map_or("detached", |found| &found.status)
    }
}

fn own_instance() -> Result<String> {
    let id = std::env::var("SHARDDB_EC2_INSTANCE").or_else(|_| std::fs::read_to_string(ASSET_TAG)).unwrap_or_default();
    let unknown = || Error::Refused("this machine's EC2 instance id is unknown: set SHARDDB_EC2_INSTANCE".to_owned());
    id.starts_with("i-").then(|| id.trim().to_owned()).ok_or_else(unknown)
}

fn checked_size(size_gib: Option<u32>) -> Result<String> {
    let wrong =
        || Error::Refused(format!("an EBS volume needs a size from {} to {} GiB", SIZE_GIB.start(), SIZE_GIB.end()));
    size_gib.filter(|size| SIZE_GIB.contains(size)).map(|size| size.to_string()).ok_or_else(wrong)
}

/// Registers this instance. The last of the attached ones to do so reserves the volume: earlier, that would lock the others out.
fn register(volume: &Volume, own: &str) {
    let reservations = Reservations::of(&volume.volume_id);
    let registered = reservations.report().and_then(|report| {
        if !report.has(own) {
            reservations.register(own)?;
        }
        if !report.is_reserved() && volume.instances().all(|instance| instance == own || report.has(instance)) {
            reservations.reserve(own)?;
        }
        Ok(())
    });
    if let Err(error) = registered {
        tracing::warn!(%error, "this instance is not registered with the EBS volume, so it cannot fence by reservations");
    }
}

impl Ebs {
    pub fn from_env() -> Result<Self> {
        Ok(Self { ec2: Ec2::from_env()?, iops: 3000, device: "/dev/sdf".to_owned() })
    }

    async fn describe(&self, id: &str) -> Result<Volume> {
        let mut described: Described = self.ec2.call("DescribeVolumes", &[("VolumeId.1", id)]).await?;
        described.volume_set.item.pop().ok_or_else(|| Error::Refused(format!("there is no EBS volume {id}")))
    }

    /// Waits for the effect of an action. EC2 is eventually consistent, and may not even know a new volume at first.
    async fn until(&self, action: &'static str, id: &str, is_done: impl Fn(&Volume) -> bool) -> Result<()> {
        let mut reason = String::new();
        for _ in 0..LOOKS_MAX {
            reason = match self.describe(id).await {
                Ok(volume) if is_done(&volume) => return Ok(()),
                Ok(volume) if volume.status == "error" => {
                    return Err(Error::Ec2 { action, reason: format!("{id} is in the state error") });
                }
                Ok(_) => format!("it had no effect on {id} within {:?}", LOOK_INTERVAL * LOOKS_MAX),
                Err(error) => format!("{id}: {error}"),
            };
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
        Err(Error::Ec2 { action, reason })
    }

    async fn attach_to(&self, id: &str, instance: &str) -> Result<Volume> {
        let volume = self.describe(id).await?;
        if !volume.multi_attach_enabled {
            return Err(Error::Refused(format!("the EBS volume {id} does not have Multi-Attach enabled")));
        }
        if volume.state_at(instance) == "detached" {
            let parameters = [("VolumeId", id), ("InstanceId", instance), ("Device", &self.device)];
            self.ec2.call::<IgnoredAny>("AttachVolume", &parameters).await?;
        }
        self.until("AttachVolume", id, |volume| volume.state_at(instance) == "attached").await.map(|()| volume)
    }

    /// Ends another instance's writes. A forced detachment is the last resort: it can take the whole machine down.
    async fn cut_off(&self, id: &str, own: &str, other: &str) -> Result<()> {
        let reservations = Reservations::of(id);
        match reservations.report() {
            Ok(report) if report.is_reserved() && !report.has(other) => return Ok(()),
            Ok(report) if report.is_reserved() => return reservations.preempt(own, other),
            Ok(_) => tracing::warn!(other, "the EBS volume has no reservation, so the old primary is detached"),
            Err(error) => tracing::warn!(other, %error, "reservations cannot be used, so the old primary is detached"),
        }
        self.detach(id, other).await
    }

    async fn detach(&self, id: &str, instance: &str) -> Result<()> {
        if self.describe(id).await?.state_at(instance) == "detached" {
            return Ok(());
        }
        self.ec2
            .call::<IgnoredAny>("DetachVolume", &[("VolumeId", id), ("InstanceId", instance), ("Force", "true")])
            .await?;
        self.until("DetachVolume", id, |volume| volume.state_at(instance) == "detached").await
    }
}

#[async_trait]
impl VolumeProvider for Ebs {
    async fn create(&self, zone: &str, descriptor: &Descriptor) -> Result<String> {
        let (size, iops) = (checked_size(descriptor.size_gib)?, self.iops.to_string());
        let parameters = [
            ("AvailabilityZone", zone),
            ("VolumeType", "io2"),
            ("MultiAttachEnabled", "true"),
            ("Size", &size),
            ("Iops", &iops),
            // A repeated call makes no second volume.
            ("ClientToken", &descriptor.id),
            ("TagSpecification.1.ResourceType", "volume"),
            ("TagSpecification.1.Tag.1.Key", "Name"),
            ("TagSpecification.1.Tag.1.Value", &descriptor.name),
        ];
        let id = self.ec2.call::<Volume>("CreateVolume", &parameters).await?.volume_id;
        self.until("CreateVolume", &id, |volume| volume.status == "available").await.map(|()| id)
    }

    async fn attach(&self, id: &str) -> Result<()> {
        let instance = own_instance()?;
        self.attach_to(id, &instance).await.map(|volume| register(&volume, &instance))
    }

    /// A mounted volume works without EC2's API.
    async fn check_mounted(&self, id: &str) -> Result<()> {
        let instance = own_instance()?;
        // Registering again would let the kernel write the blocks that it held when it was fenced.
        if Reservations::of(id).report().is_ok_and(|report| report.is_reserved() && !report.has(&instance)) {
            return Err(Error::Refused(format!(
                "this instance is fenced off {id}: unmount it, run `sharddb volume attach ebs:{id}`, and mount it again"
            )));
        }
        match self.attach_to(id, &instance).await {
            Err(error @ Error::Ec2 { .. }) => tracing::warn!(%error, "could not check the mounted EBS volume"),
            attached => register(&attached?, &instance),
        }
        Ok(())
    }

    /// Cuts off the instance of an old primary that may still run, and then fences within the file system.
    async fn fence(&self, volume: &SharedVolume, epoch: u64) -> Result<EpochLink> {
        let id =
            volume.descriptor.ebs.as_deref().ok_or_else(|| Error::Refused("the volume is not on EBS".to_owned()))?;
        let (instance, holder) = (own_instance()?, storage::blocking(|| volume.live_holder())?);
        // Whoever comes after its own successor must not cut that one off.
        if let Some(holder) = holder.filter(|holder| *holder != instance && volume.stored_epoch(epoch) < epoch) {
            self.cut_off(id, &instance, &holder).await?;
        }
        volume.take_over(epoch)?.held_by(&instance)
    }

    async fn snapshot(&self, id: &str) -> Result<String> {
        Ok(self.ec2.call::<Snapshot>("CreateSnapshot", &[("VolumeId", id)]).await?.snapshot_id)
    }

    async fn grow(&self, id: &str, size_gib: u32) -> Result<()> {
        let size = checked_size(Some(size_gib))?;
        self.ec2.call::<IgnoredAny>("ModifyVolume", &[("VolumeId", id), ("Size", &size)]).await.map(drop)
    }
}
