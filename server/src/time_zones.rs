//! Reads the system's time zone files when the process starts.
//!
//! The directory is the one that `TZDIR` names, or else `/usr/share/zoneinfo` unless the built-in release is newer. A zone
//! that is missing or damaged there keeps its built-in rules.

use std::{
    fs,
    io::{self, BufRead, BufReader, Read},
    path::{Path, PathBuf},
};

use types::datetime::ZoneFiles;

const SYSTEM_DIRECTORY: &str = "/usr/share/zoneinfo";
/// Names have up to three parts, as `America/Argentina/Salta` has. The bound also ends cycles of symbolic links.
const DEPTH_MAX: usize = 3;
/// The largest zone file has about 4 KiB.
const FILE_BYTES_MAX: u64 = 1 << 20;
/// Copies of the whole database, with or without leap seconds, and files that name no place.
const SKIPPED: [&str; 5] = ["posix", "right", "localtime", "posixrules", "Factory"];

/// Installs the zones, and logs where they come from. It must run before any zone is used.
pub fn load_time_zones() {
    let named = std::env::var_os("TZDIR").filter(|path| !path.is_empty()).map(PathBuf::from);
    let directory = named.as_deref().unwrap_or(Path::new(SYSTEM_DIRECTORY));
    let (version, built_in) = (version_in(directory), ZoneFiles::built_in_version());
    if named.is_none() && (!directory.exists() || version.as_deref().is_some_and(|version| is_older(version, built_in)))
    {
        return tracing::info!(version = built_in, system = version, "using the built-in time zone rules");
    }
    let mut files = ZoneFiles::default();
    if let Err(error) = read_directory(directory, "", &mut files) {
        tracing::warn!(?directory, %error, "could not read the time zone directory");
    }
    match files.install() {
        Some(0) => tracing::warn!(?directory, version = built_in, "no zone files; using the built-in time zone rules"),
        Some(zones) => tracing::info!(?directory, version, zones, "using the system's time zone rules"),
        None => {
            tracing::warn!(?directory, "time zones were used before their files were read; using the built-in rules")
        }
    }
}

/// The release that the first line of `tzdata.zi` names: `# version 2026a`.
fn version_in(directory: &Path) -> Option<String> {
    let mut line = String::new();
    BufReader::new(fs::File::open(directory.join("tzdata.zi")).ok()?.take(FILE_BYTES_MAX)).read_line(&mut line).ok()?;
    Some(line.strip_prefix("# version ")?.trim().to_owned())
}

/// A release is a year and a letter. One that is called otherwise is somebody's own, and counts as the newer one.
fn is_older(version: &str, than: &str) -> bool {
    version.starts_with(|c: char| c.is_ascii_digit()) && version < than
}

fn read_directory(directory: &Path, prefix: &str, files: &mut ZoneFiles) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = format!("{prefix}{}", entry.file_name().to_string_lossy());
        if !SKIPPED.contains(&name.as_str())
            && let Err(error) = read_entry(&entry.path(), &name, files)
        {
            tracing::warn!(path = ?entry.path(), %error, "skipping a time zone file");
        }
    }
    Ok(())
}

fn read_entry(path: &Path, name: &str, files: &mut ZoneFiles) -> io::Result<()> {
    let kind = fs::metadata(path)?;
    if kind.is_dir() && name.split('/').count() < DEPTH_MAX {
        return read_directory(path, &format!("{name}/"), files);
    }
    if !kind.is_file() || kind.len() > FILE_BYTES_MAX {
        return Ok(());
    }
    let data = fs::read(path)?;
    // Tables and notes lie beside the zones, at the top only.
    let is_zone = data.starts_with(b"TZif") || name.contains('/');
    if is_zone { files.add(name, &data).map_err(io::Error::other) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::is_older;

    #[test]
    fn only_an_earlier_release_gives_way_to_the_built_in_one() {
        let versions = ["2025b", "2026a-dirty", "2026c", "2026c-1", "2027a", "unknown"];
        assert_eq!(versions.map(|version| is_older(version, "2026c")), [true, true, false, false, false, false]);
    }
}
