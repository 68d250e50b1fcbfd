//! How answers look, and variables.

use clap::ValueEnum;

use super::plain;
use crate::{
    ShellError,
    output::Output,
    print::{Format, Records},
    session::{Outcome, Session},
};

impl Session {
    /// `\a`, `\f`, `\pset`, `\t`, `\timing`, `\x`, `\set` and `\unset`.
    pub(super) fn change(&mut self, name: &str, words: &[String]) -> Result<Outcome, ShellError> {
        let first = words.first().map(|word| plain(word));
        let changed = match name {
            "set" => return self.set(words),
            "unset" => {
                first.into_iter().for_each(|name| self.variables.remove(name));
                return Ok(Outcome::Done);
            }
            "timing" => switched(first, self.timing).map(|is_on| {
                self.timing = is_on;
                format!("Timing is {}.", on_or_off(is_on))
            }),
            "pset" => match first {
                Some(option) => self.choose(option, words.get(1).map(|word| plain(word))),
                None => return self.show_options(),
            },
            "a" => {
                let format = if self.look.format == Format::Table { "unaligned" } else { "aligned" };
                self.choose("format", Some(format))
            }
            "f" => self.choose("fieldsep", first),
            "t" => self.choose("tuples_only", first),
            _ => self.choose("expanded", first),
        };
        match changed {
            Ok(text) if self.variables.is_on("QUIET") => drop(text),
            Ok(text) => self.write(&format!("{text}\n"))?,
            Err(message) => return Ok(self.complain(&format!("\\{name}: {message}"))),
        }
        Ok(Outcome::Done)
    }

    /// Changes an option of `\pset` and tells how it is now.
    fn choose(&mut self, option: &str, value: Option<&str>) -> Result<String, String> {
        match option {
            "format" => {
                if let Some(value) = value {
                    let known = "aligned, csv, json, unaligned";
                    self.look.format =
                        Format::from_str(value, true).map_err(|_| format!("allowed formats are {known}"))?;
                }
            }
            "expanded" | "x" => {
                self.look.records = match value {
                    Some("auto") => Records::Auto,
                    _ if switched(value, self.look.records != Records::Off)? => Records::On,
                    _ => Records::Off,
                };
            }
            "null" => value.unwrap_or_default().clone_into(&mut self.look.null),
            "tuples_only" | "t" => self.look.rows_only = switched(value, self.look.rows_only)?,
            "footer" => self.look.counts = switched(value, self.look.counts)?,
            "fieldsep" => value.unwrap_or("|").clone_into(&mut self.look.separator),
            "pager" => {
                self.uses_pager =
                    switched(value.map(|value| if value == "always" { "on" } else { value }), self.uses_pager)?;
                if self.out.is_shown() {
                    self.out = Output::standard(self.uses_pager);
                }
            }
            _ => return Err(format!("unknown option: {option}")),
        }
        Ok(self.option(option))
    }

    fn option(&self, option: &str) -> String {
        let look = &self.look;
        match option {
            "format" => format!("Output format is {}.", format_name(look.format)),
            "expanded" | "x" if look.records == Records::Auto => "Expanded display is used automatically.".to_owned(),
            "expanded" | "x" => format!("Expanded display is {}.", on_or_off(look.records == Records::On)),
            "null" => format!("Null display is \"{}\".", look.null),
            "tuples_only" | "t" => format!("Tuples only is {}.", on_or_off(look.rows_only)),
            "footer" => format!("Default footer is {}.", on_or_off(look.counts)),
            "fieldsep" => format!("Field separator is \"{}\".", look.separator),
            _ if self.uses_pager => "Pager is used for long output.".to_owned(),
            _ => "Pager usage is off.".to_owned(),
        }
    }

    fn show_options(&mut self) -> Result<Outcome, ShellError> {
        let options = ["expanded", "fieldsep", "footer", "format", "null", "pager", "tuples_only"];
        let text: String = options.iter().map(|option| format!("{}\n", self.option(option))).collect();
        self.write(&text)?;
        Ok(Outcome::Done)
    }

    fn set(&mut self, words: &[String]) -> Result<Outcome, ShellError> {
        let Some((name, values)) = words.split_first() else {
            let all = self.variables.all().map(|(name, value)| format!("{name} = '{value}'\n"));
            let text: String = all.collect();
            self.write(&text)?;
            return Ok(Outcome::Done);
        };
        match self.variables.set(name, &values.iter().map(|value| plain(value)).collect::<String>()) {
            Ok(()) => Ok(Outcome::Done),
            Err(message) => Ok(self.complain(&message)),
        }
    }
}

/// `on` or `off`, or the opposite of what is.
fn switched(value: Option<&str>, is_on: bool) -> Result<bool, String> {
    match value {
        None => Ok(!is_on),
        Some("on" | "true" | "1" | "yes") => Ok(true),
        Some("off" | "false" | "0" | "no") => Ok(false),
        Some(other) => Err(format!("unrecognized value \"{other}\": Boolean expected")),
    }
}

fn on_or_off(is_on: bool) -> &'static str {
    if is_on { "on" } else { "off" }
}

fn format_name(format: Format) -> &'static str {
    match format {
        Format::Table => "aligned",
        Format::Unaligned => "unaligned",
        Format::Csv => "csv",
        Format::Json => "json",
    }
}
