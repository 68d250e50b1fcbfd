//! tsvector as text.

use std::fmt::Write;

use sql_error::SqlResult;

use super::{
    lexeme::{Lexemes, Within, write_quoted},
    vector::{Lexeme, TsVector, weight_letter},
};

impl TsVector {
    /// The input function.
    pub fn parse(text: &str) -> SqlResult<Self> {
        let mut reader = Lexemes::new(text, Within::Vector);
        let mut lexemes = Vec::new();
        while let Some(word) = reader.word()? {
            crate::interrupt::poll();
            let places = reader.places()?;
            lexemes.push(Lexeme { text: word.into(), places });
        }
        Self::new(lexemes)
    }

    /// The output function.
    pub fn write_to(&self, out: &mut String) {
        for (at, lexeme) in self.lexemes().iter().enumerate() {
            if at > 0 {
                out.push(' ');
            }
            write_quoted(&lexeme.text, out);
            for (at, place) in lexeme.places.iter().enumerate() {
                out.push(if at == 0 { ':' } else { ',' });
                // Writing to a string cannot fail.
                let _ = write!(out, "{}", place.position());
                if place.weight() > 0 {
                    out.push(weight_letter(place.weight()));
                }
            }
        }
    }
}
