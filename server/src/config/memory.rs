//! How much memory a node has, and how it is divided.

use std::{path::Path, str::FromStr};

use serde::Deserialize;

const MB: usize = 1 << 20;
/// Less does not hold the program and one large write.
const BYTES_MIN: usize = 256 * MB;
/// What no budget counts: code, stacks, sessions, the catalog, requests in flight and what the allocator holds back.
const UNCOUNTED_BYTES: usize = 512 * MB;
/// The part of that which is not allocated: code and stacks.
const PROGRAM_BYTES: usize = 128 * MB;
/// Up to this much a node takes the whole machine, and beyond twice as much it leaves half to the page cache. It is also assumed
/// where the system does not tell.
const SMALL_MACHINE_BYTES: usize = 4096 * MB + UNCOUNTED_BYTES;

/// The memory of a node, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Memory(usize);

impl Memory {
    pub(super) const SMALL_MACHINE: Self = Self(SMALL_MACHINE_BYTES);

    /// What suits this machine and the cgroup of this process.
    pub(super) fn detect() -> Self {
        Self::from_files(|path| std::fs::read_to_string(path).ok())
    }

    fn from_files(read: impl Fn(&Path) -> Option<String>) -> Self {
        let machine = read(Path::new("/proc/meminfo")).and_then(|text| {
            let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
            line.trim_end_matches("kB").trim().parse::<usize>().ok()?.checked_mul(1024)
        });
        let mut bytes = machine.map_or(SMALL_MACHINE_BYTES, |all| (all / 2).max(all.min(SMALL_MACHINE_BYTES)));
        for line in read(Path::new("/proc/self/cgroup")).unwrap_or_default().lines() {
            let (mount, files, group): (_, &[&str], _) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
                // Above memory.high the kernel throttles the process.
                [_, "", group] => ("/sys/fs/cgroup", &["memory.max", "memory.high"], group),
                [_, "memory", group] => ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes"], group),
                _ => continue,
            };
            // Every ancestor's limit holds too, and a container may see its own group as the root.
            let groups = Path::new(group.trim_start_matches('/')).ancestors();
            let paths = groups.flat_map(|group| files.iter().map(move |file| Path::new(mount).join(group).join(file)));
            let limits = paths.filter_map(|path| read(&path)?.trim().parse().ok());
            bytes = limits.fold(bytes, usize::min);
        }
        Self(bytes.max(BYTES_MIN))
    }

    fn counted(self) -> usize {
        self.0.saturating_sub(UNCOUNTED_BYTES).max(self.0 / 4)
    }

    pub(super) fn cache_bytes(self) -> usize {
        self.counted() / 5
    }

    pub(super) fn columnar_bytes(self) -> usize {
        self.counted() / 5
    }

    pub(super) fn query_bytes(self) -> usize {
        self.counted() / 4
    }

    pub(super) fn histogram_bytes(self) -> usize {
        self.counted() / 64
    }

    /// What is left beside the program and the engine, or what these budgets need if flags have raised them beyond that.
    pub(super) fn heap_bytes(self, columnar_bytes: usize, query_bytes: usize) -> usize {
        let left = self.0.saturating_sub(PROGRAM_BYTES + self.cache_bytes() + 3 * self.memtable_bytes());
        // Fragments have half as much as queries.
        let budgets = columnar_bytes.saturating_add(query_bytes).saturating_add(query_bytes / 2);
        left.max(budgets.saturating_add(UNCOUNTED_BYTES - PROGRAM_BYTES))
    }

    /// The node's memory, or what its heap and its caches need if flags have raised them beyond that.
    pub(super) fn resident_bytes(self, heap_bytes: usize, cache_bytes: usize) -> usize {
        self.0.max(heap_bytes.saturating_add(cache_bytes).saturating_add(3 * self.memtable_bytes()))
    }

    /// An engine usually has two or three times as much, and six times at most.
    pub(super) fn memtable_bytes(self) -> usize {
        self.counted() / 32
    }
}

impl FromStr for Memory {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const MALFORMED: &str = "memory must be a number with MB, GB or TB, as in 512MB or 1.5GB";
        let (number, unit) = text.split_at(text.find(char::is_alphabetic).ok_or(MALFORMED)?);
        let unit = match unit.trim().to_ascii_lowercase().trim_end_matches('b') {
            "m" | "mi" => MB,
            "g" | "gi" => MB << 10,
            "t" | "ti" => MB << 20,
            _ => return Err(MALFORMED),
        };
        let bytes = (number.trim().parse::<f64>().map_err(|_| MALFORMED)? * unit as f64) as usize;
        (BYTES_MIN..=64 * (MB << 20)).contains(&bytes).then_some(Self(bytes)).ok_or("memory must be from 256MB to 64TB")
    }
}

impl TryFrom<String> for Memory {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn megabytes(files: &[(&str, &str)]) -> usize {
        let read = |path: &Path| files.iter().find(|(name, _)| path == Path::new(name)).map(|file| file.1.to_owned());
        Memory::from_files(read).0 / MB
    }

    #[test]
    fn the_default_is_the_least_of_the_machine_and_every_cgroup_above() {
        let machine = ("/proc/meminfo", "MemTotal:       33554432 kB\nMemFree: 1 kB\n");
        assert_eq!(megabytes(&[machine]), 16384);
        assert_eq!(megabytes(&[("/proc/meminfo", "MemTotal: 2097152 kB\n")]), 2048);
        let (own, parent) =
            (("/sys/fs/cgroup/a/b/memory.max", "max\n"), ("/sys/fs/cgroup/a/memory.max", "1073741824\n"));
        assert_eq!(megabytes(&[machine, ("/proc/self/cgroup", "0::/a/b\n"), own, parent]), 1024);
        let high = ("/sys/fs/cgroup/a/b/memory.high", "805306368\n");
        assert_eq!(megabytes(&[machine, ("/proc/self/cgroup", "0::/a/b\n"), own, parent, high]), 768);
        let root = ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912\n");
        assert_eq!(megabytes(&[machine, ("/proc/self/cgroup", "5:cpu:/\n4:memory:/container/1\n"), root]), 512);
    }

    #[test]
    fn a_size_needs_a_unit_and_lies_within_bounds() {
        for text in ["1536MB", "1.5GB", "1.5 GiB", "1536Mi", "1.5g"] {
            assert_eq!(text.parse(), Ok(Memory(1536 * MB)), "{text}");
        }
        for text in ["", "1024", "GB", "-1GB", "255MB", "65TB", "1e3MB", "4 GB!", "50%"] {
            assert!(text.parse::<Memory>().is_err(), "{text}");
        }
    }
}
