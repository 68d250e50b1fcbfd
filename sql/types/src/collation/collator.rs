//! Sort keys and case mapping of a locale, from ICU4X.

use std::{cell::RefCell, rc::Rc, sync::Arc};

use icu_casemap::CaseMapper;
use icu_collator::CollatorBorrowed;
use icu_locale_core::LanguageIdentifier;
use sql_error::{SqlError, SqlResult};

use super::locale;
use crate::{ArrayValue, Datum, Extended, Oid, SqlType, ordered};

/// Names the sort keys that this binary computes. Index descriptors record it, so it must change whenever any key does.
pub const VERSION: &str = "icu4x-2.4";

/// Locales that a thread keeps loaded. A statement rarely has more than two, and loading one takes microseconds.
const LOADED_MAX: usize = 8;

/// A linguistic order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Collator<'l> {
    pub locale: &'l str,
    /// Texts that the locale does not tell apart are ordered by their bytes, so only identical ones are equal.
    pub deterministic: bool,
}

struct Loaded {
    name: String,
    language: LanguageIdentifier,
    order: CollatorBorrowed<'static>,
}

thread_local! {
    static LOADED: RefCell<Vec<Rc<Loaded>>> = const { RefCell::new(Vec::new()) };
}

impl<'l> Collator<'l> {
    /// `None` for a locale that orders by bytes.
    pub fn new(locale: &'l str, deterministic: bool) -> Option<Self> {
        (!locale::orders_by_bytes(locale)).then_some(Self { locale, deterministic })
    }

    /// Itself, if it calls texts equal that are not identical.
    pub fn for_equality(self) -> Option<Self> {
        (!self.deterministic).then_some(self)
    }

    /// Bytes that compare as the value does, which is a text of the type `of`, or an array or row with texts in it.
    pub fn sort_key(self, value: &Datum, of: Oid) -> SqlResult<Arc<[u8]>> {
        match self.with_sort_keys(value, of)? {
            Datum::Bytes(key) => Ok(key),
            nested => {
                let mut key = Vec::new();
                ordered::write_value(SqlType::new(of), &nested, &mut key)?;
                Ok(key.into())
            }
        }
    }

    /// A value with a bytea, the sort key, in the place of each text.
    pub fn with_sort_keys(self, value: &Datum, of: Oid) -> SqlResult<Datum> {
        Ok(match value {
            Datum::Text(text) if of == Oid::BPCHAR => self.key_of_text(text.trim_end_matches(' '))?,
            Datum::Text(text) => self.key_of_text(text)?,
            Datum::Extended(Extended::CiText(text)) => self.key_of_text(&crate::case::stored_lower(&text.0))?,
            Datum::Array(array) => {
                let values = array
                    .values
                    .iter()
                    .map(|value| self.with_sort_keys(value, array.element))
                    .collect::<SqlResult<_>>()?;
                let element = super::of_type(array.element).map_or(array.element, |_| Oid::BYTEA);
                Datum::Array(Arc::new(ArrayValue { element, dims: array.dims.clone(), values }))
            }
            Datum::Record(fields) => {
                let fields = fields.iter().map(|(of, value)| Ok((*of, self.with_sort_keys(value, *of)?)));
                Datum::Record(fields.collect::<SqlResult<_>>()?)
            }
            other => other.clone(),
        })
    }

    fn key_of_text(self, text: &str) -> SqlResult<Datum> {
        let mut key = Vec::with_capacity(2 * text.len() + 8);
        let Ok(()) = self.loaded()?.order.write_sort_key_to(text, &mut key);
        if self.deterministic {
            // ICU's keys have no zero byte.
            key.push(0);
            key.extend_from_slice(text.as_bytes());
        }
        Ok(Datum::Bytes(key.into()))
    }

    /// Whether the locale does not tell two texts apart.
    pub fn are_equivalent(self, a: &str, b: &str) -> SqlResult<bool> {
        Ok(self.loaded()?.order.compare(a, b).is_eq())
    }

    pub fn lower(self, text: &str) -> SqlResult<String> {
        Ok(CaseMapper::new().lowercase_to_string(text, &self.loaded()?.language).into_owned())
    }

    pub fn upper(self, text: &str) -> SqlResult<String> {
        Ok(CaseMapper::new().uppercase_to_string(text, &self.loaded()?.language).into_owned())
    }

    fn loaded(self) -> SqlResult<Rc<Loaded>> {
        LOADED.with_borrow_mut(|all| {
            if let Some(known) = all.iter().find(|known| known.name == self.locale) {
                return Ok(Rc::clone(known));
            }
            let (locale, options) = locale::parse(self.locale)?;
            let order = CollatorBorrowed::try_new((&locale).into(), options).map_err(|error| {
                SqlError::internal(format!("could not open collator for locale \"{}\": {error}", self.locale))
            })?;
            all.truncate(LOADED_MAX - 1);
            all.insert(0, Rc::new(Loaded { name: self.locale.to_owned(), language: locale.id, order }));
            Ok(Rc::clone(&all[0]))
        })
    }
}

#[cfg(test)]
mod tests {
    use md5::{Digest, Md5};

    use super::*;
    use crate::collation::{Provider, builtin};

    /// If this fails after an update of ICU4X, stored indexes no longer match. Then `VERSION` must change.
    #[test]
    fn sort_keys_are_those_of_the_version() {
        let text: String = ('\u{1}'..'\u{250}').chain(('\u{250}'..'\u{1FB00}').step_by(97)).collect();
        let mut digest = Md5::new();
        for known in builtin().iter().filter(|known| known.provider == Provider::Icu) {
            let collator = Collator { locale: &known.locale, deterministic: false };
            let key = collator.sort_key(&Datum::text(text.as_str()), Oid::TEXT).expect("a built-in locale");
            assert!(!key.contains(&0), "{}", known.name);
            digest.update(key);
        }
        assert_eq!(
            (VERSION, hex::encode(digest.finalize()).as_str()),
            ("icu4x-2.4", "6e833ee5d84b25b736ac856bbe5b60b3")
        );
    }
}
