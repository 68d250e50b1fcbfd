//! The order of queries, which PostgreSQL has for indexes: by size, then by their operators and words.

use super::query::{Item, TsQuery};

/// Numbers of operators; higher ones come first.
fn number(item: &Item) -> u8 {
    match item {
        Item::Word(_) => 0,
        Item::Not => 1,
        Item::And => 2,
        Item::Or => 3,
        Item::Phrase(_) => 4,
    }
}

/// Appends bytes that are ordered as queries are.
pub(crate) fn query_key(query: &TsQuery, out: &mut Vec<u8>) {
    out.extend_from_slice(&(query.items().len() as u32).to_be_bytes());
    out.extend_from_slice(&(query.size() as u32).to_be_bytes());
    // Operators whose operands are not complete, with the number of those missing. Distances count after them.
    let mut open: Vec<(usize, Option<u16>)> = Vec::new();
    for item in query.items().iter().rev() {
        out.push(!number(item));
        match item {
            Item::Word(word) => {
                out.extend_from_slice(&(!checksum(word.text.as_bytes())).to_be_bytes());
                out.extend_from_slice(word.text.as_bytes());
                out.push(0);
                close(&mut open, out);
            }
            Item::Phrase(distance) => open.push((2, Some(*distance))),
            _ => open.push((item.operands(), None)),
        }
    }
}

/// Notes that an operand is complete.
fn close(open: &mut Vec<(usize, Option<u16>)>, out: &mut Vec<u8>) {
    while let Some((missing, distance)) = open.last_mut() {
        *missing -= 1;
        if *missing > 0 {
            return;
        }
        if let Some(distance) = distance {
            out.extend_from_slice(&(!*distance).to_be_bytes());
        }
        open.pop();
    }
}

/// PostgreSQL's checksum of words: a CRC-32 whose table belongs to the reflected variant though bits are taken from the
/// top.
fn checksum(bytes: &[u8]) -> u32 {
    const POLYNOMIAL: u32 = 0xEDB8_8320;
    const TABLE: [u32; 256] = {
        let mut table = [0; 256];
        let mut at = 0;
        while at < 256 {
            let mut entry = at as u32;
            let mut bit = 0;
            while bit < 8 {
                entry = if entry & 1 == 1 { (entry >> 1) ^ POLYNOMIAL } else { entry >> 1 };
                bit += 1;
            }
            table[at] = entry;
            at += 1;
        }
        table
    };
    !bytes.iter().fold(u32::MAX, |sum, byte| TABLE[usize::from((sum >> 24) as u8 ^ byte)] ^ (sum << 8))
}
