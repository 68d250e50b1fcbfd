//! Parts of a tree as text, as libxml writes them.

use sxd_document::dom::{ChildOfElement, Element};
use sxd_xpath::nodeset::Node;

/// Text within an element.
pub fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '\r' => out.push_str("&#x0d;"),
            c => out.push(c),
        }
    }
    out
}

/// Text within the quotes of an attribute.
pub fn escape_attribute(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\n' => out.push_str("&#10;"),
            '\r' => out.push_str("&#13;"),
            '\t' => out.push_str("&#9;"),
            c => out.push(c),
        }
    }
    out
}

/// A node as a value of type `xml`.
pub(super) fn node(node: Node<'_>) -> String {
    let mut out = String::new();
    match node {
        Node::Root(root) => {
            for child in root.children() {
                out.push_str(&self::node(child.into()));
            }
        }
        Node::Element(top) => {
            let mut used = Vec::new();
            used_outside(top, &mut Vec::new(), &mut used);
            element(top, &used, &mut out);
        }
        Node::Comment(comment) => write_comment(comment.text(), &mut out),
        Node::ProcessingInstruction(instruction) => {
            write_instruction(instruction.target(), instruction.value(), &mut out)
        }
        Node::Attribute(_) | Node::Text(_) | Node::Namespace(_) => out = escape(&node.string_value()),
    }
    out
}

/// A prefix, empty for none, and what it stands for.
type Meaning<'d> = (&'d str, &'d str);

/// What an element itself declares.
fn declared(element: Element<'_>) -> Vec<Meaning<'_>> {
    let above = element.parent().and_then(|parent| parent.element());
    let before = above.map(|parent| parent.namespaces_in_scope()).unwrap_or_default();
    let is_known = |prefix: &str, uri: &str| before.iter().any(|known| (known.prefix(), known.uri()) == (prefix, uri));
    let prefixes = element.namespaces_in_scope().into_iter().map(|found| (found.prefix(), found.uri()));
    let mut found: Vec<Meaning<'_>> =
        prefixes.filter(|(prefix, uri)| !prefix.is_empty() && *prefix != "xml" && !is_known(prefix, uri)).collect();
    found.extend(element.default_namespace_uri().map(|uri| ("", uri)));
    found
}

/// Collects what names in an element mean that only elements around it declare, in the order of their use.
fn used_outside<'d>(element: Element<'d>, inside: &mut Vec<Meaning<'d>>, used: &mut Vec<Meaning<'d>>) {
    let length = inside.len();
    inside.extend(declared(element));
    let attributes = element.attributes();
    let names = attributes
        .iter()
        .filter_map(|attribute| Some((attribute.preferred_prefix()?, attribute.name().namespace_uri()?)));
    let own = element.name().namespace_uri().map(|uri| (element.preferred_prefix().unwrap_or_default(), uri));
    for meaning in own.into_iter().chain(names) {
        if meaning.0 != "xml" && !inside.contains(&meaning) && !used.contains(&meaning) {
            used.push(meaning);
        }
    }
    for child in element.children() {
        if let ChildOfElement::Element(child) = child {
            used_outside(child, inside, used);
        }
    }
    inside.truncate(length);
}

fn element(element: Element<'_>, around: &[Meaning<'_>], out: &mut String) {
    let name = named(element.preferred_prefix(), element.name().local_part());
    out.push('<');
    out.push_str(&name);
    for (prefix, uri) in around.iter().copied().chain(declared(element)) {
        out.push_str(if prefix.is_empty() { " xmlns" } else { " xmlns:" });
        out.push_str(prefix);
        value(uri, out);
    }
    for attribute in element.attributes() {
        out.push(' ');
        out.push_str(&named(attribute.preferred_prefix(), attribute.name().local_part()));
        value(attribute.value(), out);
    }
    let children = element.children();
    if children.is_empty() {
        out.push_str("/>");
        return;
    }
    out.push('>');
    for child in children {
        match child {
            ChildOfElement::Element(child) => self::element(child, &[], out),
            ChildOfElement::Text(text) => out.push_str(&escape(text.text()).replace("&#x0d;", "&#13;")),
            ChildOfElement::Comment(comment) => write_comment(comment.text(), out),
            ChildOfElement::ProcessingInstruction(found) => write_instruction(found.target(), found.value(), out),
        }
    }
    out.push_str("</");
    out.push_str(&name);
    out.push('>');
}

fn named(prefix: Option<&str>, local: &str) -> String {
    prefix.map_or_else(|| local.to_owned(), |prefix| format!("{prefix}:{local}"))
}

pub(super) fn value(text: &str, out: &mut String) {
    out.push_str("=\"");
    out.push_str(&escape_attribute(text));
    out.push('"');
}

pub(super) fn write_comment(text: &str, out: &mut String) {
    out.push_str("<!--");
    out.push_str(text);
    out.push_str("-->");
}

pub(super) fn write_instruction(target: &str, data: Option<&str>, out: &mut String) {
    out.push_str("<?");
    out.push_str(target);
    if let Some(data) = data {
        out.push(' ');
        out.push_str(data);
    }
    out.push_str("?>");
}
