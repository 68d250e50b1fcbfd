//! The functions of the C library that are replaced.
//!
//! Each has the signature that C has for it, except that what is variadic there takes its last argument always: the calling conventions of
//! Linux on x86-64 and AArch64 pass it alike. Each may be called with whatever its original may be called with ("as the caller was told"),
//! and relies on no more; what is not for this library goes to the kernel as it came.

mod content;
mod copies;
mod names;
mod open;
mod reads;
mod sync;
