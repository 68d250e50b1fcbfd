//! Kinds of tokens.

macro_rules! kinds {
    ($($(#[$doc:meta])* $kind:ident = $number:literal $alias:literal $description:literal;)*) => {
        /// What a token is.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Kind { $(#[doc = $description] $kind = $number,)* }

        impl Kind {
            /// All of them, in the order of their numbers.
            pub const ALL: &'static [Kind] = &[$(Kind::$kind,)*];

            /// The name that `ts_debug` shows.
            pub fn alias(self) -> &'static str {
                match self { $(Self::$kind => $alias,)* }
            }

            /// What `ts_token_type` says of it.
            pub fn description(self) -> &'static str {
                match self { $(Self::$kind => $description,)* }
            }
        }
    };
}

kinds! {
    AsciiWord = 1 "asciiword" "Word, all ASCII";
    Word = 2 "word" "Word, all letters";
    NumberWord = 3 "numword" "Word, letters and digits";
    Email = 4 "email" "Email address";
    Url = 5 "url" "URL";
    Host = 6 "host" "Host";
    Scientific = 7 "sfloat" "Scientific notation";
    Version = 8 "version" "Version number";
    NumberPart = 9 "hword_numpart" "Hyphenated word part, letters and digits";
    Part = 10 "hword_part" "Hyphenated word part, all letters";
    AsciiPart = 11 "hword_asciipart" "Hyphenated word part, all ASCII";
    Blank = 12 "blank" "Space symbols";
    Tag = 13 "tag" "XML tag";
    Protocol = 14 "protocol" "Protocol head";
    NumberCompound = 15 "numhword" "Hyphenated word, letters and digits";
    AsciiCompound = 16 "asciihword" "Hyphenated word, all ASCII";
    Compound = 17 "hword" "Hyphenated word, all letters";
    UrlPath = 18 "url_path" "URL path";
    File = 19 "file" "File or path name";
    Decimal = 20 "float" "Decimal notation";
    Signed = 21 "int" "Signed integer";
    Unsigned = 22 "uint" "Unsigned integer";
    Entity = 23 "entity" "XML entity";
}

impl Kind {
    /// The number of this kind.
    pub fn number(self) -> i32 {
        self as i32
    }

    /// The kind of this number.
    pub fn of_number(number: i32) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.number() == number)
    }

    /// Whether this is a compound whose parts follow as tokens of their own.
    pub fn is_whole(self) -> bool {
        matches!(self, Self::Url | Self::AsciiCompound | Self::Compound | Self::NumberCompound)
    }
}
