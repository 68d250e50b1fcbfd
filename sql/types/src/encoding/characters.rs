//! Codes and the characters that they stand for.

use std::sync::OnceLock;

use super::Encoding;

/// As `record.py` describes them.
const CHARACTERS: &str = include_str!("characters.txt");
/// Codes of four bytes that GB18030 has for characters of the first plane.
const GB18030_PLANE: u32 = 39_420;
/// The place of the first code beyond that plane, 90 30 81 30, among the codes of four bytes.
const GB18030_BEYOND: u32 = 189_000;

/// The characters of one encoding, without ASCII.
pub(super) struct Characters {
    /// By code.
    read: Vec<(u32, char)>,
    /// By character.
    written: Vec<(char, u32)>,
    /// Codes of two characters that follow each other, which are few.
    pairs: Vec<(u32, [char; 2])>,
    /// Whether codes of four bytes go on beyond the first plane.
    goes_on: bool,
}

/// The characters of an encoding; `None` for one that is not converted. They are read from the file when they are first needed.
pub(super) fn characters(encoding: Encoding) -> Option<&'static Characters> {
    static KNOWN: [OnceLock<Option<Characters>>; 42] = [const { OnceLock::new() }; 42];
    let known = usize::try_from(encoding.number()).ok().and_then(|number| KNOWN.get(number))?;
    known.get_or_init(|| Some(Characters::read(section(encoding)?, encoding.name() == "GB18030"))).as_ref()
}

/// The lines of an encoding.
pub(super) fn section(encoding: Encoding) -> Option<&'static str> {
    let (_, rest) = CHARACTERS.split_once(&format!("[{}]\n", encoding.name()))?;
    Some(rest.split("\n[").next().unwrap_or(rest))
}

/// A code as a number: its bytes, the first one highest.
pub(super) fn code(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |code, byte| code << 8 | u32::from(*byte))
}

/// A code of four bytes by its place among them.
fn code_at(place: u32) -> u32 {
    let bytes = [0x81 + place / 12_600, 0x30 + place / 1260 % 10, 0x81 + place / 10 % 126, 0x30 + place % 10];
    bytes.iter().fold(0, |code, byte| code << 8 | byte)
}

fn place_of(code: u32) -> u32 {
    let [first, second, third, fourth] = code.to_be_bytes().map(u32::from);
    (((first - 0x81) * 10 + second - 0x30) * 126 + third - 0x81) * 10 + fourth - 0x30
}

impl Characters {
    fn read(section: &str, goes_on: bool) -> Self {
        let (mut read, mut written, mut pairs) = (Vec::new(), Vec::new(), Vec::new());
        for line in section.lines() {
            if let Some((code, characters)) = line.strip_prefix('+').and_then(|line| line.split_once(' ')) {
                let mut characters = characters.chars();
                let pair = u32::from_str_radix(code, 16).ok().zip(characters.next()).zip(characters.next());
                pairs.extend(pair.map(|((code, first), second)| (code, [first, second])));
                continue;
            }
            let (reads, writes) = (!line.starts_with('>'), !line.starts_with('<'));
            let Some((first, characters)) = line.trim_start_matches(['<', '>']).split_once(' ') else { continue };
            let first = u32::from_str_radix(first, 16).unwrap_or_default();
            for (code, character) in (first..).zip(characters.chars()) {
                read.extend(reads.then_some((code, character)));
                written.extend(writes.then_some((character, code)));
            }
        }
        written.sort_unstable();
        if goes_on {
            let taken = |c: &char| written.binary_search_by_key(c, |(known, _)| *known).is_ok();
            // What has no code of two bytes has one of four, in the order of Unicode.
            let rest: Vec<char> = ('\u{80}'..='\u{ffff}').filter(|c| !taken(c)).collect();
            debug_assert_eq!(rest.len() as u32, GB18030_PLANE);
            let codes = || (0..GB18030_PLANE).map(code_at);
            read.extend(codes().zip(rest.iter().copied()));
            written.extend(rest.iter().copied().zip(codes()));
            written.sort_unstable();
        }
        read.sort_unstable();
        Self { read, written, pairs, goes_on }
    }

    /// The character of a code.
    pub(super) fn character(&self, code: u32) -> Option<char> {
        if let Ok(at) = self.read.binary_search_by_key(&code, |(known, _)| *known) {
            return Some(self.read[at].1);
        }
        if !self.goes_on || code < code_at(GB18030_BEYOND) {
            return None;
        }
        char::from_u32(0x1_0000 + place_of(code) - GB18030_BEYOND)
    }

    /// The two characters of a code.
    pub(super) fn pair(&self, code: u32) -> Option<[char; 2]> {
        self.pairs.iter().find(|(known, _)| *known == code).map(|(_, pair)| *pair)
    }

    /// The code of two characters together.
    pub(super) fn code_of_pair(&self, pair: [char; 2]) -> Option<u32> {
        self.pairs.iter().find(|(_, known)| *known == pair).map(|(code, _)| *code)
    }

    /// The code of a character.
    pub(super) fn code(&self, character: char) -> Option<u32> {
        if let Ok(at) = self.written.binary_search_by_key(&character, |(known, _)| *known) {
            return Some(self.written[at].1);
        }
        let beyond = u32::from(character).checked_sub(0x1_0000).filter(|_| self.goes_on)?;
        Some(code_at(GB18030_BEYOND + beyond))
    }
}
