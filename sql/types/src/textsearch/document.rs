//! Lexemes of texts: to_tsvector, to_tsquery and their kin.

use sql_error::SqlResult;

use super::{
    configuration::Configuration,
    lexed::{Lexed, Normal},
    query::{Item, TsQuery, Word},
    query_build::without_stops,
    query_parse::{Operands, Part, parse, parse_web},
    vector::{Lexeme, POSITION_MAX, POSITIONS_MAX, Place, TsVector},
};

/// Lexemes in the order of a text.
#[derive(Debug)]
pub struct Document {
    configuration: Configuration,
    position: u32,
    /// Each with its position.
    lexemes: Vec<(Normal, u32)>,
}

impl Document {
    pub fn new(configuration: Configuration) -> Self {
        Self { configuration, position: 0, lexemes: Vec::new() }
    }

    /// Appends a text.
    pub fn read(&mut self, text: &str) -> SqlResult<()> {
        let (mut position, mut lexemes) = (self.position, std::mem::take(&mut self.lexemes));
        let read = self.configuration.read(text, &mut |_, lexed| {
            let Some(lexed) = lexed else { return };
            position += 1;
            match lexed {
                Lexed::One(text) => lexemes.push((Normal { text, ..Normal::default() }, position)),
                Lexed::Many(normals) => {
                    for normal in normals {
                        position += u32::from(normal.moves);
                        lexemes.push((normal, position));
                    }
                }
            }
        });
        (self.position, self.lexemes) = (position, lexemes);
        read
    }

    /// Appends one of several texts, between which no phrase reaches.
    pub fn read_apart(&mut self, text: &str) -> SqlResult<()> {
        let before = self.lexemes.len();
        self.read(text)?;
        self.position += u32::from(self.lexemes.len() > before);
        Ok(())
    }

    /// The document's vector.
    pub fn into_vector(mut self) -> SqlResult<TsVector> {
        self.lexemes.sort_by(|(a, at), (b, other)| (&a.text, at).cmp(&(&b.text, other)));
        let mut lexemes: Vec<Lexeme> = Vec::new();
        for (Normal { text, .. }, position) in self.lexemes {
            crate::interrupt::poll();
            let place = Place::new(position, 0);
            match lexemes.last_mut().filter(|last| *last.text == *text) {
                Some(last) => {
                    let is_full = last.places.len() >= POSITIONS_MAX - 1;
                    let end = last.places.last().is_some_and(|last| last.position() == POSITION_MAX || *last == place);
                    if !is_full && !end {
                        last.places.push(place);
                    }
                }
                None => lexemes.push(Lexeme { text: text.into(), places: vec![place] }),
            }
        }
        TsVector::of_sorted(lexemes)
    }
}

/// Makes operands of the lexemes of their words.
struct Normalized {
    configuration: Configuration,
    /// What stands between the words of one operand.
    joint: Item,
}

impl Operands for Normalized {
    fn push(&mut self, word: Word, parts: &mut Vec<Part>) -> SqlResult<()> {
        let mut document = Document::new(self.configuration.clone());
        document.read(&word.text)?;
        let mut last = None;
        for place in document.lexemes.chunk_by(|(_, at), (_, next)| at == next) {
            let position = place[0].1;
            // Stop words between others keep their place.
            for _ in last.map_or(position, |last| last + 1)..position {
                parts.push(Part::Stop);
                parts.push(Part::Item(self.joint.clone()));
            }
            push_variants(place, &word, parts);
            if last.is_some() {
                parts.push(Part::Item(self.joint.clone()));
            }
            last = Some(position);
        }
        if last.is_none() {
            parts.push(Part::Stop);
        }
        Ok(())
    }
}

/// What one word has become: any of its variants, each with all of its lexemes.
fn push_variants(place: &[(Normal, u32)], word: &Word, parts: &mut Vec<Part>) {
    for (number, variant) in place.chunk_by(|(a, _), (b, _)| a.variant == b.variant).enumerate() {
        for (at, (normal, _)) in variant.iter().enumerate() {
            let prefix = word.prefix || normal.prefix;
            parts.push(Part::Item(Item::Word(Word { text: normal.text.as_str().into(), prefix, ..word.clone() })));
            if at > 0 {
                parts.push(Part::Item(Item::And));
            }
        }
        if number > 0 {
            parts.push(Part::Item(Item::Or));
        }
    }
}

/// How a text becomes a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuerySyntax {
    /// As tsquery writes it.
    Standard,
    /// Words that must all be there.
    Plain,
    /// Words one after the other.
    Phrase,
    /// As in a search box.
    Web,
}

impl TsQuery {
    /// The query of a text whose words are normalized.
    pub fn of_text(text: &str, syntax: QuerySyntax, configuration: &Configuration) -> SqlResult<Self> {
        let joint = if syntax == QuerySyntax::Plain { Item::And } else { Item::Phrase(1) };
        let mut operands = Normalized { configuration: configuration.clone(), joint };
        let parts = match syntax {
            QuerySyntax::Standard => parse(text, &mut operands)?,
            QuerySyntax::Web => parse_web(text, &mut operands)?,
            QuerySyntax::Plain | QuerySyntax::Phrase => {
                let mut parts = Vec::new();
                operands.push(Word { text: text.into(), weights: 0, prefix: false }, &mut parts)?;
                parts
            }
        };
        without_stops(parts)
    }
}
