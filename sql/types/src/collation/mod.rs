//! Collations: the built-in ones by name, and the linguistic order of a locale.
//!
//! Text is compared by its bytes everywhere below the binder. A linguistic order is the byte order of *sort keys*, which the binder
//! puts in the place of compared values and which index entries hold.

mod collator;
pub mod derivation;
mod locale;

use std::sync::LazyLock;

pub use collator::{Collator, VERSION};
pub use locale::{check_locale, orders_by_bytes};

use crate::Oid;

/// The database's collation, which columns and types have that name none.
pub const DEFAULT: &str = "default";

/// Which library a collation names in the catalog. ICU4X orders the languages of both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provider {
    Default,
    Libc,
    Icu,
}

/// A collation in `pg_catalog`.
#[derive(Debug)]
pub struct BuiltinCollation {
    pub oid: Oid,
    pub name: String,
    pub provider: Provider,
    /// Empty for the default collation.
    pub locale: String,
}

/// The locales that have built-in collations. OIDs follow from the position, so new ones go to the end.
const LOCALES: &str = "ar-SA bg-BG bn-BD ca-ES cs-CZ da-DK de-AT de-CH de-DE el-GR en-AU en-CA en-GB en-IN en-US es-ES es-MX et-EE \
    fa-IR fi-FI fr-CA fr-FR he-IL hi-IN hr-HR hu-HU id-ID is-IS it-IT ja-JP ko-KR lt-LT lv-LV nb-NO nl-NL pl-PL pt-BR pt-PT ro-RO \
    ru-RU sk-SK sl-SI sr-RS sv-SE th-TH tr-TR uk-UA vi-VN zh-CN zh-TW";
const FIRST_OF_LOCALES: u32 = 12_361;

static BUILTIN: LazyLock<Vec<BuiltinCollation>> = LazyLock::new(|| {
    let new = |(oid, name, provider, locale): (u32, &str, Provider, &str)| BuiltinCollation {
        oid: Oid(oid),
        name: name.to_owned(),
        provider,
        locale: locale.to_owned(),
    };
    let fixed = [
        (100, DEFAULT, Provider::Default, ""),
        (950, "C", Provider::Libc, "C"),
        (951, "POSIX", Provider::Libc, "POSIX"),
        (12_340, "ucs_basic", Provider::Libc, "C"),
        (12_341, "C.utf8", Provider::Libc, "C.utf8"),
        (12_358, "pg_c_utf8", Provider::Libc, "C.utf8"),
        (12_359, "unicode", Provider::Icu, "und"),
        (12_360, "und-x-icu", Provider::Icu, "und"),
    ];
    let mut all = Vec::from(fixed.map(new));
    for (tag, first) in LOCALES.split_whitespace().zip((FIRST_OF_LOCALES..).step_by(4)) {
        let (language, posix) = (&tag[..2], tag.replace('-', "_"));
        let encoded = format!("{posix}.utf8");
        if all.iter().all(|known| known.locale != language) {
            all.push(new((first, &format!("{language}-x-icu"), Provider::Icu, language)));
        }
        all.push(new((first + 1, &format!("{tag}-x-icu"), Provider::Icu, tag)));
        all.push(new((first + 2, &posix, Provider::Libc, &encoded)));
        all.push(new((first + 3, &encoded, Provider::Libc, &encoded)));
    }
    all
});

/// All built-in collations.
pub fn builtin() -> &'static [BuiltinCollation] {
    &BUILTIN
}

pub fn builtin_named(name: &str) -> Option<&'static BuiltinCollation> {
    BUILTIN.iter().find(|known| known.name == name)
}

pub fn builtin_with_oid(oid: Oid) -> Option<&'static BuiltinCollation> {
    BUILTIN.iter().find(|known| known.oid == oid)
}

/// The collation that values of a base type have unless something else is said; `None` for a type without collations.
pub fn of_type(oid: Oid) -> Option<&'static str> {
    match oid.element_type().unwrap_or(oid) {
        Oid::TEXT | Oid::VARCHAR | Oid::BPCHAR | Oid::CITEXT => Some(DEFAULT),
        Oid::NAME => Some("C"),
        _ => None,
    }
}
