//! Reading the name of a locale: a language tag (`de-u-co-phonebk`), ICU's older form (`de@collation=phonebook`) or that of POSIX
//! (`de_DE.utf8`). ICU4X passes over settings that it lacks, so these are refused here.

use icu_collator::options::{AlternateHandling, CaseLevel, CollatorOptions, MaxVariable, Strength};
use icu_locale_core::Locale;
use sql_error::{SqlError, SqlResult, SqlState};

/// Longer than a tag with every setting.
const NAME_BYTES_MAX: usize = 256;

/// Keys and values of the older form, and what a language tag calls them.
const OLDER_WORDS: [(&str, &str); 23] = [
    ("colalternate", "ka"),
    ("colbackwards", "kb"),
    ("colcasefirst", "kf"),
    ("colcaselevel", "kc"),
    ("collation", "co"),
    ("colnormalization", "kk"),
    ("colnumeric", "kn"),
    ("colreorder", "kr"),
    ("colstrength", "ks"),
    ("maxvariable", "kv"),
    ("primary", "level1"),
    ("secondary", "level2"),
    ("tertiary", "level3"),
    ("quaternary", "level4"),
    ("identical", "identic"),
    ("non-ignorable", "noignore"),
    ("phonebook", "phonebk"),
    ("traditional", "trad"),
    ("dictionary", "dict"),
    ("yes", "true"),
    ("no", "false"),
    ("on", "true"),
    ("off", "false"),
];

/// The alternative orders of which ICU4X has data.
const VARIANTS: [&str; 12] = [
    "standard", "compat", "dict", "emoji", "eor", "phonebk", "phonetic", "pinyin", "stroke", "trad", "unihan", "zhuyin",
];

/// Whether a locale orders text by its bytes.
pub fn orders_by_bytes(locale: &str) -> bool {
    matches!(locale, "C" | "POSIX" | "C.UTF-8" | "C.UTF8" | "C.utf8" | "ucs_basic")
}

/// # Errors
/// 22023 for what names no locale, 0A000 for a setting that ICU4X lacks.
pub fn check_locale(name: &str) -> SqlResult<()> {
    if orders_by_bytes(name) { Ok(()) } else { parse(name).map(drop) }
}

pub(super) fn parse(name: &str) -> SqlResult<(Locale, CollatorOptions)> {
    let invalid = || SqlError::new(SqlState::InvalidParameterValue, format!("invalid locale name: \"{name}\""));
    let locale = language_tag(name).and_then(|tag| Locale::try_from_str(&tag).ok()).ok_or_else(invalid)?;
    let mut options = CollatorOptions::default();
    for (key, value) in locale.extensions.unicode.keywords.iter() {
        // A tag leaves the value `true` out.
        match (key.as_str(), value.to_string().as_str()) {
            ("ks", "level1") => options.strength = Some(Strength::Primary),
            ("ks", "level2") => options.strength = Some(Strength::Secondary),
            ("ks", "level3") => options.strength = Some(Strength::Tertiary),
            ("ks", "level4") => options.strength = Some(Strength::Quaternary),
            ("ks", "identic") => options.strength = Some(Strength::Identical),
            ("ka", "noignore") => options.alternate_handling = Some(AlternateHandling::NonIgnorable),
            ("ka", "shifted") => options.alternate_handling = Some(AlternateHandling::Shifted),
            ("kc", "") => options.case_level = Some(CaseLevel::On),
            ("kc", "false") => options.case_level = Some(CaseLevel::Off),
            ("kv", "space") => options.max_variable = Some(MaxVariable::Space),
            ("kv", "punct") => options.max_variable = Some(MaxVariable::Punctuation),
            ("kv", "symbol") => options.max_variable = Some(MaxVariable::Symbol),
            ("kv", "currency") => options.max_variable = Some(MaxVariable::Currency),
            // ICU4X reads the first two from the locale, and always normalizes.
            ("kf", "upper" | "lower" | "false") | ("kn" | "kk", "" | "false") => {}
            ("co", variant) if VARIANTS.contains(&variant) => {}
            ("ks" | "ka" | "kc" | "kv" | "kf" | "kn" | "kk", _) => return Err(invalid()),
            (key, _) => return Err(SqlError::unsupported(format!("the setting \"{key}\" of the locale \"{name}\""))),
        }
    }
    Ok((locale, options))
}

fn language_tag(name: &str) -> Option<String> {
    let name = (name.len() <= NAME_BYTES_MAX).then(|| name.to_ascii_lowercase())?;
    let (base, settings) = name.split_once('@').unwrap_or((&name, ""));
    let mut tag = match base.trim_end_matches(".utf8").trim_end_matches(".utf-8") {
        "" | "root" => "und".to_owned(),
        base => base.replace('_', "-"),
    };
    if !settings.is_empty() {
        tag.push_str("-u");
        for word in settings.split([';', '=']) {
            tag.push('-');
            tag.push_str(OLDER_WORDS.iter().find(|(older, _)| *older == word).map_or(word, |(_, newer)| newer));
        }
    }
    Some(tag)
}
