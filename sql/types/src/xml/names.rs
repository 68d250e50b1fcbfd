//! SQL names as names in XML: what XML does not allow in one becomes `_xHHHH_`.

use std::fmt::Write;

use super::read::{begins_name, continues_name};

/// The name of an element or attribute. With `fully`, which is for names of columns, no name begins with `xml` and none has
/// a prefix.
pub fn element_name(name: &str, fully: bool) -> String {
    let mut out = String::with_capacity(name.len());
    for (at, c) in name.char_indices() {
        let rest = &name[at..];
        let is_first = at == 0;
        let is_escaped = match c {
            ':' => is_first || fully,
            '_' => rest.starts_with("_x"),
            'x' | 'X' => is_first && fully && rest.get(..3).is_some_and(|start| start.eq_ignore_ascii_case("xml")),
            _ => !(if is_first { begins_name(c) } else { continues_name(c) }),
        };
        if is_escaped {
            write!(out, "_x{:04X}_", u32::from(c)).expect("a string takes every write");
        } else {
            out.push(c);
        }
    }
    out
}

/// The reverse of [`element_name`].
pub fn sql_name(name: &str) -> String {
    let mut parts = name.split("_x");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |out, part| {
        let escaped = part
            .split_once('_')
            .and_then(|(hex, rest)| Some((char::from_u32(u32::from_str_radix(hex, 16).ok()?)?, rest)));
        escaped.map_or_else(|| format!("{out}_x{part}"), |(c, rest)| format!("{out}{c}{rest}"))
    })
}
