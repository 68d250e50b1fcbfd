//! PostgreSQL's encodings, their numbers and names.

/// An encoding, by the number that PostgreSQL gives it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(u8);

/// Names by number, with the most bytes of a character.
const ENCODINGS: [(&str, i32); 42] = [
    ("SQL_ASCII", 1),
    ("EUC_JP", 3),
    ("EUC_CN", 3),
    ("EUC_KR", 3),
    ("EUC_TW", 4),
    ("EUC_JIS_2004", 3),
    ("UTF8", 4),
    ("MULE_INTERNAL", 4),
    ("LATIN1", 1),
    ("LATIN2", 1),
    ("LATIN3", 1),
    ("LATIN4", 1),
    ("LATIN5", 1),
    ("LATIN6", 1),
    ("LATIN7", 1),
    ("LATIN8", 1),
    ("LATIN9", 1),
    ("LATIN10", 1),
    ("WIN1256", 1),
    ("WIN1258", 1),
    ("WIN866", 1),
    ("WIN874", 1),
    ("KOI8R", 1),
    ("WIN1251", 1),
    ("WIN1252", 1),
    ("ISO_8859_5", 1),
    ("ISO_8859_6", 1),
    ("ISO_8859_7", 1),
    ("ISO_8859_8", 1),
    ("WIN1250", 1),
    ("WIN1253", 1),
    ("WIN1254", 1),
    ("WIN1255", 1),
    ("WIN1257", 1),
    ("KOI8U", 1),
    ("SJIS", 2),
    ("BIG5", 2),
    ("GBK", 2),
    ("UHC", 2),
    ("GB18030", 4),
    ("JOHAB", 3),
    ("SHIFT_JIS_2004", 2),
];

/// Other names, in the form of [`plain`], and what they stand for.
const ALIASES: [(&str, &str); 43] = [
    ("abc", "WIN1258"),
    ("alt", "WIN866"),
    ("iso88591", "LATIN1"),
    ("iso885910", "LATIN6"),
    ("iso885913", "LATIN7"),
    ("iso885914", "LATIN8"),
    ("iso885915", "LATIN9"),
    ("iso885916", "LATIN10"),
    ("iso88592", "LATIN2"),
    ("iso88593", "LATIN3"),
    ("iso88594", "LATIN4"),
    ("iso88599", "LATIN5"),
    ("koi8", "KOI8R"),
    ("mskanji", "SJIS"),
    ("shiftjis", "SJIS"),
    ("tcvn", "WIN1258"),
    ("tcvn5712", "WIN1258"),
    ("unicode", "UTF8"),
    ("vscii", "WIN1258"),
    ("win", "WIN1251"),
    ("win932", "SJIS"),
    ("win936", "GBK"),
    ("win949", "UHC"),
    ("win950", "BIG5"),
    ("windows1250", "WIN1250"),
    ("windows1251", "WIN1251"),
    ("windows1252", "WIN1252"),
    ("windows1253", "WIN1253"),
    ("windows1254", "WIN1254"),
    ("windows1255", "WIN1255"),
    ("windows1256", "WIN1256"),
    ("windows1257", "WIN1257"),
    ("windows1258", "WIN1258"),
    ("windows866", "WIN866"),
    ("windows874", "WIN874"),
    ("windows932", "SJIS"),
    ("windows936", "GBK"),
    ("windows949", "UHC"),
    ("windows950", "BIG5"),
    ("sqlascii", "SQL_ASCII"),
    ("utf8", "UTF8"),
    ("big5", "BIG5"),
    ("uhc", "UHC"),
];

/// What counts of a name: letters and digits, whatever their case.
fn plain(name: &str) -> String {
    name.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
}

impl Encoding {
    /// Bytes without a meaning.
    pub const SQL_ASCII: Self = Self(0);
    /// What all text is in here.
    pub const UTF8: Self = Self(6);

    /// The encoding of this name, in any of its spellings.
    pub fn named(name: &str) -> Option<Self> {
        if let Some(number) = ENCODINGS.iter().position(|(known, _)| known.eq_ignore_ascii_case(name)) {
            return u8::try_from(number).ok().map(Self);
        }
        let name = plain(name);
        let own = ALIASES.iter().find(|(alias, _)| *alias == name).map_or("", |(_, own)| own);
        let number = ENCODINGS.iter().position(|(known, _)| *known == own || plain(known) == name)?;
        u8::try_from(number).ok().map(Self)
    }

    /// The encoding with this number.
    pub fn numbered(number: i32) -> Option<Self> {
        u8::try_from(number).ok().filter(|number| usize::from(*number) < ENCODINGS.len()).map(Self)
    }

    /// Its number.
    pub fn number(self) -> i32 {
        self.0.into()
    }

    /// Its name.
    pub fn name(self) -> &'static str {
        ENCODINGS[usize::from(self.0)].0
    }

    /// The most bytes that a character has.
    pub fn bytes_max(self) -> i32 {
        ENCODINGS[usize::from(self.0)].1
    }

    /// Whether a database of PostgreSQL can be in it; the others are for clients only.
    pub fn is_for_databases(self) -> bool {
        self.0 < 35
    }

    /// Whether text is in it as it is, so that there is nothing to convert.
    pub fn is_text(self) -> bool {
        matches!(self, Self::UTF8 | Self::SQL_ASCII)
    }
}
