//! Changes files of the current directory as its arguments say, one after the other, tells how each went, and waits for its end.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read, Write},
    os::unix::fs::FileExt,
};

fn writable(name: &str) -> io::Result<File> {
    OpenOptions::new().write(true).open(name)
}

fn carry_out(words: &[&str]) -> io::Result<()> {
    match words {
        ["create", name] => File::create(name).map(drop),
        ["write", name, offset, text] => {
            writable(name)?.write_all_at(text.as_bytes(), offset.parse().map_err(io::Error::other)?)
        }
        ["append", name, text] => OpenOptions::new().append(true).open(name)?.write_all(text.as_bytes()),
        ["length", name, length] => writable(name)?.set_len(length.parse().map_err(io::Error::other)?),
        ["read", name] => fs::read(name).map(drop),
        ["copy", from, to] => fs::copy(from, to).map(drop),
        ["sync", name] => File::open(name)?.sync_all(),
        ["rename", from, to] => fs::rename(from, to),
        ["link", from, to] => fs::hard_link(from, to),
        ["unlink", name] => fs::remove_file(name),
        ["mkdir", name] => fs::create_dir(name),
        ["rmdir", name] => fs::remove_dir(name),
        ["rmtree", name] => fs::remove_dir_all(name),
        other => Err(io::Error::other(format!("unknown: {other:?}"))),
    }
}

fn main() -> io::Result<()> {
    let mut out = io::stdout();
    for command in std::env::args().skip(1) {
        let said = match carry_out(&command.split(' ').collect::<Vec<_>>()) {
            Ok(()) => "done".to_owned(),
            Err(error) => error.to_string(),
        };
        writeln!(out, "{said}")?;
    }
    out.flush()?;
    io::stdin().read(&mut [0]).map(drop)
}
