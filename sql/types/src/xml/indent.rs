//! XMLSERIALIZE with INDENT.

use sql_error::SqlResult;

use super::{
    read::{Piece, Whole, invalid, read},
    write::{escape, value, write_comment, write_instruction},
};

/// An open element, or the top level.
#[derive(Default)]
struct Level<'t> {
    name: &'t str,
    /// The start tag without its closing bracket.
    tag: String,
    /// The children as they are, and each on a line of its own.
    flat: String,
    lines: String,
    /// Space is significant beside text, so nothing inside is indented.
    has_text: bool,
}

impl Level<'_> {
    fn add(&mut self, flat: &str, indented: &str, depth: usize) {
        self.flat.push_str(flat);
        self.lines.extend(["\n", &"  ".repeat(depth), indented]);
    }
}

pub fn indented(text: &str) -> SqlResult<String> {
    let (mut above, mut level) = (Vec::new(), Level::default());
    let take = |piece| {
        let mut leaf = String::new();
        match piece {
            Piece::Open { name, attributes } => {
                let mut tag = format!("<{name}");
                for (name, text) in attributes {
                    tag.extend([" ", name]);
                    value(&text, &mut tag);
                }
                above.push(std::mem::replace(&mut level, Level { name, tag, ..Level::default() }));
            }
            Piece::Close => {
                let Level { name, tag, flat, lines, has_text } =
                    std::mem::replace(&mut level, above.pop().unwrap_or_default());
                let flat = if flat.is_empty() { format!("{tag}/>") } else { format!("{tag}>{flat}</{name}>") };
                let indented = format!("{tag}>{lines}\n{}</{name}>", "  ".repeat(above.len()));
                level.add(&flat, if has_text || lines.is_empty() { &flat } else { &indented }, above.len());
            }
            Piece::Text(text) if text.trim_ascii().is_empty() && !level.has_text => {}
            Piece::Text(text) => {
                level.has_text = true;
                level.flat.push_str(&escape(&text));
                level.lines.push_str(&escape(&text));
            }
            Piece::Comment(text) => write_comment(text, &mut leaf),
            Piece::Instruction(target, data) => {
                write_instruction(target, Some(data).filter(|data| !data.is_empty()), &mut leaf)
            }
        }
        if !leaf.is_empty() {
            level.add(&leaf, &leaf, above.len());
        }
    };
    read(text, Whole::Content, take).map_err(|fault| invalid(text, Whole::Content, &fault))?;
    Ok(level.lines.trim_start_matches('\n').to_owned())
}
