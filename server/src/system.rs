//! What the operating system knows and limits.

use std::path::Path;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Lets the process have as many files and sockets as the system allows it: thousands of clients need them.
pub fn raise_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    if limit.current == limit.maximum {
        return;
    }
    let raised = Rlimit { current: limit.maximum, maximum: limit.maximum };
    if let Err(error) = setrlimit(Resource::Nofile, raised) {
        tracing::warn!(%error, "could not raise the limit of open files");
    }
}

/// The files and sockets that the process may have open.
pub(crate) fn file_limit() -> usize {
    getrlimit(Resource::Nofile).current.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX)
}

/// The processors that the cgroup's quota and the affinity mask leave. Only the configuration asks: it may override them.
pub(crate) fn available_processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Lets the system end this process when its parent ends, however that happens.
#[cfg(target_os = "linux")]
pub fn end_with(parent: u32) -> std::io::Result<()> {
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    // It may have ended before the system was asked.
    let present = rustix::process::getppid().map(|pid| pid.as_raw_nonzero().get());
    if present.and_then(|pid| u32::try_from(pid).ok()) != Some(parent) {
        return Err(std::io::Error::other(format!("process {parent} is not the parent")));
    }
    Ok(())
}

/// Lets the system end this process when its parent ends: not on this system.
#[cfg(not(target_os = "linux"))]
pub fn end_with(_parent: u32) -> std::io::Result<()> {
    Ok(())
}

/// Free and total bytes of the disk that a directory lies on; zeros if that cannot be told.
pub(crate) fn disk(directory: &Path) -> (u64, u64) {
    rustix::fs::statvfs(directory).map_or((0, 0), |disk| (disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize))
}

/// Resident memory, where the system tells.
pub(crate) fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kilobytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kilobytes * 1024)
}

/// Milliseconds of processor time that the process has used.
pub(crate) fn cpu_ms() -> u64 {
    let used = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    std::time::Duration::try_from(used).map_or(0, |used| used.as_millis() as u64)
}

/// Name of the user who runs the process.
pub(crate) fn user_name() -> Option<String> {
    let id = rustix::process::geteuid().as_raw().to_string();
    let users = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let by_id = users.lines().find_map(|line| {
        let mut fields = line.split(':');
        let (name, _, user) = (fields.next()?, fields.next()?, fields.next()?);
        (user == id).then(|| name.to_owned())
    });
    by_id.or_else(|| std::env::var("USER").ok()).filter(|name| !name.is_empty())
}

/// A client for URLs that begin so. Only HTTPS needs the machine to have certificates.
pub(crate) fn http_client(url: &str) -> reqwest::ClientBuilder {
    tls_provider::install();
    let builder = reqwest::Client::builder();
    if url.starts_with("http:") { builder.tls_certs_only([]) } else { builder }
}
