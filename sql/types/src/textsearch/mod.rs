//! Full-text search: documents become vectors of lexemes (`vector`), and queries (`query`) are matched against them.
//!
//! A text is cut into tokens by a [`parser`]; a [`Configuration`] says which dictionary makes lexemes of them. All of it
//! is pure and the same on every node, so that an index over vectors is too.

mod configuration;
mod cover;
mod dictionary;
mod document;
mod headline;
mod ispell;
mod language;
mod lexed;
mod lexeme;
mod matching;
mod objects;
mod options;
pub mod parser;
mod query;
mod query_build;
mod query_order;
mod query_parse;
mod query_text;
mod rank;
mod synonyms;
mod thesaurus;
mod unaccent;
mod vector;
mod vector_text;

pub use configuration::Configuration;
pub use cover::cover_rank;
pub use dictionary::Dictionary;
pub use document::{Document, QuerySyntax};
pub use headline::headline;
pub use lexed::Lexed;
pub use matching::matches;
pub use objects::{
    ConfigurationDescriptor, DictionaryDescriptor, DictionaryOption, SearchCatalog, SearchObjects, Template,
};
pub use options::{SearchFile, built_in_file};
pub(crate) use query::Word;
pub use query::{Item, TsQuery, distance};
pub(crate) use query_order::query_key;
pub use rank::{WEIGHTS, rank, weights};
pub use unaccent::without_accents;
pub use vector::{Lexeme, Place, TsVector, weight_letter, weight_of};
