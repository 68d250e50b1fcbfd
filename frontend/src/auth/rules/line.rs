//! Lines of the rules' file, cut into fields.
//!
//! Fields stand between blanks, the items of a field between commas. A `"` takes blanks, commas and the special meaning away from
//! what is inside; a `#` begins a comment; a line that ends with a backslash goes on with the next. Lines end with LF,
//! CR LF or CR.

/// What some editors put in front of UTF-8.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// One item of a field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Item {
    pub(super) text: String,
    /// It is a name, whatever it means otherwise.
    quoted: bool,
}

impl Item {
    /// Whether it is this keyword.
    pub(super) fn is(&self, keyword: &str) -> bool {
        !self.quoted && self.text == keyword
    }

    /// What follows a sign that says how the rest is meant.
    pub(super) fn after(&self, sign: char) -> Option<&str> {
        self.text.strip_prefix(sign).filter(|rest| !self.quoted && !rest.is_empty())
    }
}

/// A line that holds a rule.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Line {
    /// Where it begins, from 1.
    pub(super) number: i32,
    pub(super) fields: Vec<Vec<Item>>,
    /// It belongs to a comment that the line above continues with a backslash, as in PostgreSQL.
    pub(super) is_commented: bool,
}

/// Every line that is not empty.
pub(super) fn lines(text: &str) -> Vec<Line> {
    let text = text.trim_start_matches(BYTE_ORDER_MARK).replace("\r\n", "\n");
    let mut found = Vec::new();
    let mut numbered = (1..).zip(text.split(['\n', '\r']));
    while let Some((number, mut line)) = numbered.next() {
        let (first, mut whole) = (found.len(), line.to_owned());
        let (mut is_quoted, mut is_commented) = (false, false);
        while whole.ends_with('\\') {
            whole.pop();
            for char in line.chars() {
                is_quoted ^= char == '"';
                is_commented |= char == '#' && !is_quoted;
            }
            let Some((number, next)) = numbered.next() else { break };
            line = next;
            whole.push_str(line);
            found.extend(is_commented.then(|| Line { number, fields: fields(line), is_commented }));
        }
        found.insert(first, Line { number, fields: fields(&whole), is_commented: false });
    }
    found.retain(|line| !line.fields.is_empty());
    found
}

fn fields(line: &str) -> Vec<Vec<Item>> {
    let mut fields: Vec<Vec<Item>> = Vec::new();
    let mut item: Option<Item> = None;
    // A field goes on behind a comma.
    let (mut inside, mut goes_on) = (false, false);
    let mut end = |item: &mut Option<Item>, goes_on: &mut bool| {
        if let Some(item) = item.take() {
            match fields.last_mut().filter(|_| std::mem::take(goes_on)) {
                Some(field) => field.push(item),
                None => fields.push(vec![item]),
            }
        }
    };
    for char in line.chars() {
        match char {
            '"' => {
                inside = !inside;
                item.get_or_insert_with(|| Item { text: String::new(), quoted: true });
            }
            '#' if !inside => break,
            ',' if !inside => {
                end(&mut item, &mut goes_on);
                goes_on = true;
            }
            char if !inside && char.is_whitespace() => end(&mut item, &mut goes_on),
            char => item.get_or_insert_with(|| Item { text: String::new(), quoted: false }).text.push(char),
        }
    }
    end(&mut item, &mut goes_on);
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(line: &str) -> Vec<Vec<String>> {
        fields(line).into_iter().map(|field| field.into_iter().map(|item| item.text).collect()).collect()
    }

    #[test]
    fn fields_stand_between_blanks_and_items_between_commas() {
        assert_eq!(texts("host  a,b, c\t\"d, e\" # all"), [vec!["host"], vec!["a", "b", "c"], vec!["d, e"]]);
        assert_eq!(texts("  # nothing"), Vec::<Vec<String>>::new());
        let quoted = &fields("\"all\" all")[..];
        assert!(!quoted[0][0].is("all") && quoted[1][0].is("all"));
    }

    #[test]
    fn a_backslash_joins_lines_and_numbers_go_on() {
        let found = lines("# first\nhost all \\\n all\n\nlocal");
        let told: Vec<(i32, usize)> = found.iter().map(|line| (line.number, line.fields.len())).collect();
        assert_eq!(told, [(2, 3), (5, 1)]);
    }
}
