//! A library that is loaded into a process before all others (LD_PRELOAD) and keeps a journal of what the process does to the files of one
//! directory, by which all of it that was not synced can be undone (`sharddb-chaos-journal`); on demand it lets calls fail.
//!
//! It stands in for the functions of the C library that change files. Each writes its record and then makes the system call itself, so
//! nothing here depends on the functions that it replaces. Files are known by their inodes, so it does not matter by which descriptor they
//! are changed. Without its variables in the environment, and before its start, it only makes the system calls.
//!
//! # Bounds
//! A journal that is too long is shortened as the kernel itself writes back what is old: by a sync that nobody asked for.
//! [`content::STREAM_MAX`] bounds the journal of a file, [`names::STREAM_MAX`] and [`names::OPEN_MAX`] that of names. Removed files take
//! their space until their directory is synced.
//!
//! # Invariants
//! * Locks are taken in this order: names, table of files, one file. None is held while something is read.
//! * A journal that cannot be written ends the process, with a line that says `fatal`: without it nobody knows what to undo.
//! * What cannot be followed is refused: shared writable mappings, copies within the kernel, holes.
//!
//! Does not follow: files written through `FILE`, descriptors of io_uring, other processes.

mod content;
mod hooks;
mod names;
mod path;
mod sys;
mod world;
