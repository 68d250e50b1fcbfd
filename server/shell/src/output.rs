//! Where answers go: the terminal, with a pager when they are longer than it, a file, or a program.

use std::{
    env,
    fs::File,
    io::{self, BufWriter, IsTerminal, Write},
    path::Path,
    process::{Child, Command, Stdio},
};

use crate::input::reason;

/// Shows long answers where neither PSQL_PAGER nor PAGER names a program.
const PAGER: &str = "less";
/// How `less` behaves unless its own variable says otherwise: wide tables are not wrapped and stay on the screen.
const LESS: &str = "-SX";
/// Lines of a terminal that does not tell its size.
const HEIGHT: usize = 24;
const WIDTH: usize = 80;

/// A place for answers.
pub(crate) enum Output {
    Plain(BufWriter<io::Stdout>),
    Screen(Screen),
    File(BufWriter<File>),
    Program(Child),
}

impl Output {
    /// Standard output.
    pub(crate) fn standard(uses_pager: bool) -> Self {
        let turns_pages = env::var_os("TERM").is_some_and(|kind| kind != "dumb");
        let is_screen = uses_pager && turns_pages && io::stdout().is_terminal() && io::stdin().is_terminal();
        match pager().filter(|_| is_screen) {
            Some(pager) => {
                Self::Screen(Screen { held: Vec::new(), size: size(), lines: 0, column: 0, pager, shown: Shown::Not })
            }
            None => Self::Plain(BufWriter::new(io::stdout())),
        }
    }

    pub(crate) fn file(path: &Path) -> io::Result<Self> {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{}: {}", path.display(), reason(&error)));
        Ok(Self::File(BufWriter::new(File::create(path).map_err(named)?)))
    }

    /// `|program` or a file.
    pub(crate) fn named(name: &str) -> io::Result<Self> {
        match name.strip_prefix('|') {
            Some(program) => Ok(Self::Program(shell(program).stdin(Stdio::piped()).spawn()?)),
            None => Self::file(Path::new(name)),
        }
    }

    /// Whether people read it at once.
    pub(crate) fn is_shown(&self) -> bool {
        matches!(self, Self::Plain(_) | Self::Screen(_))
    }

    /// Shows what is still held back. A pager is waited for.
    pub(crate) fn end_answer(&mut self) -> io::Result<()> {
        match self {
            Self::Screen(screen) => screen.end(),
            others => others.flush(),
        }
    }

    /// Ends a file or a program that will get no more.
    pub(crate) fn close(mut self) -> io::Result<()> {
        self.end_answer()?;
        if let Self::Program(mut program) = self {
            drop(program.stdin.take());
            program.wait()?;
        }
        Ok(())
    }
}

impl Write for Output {
    fn write(&mut self, part: &[u8]) -> io::Result<usize> {
        match self {
            Self::Plain(out) => out.write(part),
            Self::Screen(screen) => screen.write(part),
            Self::File(file) => file.write(part),
            Self::Program(program) => program.stdin.as_mut().map_or(Ok(part.len()), |input| input.write(part)),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(out) => out.flush(),
            Self::Screen(_) => Ok(()),
            Self::File(file) => file.flush(),
            Self::Program(program) => program.stdin.as_mut().map_or(Ok(()), Write::flush),
        }
    }
}

/// A terminal. An answer is held back until it is whole or longer than the screen.
pub(crate) struct Screen {
    held: Vec<u8>,
    size: (usize, usize),
    /// Where the held text ends on the screen.
    lines: usize,
    column: usize,
    pager: String,
    shown: Shown,
}

enum Shown {
    Not,
    /// By a pager.
    Paged(Child),
    /// There is no pager after all.
    Plain,
}

impl Screen {
    fn write(&mut self, part: &[u8]) -> io::Result<usize> {
        match &mut self.shown {
            Shown::Paged(pager) => pager.stdin.as_mut().map_or(Ok(part.len()), |input| input.write(part)),
            Shown::Plain => io::stdout().write(part),
            Shown::Not => {
                if self.held.is_empty() {
                    self.size = size();
                }
                let (width, height) = self.size;
                for line in part.split_inclusive(|byte| *byte == b'\n') {
                    self.column += line.len();
                    if line.ends_with(b"\n") {
                        // A line that is wider than the screen takes more than one of its lines.
                        self.lines += 1 + self.column.saturating_sub(2) / width;
                        self.column = 0;
                    }
                }
                self.held.extend_from_slice(part);
                if self.lines >= height { self.begin_paging().map(|()| part.len()) } else { Ok(part.len()) }
            }
        }
    }

    fn begin_paging(&mut self) -> io::Result<()> {
        let mut command = shell(&self.pager);
        if env::var_os("LESS").is_none() {
            command.env("LESS", LESS);
        }
        self.shown = command.stdin(Stdio::piped()).spawn().map_or(Shown::Plain, Shown::Paged);
        let held = std::mem::take(&mut self.held);
        match &mut self.shown {
            Shown::Paged(Child { stdin: Some(input), .. }) => input.write_all(&held),
            _ => io::stdout().write_all(&held),
        }
    }

    fn end(&mut self) -> io::Result<()> {
        (self.lines, self.column) = (0, 0);
        match std::mem::replace(&mut self.shown, Shown::Not) {
            Shown::Paged(mut pager) => {
                drop(pager.stdin.take());
                pager.wait().map(drop)
            }
            _ => {
                let mut out = io::stdout();
                out.write_all(&std::mem::take(&mut self.held))?;
                out.flush()
            }
        }
    }
}

/// The program that shows long answers, if there is one.
fn pager() -> Option<String> {
    let named = ["PSQL_PAGER", "PAGER"].into_iter().find_map(|name| env::var(name).ok());
    if let Some(pager) = named {
        return Some(pager).filter(|pager| !pager.trim().is_empty());
    }
    let directories = env::var_os("PATH")?;
    env::split_paths(&directories).any(|directory| directory.join(PAGER).is_file()).then(|| PAGER.to_owned())
}

/// Width and height of the terminal.
pub(crate) fn size() -> (usize, usize) {
    match crossterm::terminal::size() {
        Ok((width, height)) if width > 0 && height > 0 => (usize::from(width), usize::from(height)),
        _ => (WIDTH, HEIGHT),
    }
}

/// A command line for the system's shell.
pub(crate) fn shell(text: &str) -> Command {
    let mut command = Command::new("sh");
    command.arg("-c").arg(text);
    command
}

/// Tells people something that is no answer.
pub(crate) fn say(text: &str) {
    // Nobody is left to be told when stderr is closed.
    drop(io::stderr().write_all(text.as_bytes()));
}
