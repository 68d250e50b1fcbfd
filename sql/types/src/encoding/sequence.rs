//! How the bytes of an encoding form characters.

use super::Encoding;

/// Rules that encodings have in common.
#[derive(Clone, Copy)]
enum Shape {
    One,
    /// EUC with characters of three bytes and of halfwidth katakana.
    EucJp,
    /// EUC of two bytes.
    EucCn,
    EucKr,
    EucTw,
    /// JOHAB, which PostgreSQL reads as if it were EUC.
    Johab,
    Sjis,
    /// The second byte is anything but zero.
    Loose,
    Gb18030,
}

/// The first bytes that announce halfwidth katakana (or a plane) and characters of three bytes.
const SINGLE_SHIFT_2: u8 = 0x8e;
const SINGLE_SHIFT_3: u8 = 0x8f;

fn shape(encoding: Encoding) -> Shape {
    match encoding.name() {
        "EUC_JP" | "EUC_JIS_2004" => Shape::EucJp,
        "EUC_CN" => Shape::EucCn,
        "EUC_KR" => Shape::EucKr,
        "EUC_TW" => Shape::EucTw,
        "JOHAB" => Shape::Johab,
        "SJIS" | "SHIFT_JIS_2004" => Shape::Sjis,
        "BIG5" | "GBK" | "UHC" => Shape::Loose,
        "GB18030" => Shape::Gb18030,
        _ => Shape::One,
    }
}

/// Bytes that the character at the front should have.
pub(super) fn announced(encoding: Encoding, bytes: &[u8]) -> usize {
    let Some(&first) = bytes.first() else { return 1 };
    match shape(encoding) {
        _ if first.is_ascii() => 1,
        Shape::One => 1,
        Shape::EucJp | Shape::EucKr | Shape::Johab if first == SINGLE_SHIFT_3 => 3,
        Shape::EucCn if matches!(first, SINGLE_SHIFT_2 | SINGLE_SHIFT_3) => 3,
        Shape::EucTw if first == SINGLE_SHIFT_2 => 4,
        Shape::EucTw if first == SINGLE_SHIFT_3 => 3,
        Shape::Sjis if (0xa1..=0xdf).contains(&first) => 1,
        Shape::Gb18030 if bytes.get(1).is_some_and(u8::is_ascii_digit) => 4,
        _ => 2,
    }
}

fn is_euc(byte: u8) -> bool {
    (0xa1..=0xfe).contains(&byte)
}

/// The bytes of the character at the front, if they are whole and well formed.
pub(super) fn character(encoding: Encoding, bytes: &[u8]) -> Option<&[u8]> {
    let whole = bytes.get(..announced(encoding, bytes))?;
    let valid = match (shape(encoding), whole) {
        (_, [first]) => *first != 0,
        (Shape::EucJp, [SINGLE_SHIFT_2, second]) => (0xa1..=0xdf).contains(second),
        (Shape::EucJp, [SINGLE_SHIFT_3, rest @ ..]) | (Shape::Johab, [_, rest @ ..]) => rest.iter().all(|b| is_euc(*b)),
        (Shape::EucTw, [SINGLE_SHIFT_2, plane, rest @ ..]) => {
            (0xa1..=0xa7).contains(plane) && rest.iter().all(|byte| is_euc(*byte))
        }
        (Shape::EucTw, [SINGLE_SHIFT_3, ..]) => false,
        (Shape::EucTw, [_, second]) => is_euc(*second),
        (Shape::Sjis, [first, second]) => {
            matches!(first, 0x81..=0x9f | 0xe0..=0xfc) && matches!(second, 0x40..=0x7e | 0x80..=0xfc)
        }
        // PostgreSQL keeps the sequence 8D 20 for what is never valid.
        (Shape::Loose, [first, second]) => *second != 0 && (*first, *second) != (0x8d, b' '),
        (Shape::Gb18030, [first, second]) => {
            matches!(first, 0x81..=0xfe) && matches!(second, 0x40..=0x7e | 0x80..=0xfe)
        }
        (Shape::Gb18030, [first, _, third, fourth]) => {
            matches!(first, 0x81..=0xfe) && matches!(third, 0x81..=0xfe) && fourth.is_ascii_digit()
        }
        (_, whole) => whole.iter().all(|byte| is_euc(*byte)),
    };
    valid.then_some(whole)
}
