//! Calls that are shown with words of their own, such as `TRIM(BOTH FROM a)`. `syntax` says which they are.

use plan::{Expr, worded::is_keyword};
use types::{Datum, Oid, SqlType};

use crate::expression::Writer;

impl Writer<'_> {
    /// Writes a call whose function is named by the words it was called with; false if it is called like any other.
    pub(super) fn worded_call(&mut self, expr: &Expr, name: &str, args: &[Expr]) -> bool {
        match (name, args) {
            ("greatest" | "least", _) => self.named(&name.to_uppercase(), args),
            ("current_time" | "current_timestamp" | "localtime" | "localtimestamp", [_]) => {
                self.named(&name.to_uppercase(), args);
            }
            (name, []) if is_keyword(name) => self.push(name),
            ("POSITION", [text, part]) => self.between_words(&["POSITION((", ") IN (", "))"], &[part, text]),
            ("TRIM BOTH", _) => self.trim("BOTH", args),
            ("TRIM LEADING", _) => self.trim("LEADING", args),
            ("TRIM TRAILING", _) => self.trim("TRAILING", args),
            ("SUBSTRING", [text, pattern, escape]) if pattern.sql_type().oid == Oid::TEXT => {
                self.between_words(&["SUBSTRING(", " SIMILAR ", " ESCAPE ", ")"], &[text, pattern, escape]);
            }
            ("SUBSTRING", _) => self.worded("SUBSTRING", args, &[" FROM ", " FOR "]),
            ("OVERLAY", _) => self.worded("OVERLAY", args, &[" PLACING ", " FROM ", " FOR "]),
            ("OVERLAPS", [a, b, c, d]) => {
                self.between_words(&["((", ", ", ") OVERLAPS (", ", ", "))"], &[a, b, c, d]);
            }
            ("EXTRACT", [field, from]) => {
                self.push("EXTRACT(");
                self.bare(field);
                self.between_words(&[" FROM ", ")"], &[from]);
            }
            ("NORMALIZE", [text, form @ ..]) => {
                self.between_words(&["NORMALIZE(", ""], &[text]);
                self.push(if form.is_empty() { "" } else { ", " });
                form.iter().for_each(|form| self.bare(form));
                self.push(")");
            }
            ("IS NORMALIZED", [text, form @ ..]) => {
                self.push("(");
                self.operand(text, false, expr);
                self.push(" IS ");
                form.iter().for_each(|form| self.bare(form));
                self.push(if form.is_empty() { "NORMALIZED)" } else { " NORMALIZED)" });
            }
            ("COLLATE", [text, Expr::Constant { value: Datum::Text(name), .. }]) => self.bracketed(|writer| {
                writer.operand(text, true, expr);
                writer.push(&format!(" COLLATE {}", functions::shown::collation(name, writer.format)));
            }),
            ("COLLATION FOR", [value, ..]) => self.between_words(&["COLLATION FOR (", ")"], &[value]),
            ("AT TIME ZONE", [zone, moment]) => {
                self.push("(");
                self.operand(moment, false, expr);
                self.push(" AT TIME ZONE ");
                self.operand(zone, false, expr);
                self.push(")");
            }
            _ => return crate::xml::write(self, name, args),
        }
        true
    }

    /// Words with an argument behind each but the last.
    pub(super) fn between_words(&mut self, words: &[&str], args: &[&Expr]) {
        for (at, word) in words.iter().enumerate() {
            self.push(word);
            args.get(at).into_iter().for_each(|arg| self.expr(arg, false));
        }
    }

    /// A text that stands there as a word.
    fn bare(&mut self, word: &Expr) {
        let Expr::Constant { value, .. } = word else { return self.expr(word, false) };
        types::text::write_text(value, SqlType::new(Oid::TEXT), self.format, &mut self.out);
    }

    /// `TRIM(BOTH characters FROM text)`
    fn trim(&mut self, side: &str, args: &[Expr]) {
        self.push(&format!("TRIM({side}"));
        if let Some(characters) = args.get(1) {
            self.push(" ");
            self.expr(characters, false);
        }
        self.push(" FROM ");
        args.iter().take(1).for_each(|text| self.expr(text, false));
        self.push(")");
    }

    /// A call with a word before each argument but the first.
    fn worded(&mut self, name: &str, args: &[Expr], words: &[&str]) {
        self.push(&format!("{name}("));
        for (at, arg) in args.iter().enumerate() {
            self.push(if at > 0 { words[at - 1] } else { "" });
            self.expr(arg, false);
        }
        self.push(")");
    }
}
