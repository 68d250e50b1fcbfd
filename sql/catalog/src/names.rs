//! The names that PostgreSQL makes up for indexes, constraints and sequences.

/// Longest identifier in bytes.
pub const NAME_BYTES_MAX: usize = 63;

/// `first_second_label`, with the longer of the two names cut until it fits.
pub fn compose(first: &str, second: Option<&str>, label: &str) -> String {
    let overhead = label.len() + 1 + usize::from(second.is_some());
    let available = NAME_BYTES_MAX.saturating_sub(overhead);
    let (mut first_len, mut second_len) = (first.len(), second.map_or(0, str::len));
    while first_len + second_len > available {
        if first_len > second_len {
            first_len -= 1;
        } else {
            second_len -= 1;
        }
    }
    let first = cut(first, first_len);
    match second {
        Some(second) => format!("{first}_{}_{label}", cut(second, second_len)),
        None => format!("{first}_{label}"),
    }
}

/// The longest prefix of at most `bytes` bytes that ends between characters.
fn cut(text: &str, mut bytes: usize) -> &str {
    while !text.is_char_boundary(bytes) {
        bytes -= 1;
    }
    &text[..bytes]
}

/// Column names joined for a made-up name.
pub fn join_columns<'n>(columns: impl IntoIterator<Item = &'n str>) -> String {
    let joined = columns.into_iter().collect::<Vec<_>>().join("_");
    cut(&joined, joined.len().min(NAME_BYTES_MAX)).to_owned()
}

/// The first free name: label, label1, label2 …
pub fn choose(first: &str, second: Option<&str>, label: &str, taken: impl Fn(&str) -> bool) -> String {
    let mut name = compose(first, second, label);
    let mut pass = 0;
    while taken(&name) {
        pass += 1;
        name = compose(first, second, &format!("{label}{pass}"));
    }
    name
}
