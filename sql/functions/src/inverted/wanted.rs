//! The terms that a value needs to satisfy an operator.

use sql_error::SqlResult;
use types::{
    ArrayValue, Datum, Extended,
    textsearch::{Item, TsQuery},
};

use super::{Terms, json_path, label_paths, ranges, similar, terms};
use crate::{EvalContext, Function, extension::trigram::Measure};

/// Terms that are looked for at once. Each costs a request, and this bounds how deep a [`Wanted`] is, too.
pub(super) const TERMS_MAX: usize = 512;
/// The same where all are needed: more of them seldom leave fewer rows.
const NEEDED_MAX: usize = 16;

/// Terms that a value must have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// This one.
    Term(Vec<u8>),
    /// One that begins so.
    Prefix(Vec<u8>),
    /// One from the first to the second, both included, in the order of their bytes.
    Between(Vec<u8>, Vec<u8>),
    /// All of these; never empty.
    All(Vec<Wanted>),
    /// One of these; no value has one of none.
    Any(Vec<Wanted>),
    /// At least so many of these; one that is listed twice counts twice. The count is from 2 to their number.
    AtLeast(usize, Vec<Wanted>),
}

impl Wanted {
    /// All of some parts; `None` if there are none.
    pub(super) fn all_of(mut parts: Vec<Self>) -> Option<Self> {
        if parts.len() > 1 { Some(Self::All(parts)) } else { parts.pop() }
    }
}

/// What an operator asks of the value that is indexed.
#[derive(Clone, Copy)]
enum Question {
    Matches,
    Contains,
    Overlaps,
    HasKey,
    HasAnyKey,
    HasAllKeys,
    IsLike,
    IsSimilar(Measure),
    MatchesPath,
    HasPath,
    Lies(ranges::Relation),
    IsAncestor,
    IsDescendant,
    IsSamePath,
    MatchesLabels,
}

impl Terms {
    /// Whether terms can tell anything of an operator whose argument number `indexed` (0 or 1) is the index's key.
    pub fn serve(self, operator: &Function, indexed: usize) -> bool {
        self.question(operator, indexed).is_some()
    }

    /// What the key needs for the operator to be true with `other` on its other side; `None` if any value may do. The
    /// answer depends on the session's settings, so it holds for one statement.
    ///
    /// # Errors
    /// 0A000 for elements of a type without an order.
    pub fn wanted(
        self,
        env: &EvalContext,
        operator: &Function,
        indexed: usize,
        other: &Datum,
    ) -> SqlResult<Option<Wanted>> {
        let Some(question) = self.question(operator, indexed) else { return Ok(None) };
        Ok(match (question, other) {
            (_, Datum::Null) => Some(Wanted::Any(Vec::new())),
            (Question::Matches, Datum::Extended(Extended::SearchQuery(query))) => of_query(query),
            (Question::Contains, Datum::Array(array)) => all(terms::elements(array)?),
            (Question::Contains, Datum::Jsonb(text)) => all(terms::json_scalars(&terms::parse(text)?)),
            (Question::Contains, Datum::Extended(Extended::Hstore(store))) => all(terms::pairs(store)),
            (Question::Overlaps, Datum::Array(array)) => any(terms::elements(array)?),
            (Question::HasKey, Datum::Text(key)) => Some(Wanted::Term(terms::member_key(key))),
            (Question::HasAnyKey, Datum::Array(array)) => any(keys(array)),
            (Question::HasAllKeys, Datum::Array(array)) => all(keys(array)),
            (Question::IsLike, Datum::Text(pattern)) => {
                all(literals(pattern).iter().flat_map(|literal| terms::trigrams(literal)).collect())
            }
            (Question::IsSimilar(measure), Datum::Text(query)) => similar::wanted(env, measure, query),
            (Question::MatchesPath, Datum::Extended(Extended::JsonPath(path))) => json_path::wanted_to_match(&path.0),
            (Question::HasPath, Datum::Extended(Extended::JsonPath(path))) => json_path::wanted_to_exist(&path.0),
            (Question::Lies(relation), _) => ranges::wanted(relation, other)?,
            (Question::IsAncestor, Datum::Extended(Extended::Ltree(path))) => Some(label_paths::ancestors(path)),
            (Question::IsDescendant, Datum::Extended(Extended::Ltree(path))) => label_paths::descendants(path),
            (Question::IsSamePath, Datum::Extended(Extended::Ltree(path))) => {
                Some(Wanted::Term(label_paths::term(path)))
            }
            (Question::MatchesLabels, Datum::Extended(Extended::Lquery(_))) => label_paths::matching(other),
            _ => None,
        })
    }

