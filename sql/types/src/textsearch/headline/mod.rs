//! ts_headline: the part of a text that shows best why it matches a query, with the words of the query marked.

mod fragments;
mod options;
mod select;
mod words;

use options::Options;
use sql_error::SqlResult;
use words::Words;

use super::{configuration::Configuration, query::TsQuery};

/// Marks the words of a query in the best part of a text.
pub fn headline(configuration: &Configuration, text: &str, query: &TsQuery, options: &str) -> SqlResult<String> {
    let options = Options::parse(options)?;
    let words = Words::read(configuration, text, query, options.short_word)?;
    let parts = match options.fragments_max {
        _ if options.all && options.fragments_max == 0 => vec![(0, words.len())],
        0 => vec![select::best(&words, &options)],
        _ => fragments::choose(&words, &options),
    };
    Ok(show(&words, &options, &parts))
}

/// Writes parts of a text: words `from..to` of each, in any order.
fn show(words: &Words<'_>, options: &Options, parts: &[(usize, usize)]) -> String {
    let mut out = String::new();
    let mut shown = 0;
    let mut inside = false;
    for (at, word) in words.iter().enumerate().filter(|(_, word)| !word.repeated) {
        crate::interrupt::poll();
        if !parts.iter().any(|(from, to)| (*from..*to).contains(&at)) {
            inside = false;
            continue;
        }
        if !inside {
            shown += 1;
            inside = true;
            if shown > 1 {
                out.push_str(&options.delimiter);
            }
        }
        if word.is_tag() && !options.all {
            out.push(' ');
        } else if !word.kind.is_whole() {
            let marks = if word.item.is_some() { (&*options.start, &*options.stop) } else { ("", "") };
            out.push_str(marks.0);
            out.push_str(word.text);
            out.push_str(marks.1);
        }
    }
    out
}
