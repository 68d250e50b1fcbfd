//! Reads affix files: those of ispell, and those of MySpell and Hunspell.

use sql_error::SqlResult;

use super::{
    affix::{Affix, Affixes, Mask},
    flags::{Form, Notation, Role, invalid},
};

/// What an affix file says.
#[derive(Debug, Default)]
pub(super) struct Rules {
    pub(super) notation: Notation,
    pub(super) prefixes: Affixes,
    pub(super) suffixes: Affixes,
}

/// Words that begin a line of the newer files and give a flag a meaning in compounds.
const ROLES: [(&str, Role); 8] = [
    ("compoundflag", Role::ANY),
    ("compoundbegin", Role::FIRST),
    ("compoundmiddle", Role::MIDDLE),
    ("compoundlast", Role::LAST),
    ("compoundend", Role::LAST),
    ("onlyincompound", Role::ONLY),
    ("compoundpermitflag", Role::PERMITTED),
    ("compoundforbidflag", Role::FORBIDDEN),
];

impl Rules {
    /// Reads a file of either kind.
    pub(super) fn read(text: &str) -> SqlResult<Self> {
        let first = |line: &str| line.split_whitespace().next().unwrap_or_default().to_ascii_lowercase();
        let is_newer = |line: &str| {
            let word = first(line);
            matches!(&*word, "pfx" | "sfx" | "af") || ROLES.iter().any(|(known, _)| *known == word)
        };
        let is_older = |line: &str| matches!(&*first(line), "prefixes" | "suffixes" | "compoundwords");
        match (text.lines().any(is_newer), text.lines().any(is_older)) {
            (true, true) => Err(invalid("affix file contains both old-style and new-style commands".to_owned())),
            (true, false) => Self::read_newer(text),
            (false, _) => Self::read_older(text),
        }
    }

    fn add(&mut self, affix: Affix, is_suffix: bool) {
        if is_suffix { self.suffixes.add(affix) } else { self.prefixes.add(affix) }
    }

    /// `flag *S:` and behind it `[^SXZHY] > S`; with `-Y,IES` a word loses something first.
    fn read_older(text: &str) -> SqlResult<Self> {
        let mut rules = Self::default();
        let (mut end, mut flag, mut crosses, mut role) = (None, String::new(), false, Role::default());
        for line in text.lines() {
            let line = line.split('#').next().unwrap_or_default().trim();
            let lower = line.to_lowercase();
            if let Some(rest) = lower.strip_prefix("compoundwords") {
                // `controlled Z`: the flag keeps its case.
                let named = rest.split_whitespace().nth(1).and_then(|_| line.split_whitespace().nth(2));
                rules.notation.roles.extend(named.map(|flag| (flag.into(), Role::ANY)));
            } else if lower == "suffixes" || lower == "prefixes" {
                end = Some(lower == "suffixes");
            } else if lower.starts_with("flag") {
                let mut rest = line[4..].trim_start();
                crosses = rest.starts_with('*');
                role = if rest.starts_with('~') { Role::ONLY.placed() } else { Role::default() };
                rest = rest.trim_start_matches(['*', '~']);
                rest = rest.strip_prefix('\\').filter(|rest| !rest.starts_with(':')).unwrap_or(rest);
                flag = rest.chars().take(1).collect();
            } else if let (Some(is_suffix), Some((mask, change))) = (end, lower.split_once('>')) {
                let mask: String = mask.split_whitespace().collect();
                let change: String = change.split_whitespace().collect();
                let (removed, added) = match change.strip_prefix('-') {
                    Some(change) => change.split_once(',').unwrap_or((change, "")),
                    None => ("", &*change),
                };
                let added = if added == "-" { "" } else { added };
                if removed.is_empty() && added.is_empty() {
                    continue;
                }
                let mask = Mask::read(&mask, is_suffix);
                let (flag, added, removed) = (flag.as_str().into(), added.into(), removed.into());
                rules.add(Affix { flag, added, removed, mask, crosses, role }, is_suffix);
            }
        }
        Ok(rules)
    }

    /// `SFX S Y 1`, and for each rule `SFX S 0 s [^sxzhy]`: what a word loses, what it gets, what it looks like.
    fn read_newer(text: &str) -> SqlResult<Self> {
        let mut rules = Self { notation: notation(text)?, ..Self::default() };
        let mut crosses = false;
        for line in text.lines() {
            let fields: Vec<&str> = line.split_whitespace().take_while(|field| !field.starts_with('#')).collect();
            let (end, rest) = match fields.as_slice() {
                [kind, rest @ ..] => (kind.to_ascii_lowercase(), rest),
                [] => continue,
            };
            if !matches!(&*end, "pfx" | "sfx") {
                continue;
            }
            match rest {
                [_, cross, _] => crosses = cross.eq_ignore_ascii_case("y"),
                [flag, removed, added, mask, ..] => {
                    let is_suffix = end == "sfx";
                    let (added, flags) = added.split_once('/').unwrap_or((*added, ""));
                    let role = rules.notation.role(&rules.notation.flags(flags)?).placed();
                    let text =
                        |text: &str| -> Box<str> { if text == "0" { "".into() } else { text.to_lowercase().into() } };
                    let mask = Mask::read(&mask.to_lowercase(), is_suffix);
                    let (flag, added, removed) = ((*flag).into(), text(added), text(removed));
                    rules.add(Affix { flag, added, removed, mask, crosses, role }, is_suffix);
                }
                _ => {}
            }
        }
        Ok(rules)
    }
}

/// What a newer file says of flags.
fn notation(text: &str) -> SqlResult<Notation> {
    let mut notation = Notation::default();
    let mut aliases: Option<usize> = None;
    for line in text.lines() {
        let mut fields = line.split_whitespace();
        let (Some(word), Some(value)) = (fields.next(), fields.next()) else { continue };
        let word = word.to_ascii_lowercase();
        match (&*word, aliases) {
            ("flag", _) => {
                notation.form = match &*value.to_ascii_lowercase() {
                    "long" => Form::Long,
                    "num" => Form::Number,
                    "default" => Form::Single,
                    _ => {
                        let message = "Ispell dictionary supports only \"default\", \"long\", and \"num\" flag values";
                        return Err(invalid(message.to_owned()));
                    }
                };
            }
            // The first one says how many there are.
            ("af", None) => {
                let count = value.parse::<usize>().ok().filter(|count| *count > 0);
                aliases = Some(count.ok_or_else(|| invalid("invalid number of flag vector aliases".to_owned()))?);
            }
            ("af", Some(count)) if notation.aliases.len() < count => notation.aliases.push(value.to_owned()),
            ("af", Some(count)) => {
                return Err(invalid(format!("number of aliases exceeds specified number {count}")));
            }
            _ => {
                let role = ROLES.iter().find(|(known, _)| *known == word).map(|(_, role)| *role);
                notation.roles.extend(role.map(|role| (value.into(), role)));
            }
        }
    }
    Ok(notation)
}