    fn question(self, operator: &Function, indexed: usize) -> Option<Question> {
        Some(match (self, operator.name, indexed) {
            (Self::Lexemes, "ts_match_vq", 0) | (Self::Lexemes, "ts_match_qv", 1) => Question::Matches,
            (Self::Elements, "arraycontains", 0) | (Self::Elements, "arraycontained", 1) => Question::Contains,
            (Self::Elements, "arrayoverlap", _) => Question::Overlaps,
            (Self::Members, "jsonb_contains" | "hs_contains", 0) => Question::Contains,
            (Self::Members, "jsonb_contained" | "hs_contained", 1) => Question::Contains,
            (Self::Members, "jsonb_exists" | "exist", 0) => Question::HasKey,
            (Self::Members, "jsonb_exists_any" | "exists_any", 0) => Question::HasAnyKey,
            (Self::Members, "jsonb_exists_all" | "exists_all", 0) => Question::HasAllKeys,
            (Self::Members, "jsonb_path_match_opr", 0) => Question::MatchesPath,
            (Self::Members, "jsonb_path_exists_opr", 0) => Question::HasPath,
            (Self::Trigrams, "textlike" | "texticlike", 0) => Question::IsLike,
            (Self::Trigrams, "similarity_op", _) => Question::IsSimilar(Measure::Similarity),
            (Self::Trigrams, "word_similarity_op", 1) | (Self::Trigrams, "word_similarity_commutator_op", 0) => {
                Question::IsSimilar(Measure::WordSimilarity)
            }
            (Self::Trigrams, "strict_word_similarity_op", 1)
            | (Self::Trigrams, "strict_word_similarity_commutator_op", 0) => {
                Question::IsSimilar(Measure::StrictWordSimilarity)
            }
            (Self::Cells, ..) => Question::Lies(ranges::Relation::of(operator, indexed)?),
            (Self::LabelPath, "ltree_isparent", 0) | (Self::LabelPath, "ltree_risparent", 1) => Question::IsAncestor,
            (Self::LabelPath, "ltree_risparent", 0) | (Self::LabelPath, "ltree_isparent", 1) => Question::IsDescendant,
            (Self::LabelPath, "ltree_eq", _) => Question::IsSamePath,
            (Self::LabelPath, "ltq_regex", 0) | (Self::LabelPath, "ltq_rregex", 1) => Question::MatchesLabels,
            _ => return None,
        })
    }
}

fn all(mut terms: Vec<Vec<u8>>) -> Option<Wanted> {
    terms.sort_unstable();
    terms.dedup();
    terms.truncate(NEEDED_MAX);
    (!terms.is_empty()).then(|| Wanted::All(terms.into_iter().map(Wanted::Term).collect()))
}

fn any(terms: Vec<Vec<u8>>) -> Option<Wanted> {
    (terms.len() <= TERMS_MAX).then(|| Wanted::Any(terms.into_iter().map(Wanted::Term).collect()))
}

fn keys(array: &ArrayValue) -> Vec<Vec<u8>> {
    let term = |value: &Datum| if let Datum::Text(key) = value { Some(terms::member_key(key)) } else { None };
    array.values.iter().filter_map(term).collect()
}

/// A phrase needs both of its operands, wherever they are. What is negated needs nothing.
fn of_query(query: &TsQuery) -> Option<Wanted> {
    if query.words().count() > TERMS_MAX {
        return None;
    }
    let mut operands: Vec<Option<Wanted>> = Vec::new();
    for item in query.items() {
        let taken = operands.split_off(operands.len().checked_sub(item.operands())?);
        operands.push(match item {
            Item::Word(word) if word.prefix => Some(Wanted::Prefix(terms::word(&word.text))),
            Item::Word(word) => Some(Wanted::Term(terms::word(&word.text))),
            Item::Not => None,
            Item::And | Item::Phrase(_) => Wanted::all_of(taken.into_iter().flatten().collect()),
            Item::Or => taken.into_iter().collect::<Option<_>>().map(Wanted::Any),
        });
    }
    // An empty query matches nothing.
    operands.pop().unwrap_or(Some(Wanted::Any(Vec::new())))
}

/// What stands between the wildcards of a pattern of LIKE.
fn literals(pattern: &str) -> Vec<String> {
    let (mut literals, mut literal, mut chars) = (Vec::new(), String::new(), pattern.chars());
    while let Some(char) = chars.next() {
        match char {
            '%' | '_' => literals.push(std::mem::take(&mut literal)),
            '\\' => literal.extend(chars.next()),
            char => literal.push(char),
        }
    }
    literals.push(literal);
    literals
}
