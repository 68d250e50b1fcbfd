//! NVMe reservations of an EBS volume, through the program `nvme` of nvme-cli.
//!
//! Under a reservation of the type Write Exclusive, All Registrants, the device takes writes only from instances whose keys are
//! registered. Any of them fences another by preempting its key, without a call to EC2.

use std::{path::PathBuf, process::Command};

use serde::Deserialize;

use crate::{Error, Result};

const WRITE_EXCLUSIVE_ALL_REGISTRANTS: u8 = 5;
/// The length of a report in words, less one: room for the 16 instances that can attach a volume.
const REPORT_WORDS: u32 = 1023;
/// Some versions of `nvme` print a key as a floating-point number, which holds this many bits exactly.
const KEY_DIGITS: usize = 12;

pub(crate) struct Reservations {
    device: PathBuf,
}

/// The state of a device's reservation.
#[derive(Deserialize)]
pub(crate) struct Report {
    rtype: u8,
    #[serde(default, rename = "regctlext")]
    registrants: Vec<Registrant>,
}

#[derive(Deserialize)]
struct Registrant {
    rkey: u64,
}

/// The last digits of the instance's id, which are random. A bit above them keeps it from being 0, which means all keys.
fn key(instance: &str) -> u64 {
    let digits = instance.chars().rev().map_while(|digit| digit.to_digit(16)).take(KEY_DIGITS).collect::<Vec<_>>();
    digits.into_iter().rev().fold(1, |key, digit| key << 4 | u64::from(digit))
}

impl Report {
    pub(crate) fn is_reserved(&self) -> bool {
        self.rtype != 0
    }

    pub(crate) fn has(&self, instance: &str) -> bool {
        self.registrants.iter().any(|registrant| registrant.rkey == key(instance))
    }
}

impl Reservations {
    /// Those of a volume, under the name that udev gives its device.
    pub(crate) fn of(id: &str) -> Self {
        Self { device: format!("/dev/disk/by-id/nvme-Amazon_Elastic_Block_Store_{}", id.replace('-', "")).into() }
    }

    fn run(&self, action: &'static str, options: &[String]) -> Result<Vec<u8>> {
        let output = storage::blocking(|| Command::new("nvme").arg(action).arg(&self.device).args(options).output());
        match output {
            Ok(output) if output.status.success() => Ok(output.stdout),
            Ok(output) => Err(Error::Nvme { action, reason: String::from_utf8_lossy(&output.stderr).trim().into() }),
            Err(error) => Err(Error::Nvme { action, reason: error.to_string() }),
        }
    }

    pub(crate) fn report(&self) -> Result<Report> {
        let action = "resv-report";
        let text =
            self.run(action, &["--eds".into(), format!("--numd={REPORT_WORDS}"), "--output-format=json".into()])?;
        serde_json::from_slice(&text).map_err(|error| Error::Nvme { action, reason: error.to_string() })
    }

    pub(crate) fn register(&self, own: &str) -> Result<()> {
        self.run("resv-register", &["--rrega=0".into(), format!("--nrkey={}", key(own))]).map(drop)
    }

    pub(crate) fn reserve(&self, own: &str) -> Result<()> {
        self.acquire(own, vec!["--racqa=0".into()])
    }

    /// Takes the other instance's key away, and aborts the commands that it has sent.
    pub(crate) fn preempt(&self, own: &str, other: &str) -> Result<()> {
        self.acquire(own, vec!["--racqa=2".into(), format!("--prkey={}", key(other))])
    }

    fn acquire(&self, own: &str, mut options: Vec<String>) -> Result<()> {
        options.extend([format!("--crkey={}", key(own)), format!("--rtype={WRITE_EXCLUSIVE_ALL_REGISTRANTS}")]);
        self.run("resv-acquire", &options).map(drop)
    }
}
