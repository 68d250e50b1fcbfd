//! A document as the tree that XPath walks.

use sql_error::SqlResult;
use sxd_document::{
    Package, QName,
    dom::{Document, Element},
};

use super::{
    path::XML,
    read::{Piece, Whole, invalid, read},
};

/// Lets somebody look at the tree of a document. 2200M if the text is none.
pub(super) fn with_tree<R>(text: &str, look: impl FnOnce(Document<'_>) -> SqlResult<R>) -> SqlResult<R> {
    let package = Package::new();
    let document = package.as_document();
    let mut builder = Builder { document, open: Vec::new(), declared: Vec::new() };
    read(text, Whole::Document, |piece| builder.take(piece)).map_err(|fault| invalid(text, Whole::Document, &fault))?;
    look(document)
}

struct Builder<'d> {
    document: Document<'d>,
    open: Vec<Element<'d>>,
    /// Prefixes and what they stand for, those of each open element; the empty prefix is for names without one.
    declared: Vec<Vec<(String, String)>>,
}

impl Builder<'_> {
    fn take(&mut self, piece: Piece<'_>) {
        match piece {
            Piece::Open { name, attributes } => {
                let declared = attributes.iter().filter_map(|(name, value)| {
                    let prefix = if *name == "xmlns" { Some("") } else { name.strip_prefix("xmlns:") };
                    prefix.map(|prefix| (prefix.to_owned(), value.to_string()))
                });
                self.declared.push(declared.collect());
                self.element(name, attributes.iter().map(|(name, value)| (*name, &**value)));
            }
            Piece::Close => {
                self.open.pop();
                self.declared.pop();
            }
            Piece::Text(text) => {
                if let Some(parent) = self.open.last() {
                    parent.append_child(self.document.create_text(&text));
                }
            }
            Piece::Comment(text) => {
                let comment = self.document.create_comment(text);
                match self.open.last() {
                    Some(parent) => parent.append_child(comment),
                    None => self.document.root().append_child(comment),
                }
            }
            Piece::Instruction(target, data) => {
                let data = Some(data).filter(|data| !data.is_empty());
                let instruction = self.document.create_processing_instruction(target, data);
                match self.open.last() {
                    Some(parent) => parent.append_child(instruction),
                    None => self.document.root().append_child(instruction),
                }
            }
        }
    }

    fn element<'a>(&mut self, name: &str, attributes: impl Iterator<Item = (&'a str, &'a str)>) {
        let (prefix, uri, local) = self.resolve(name, true);
        let element = self.document.create_element(QName::with_namespace_uri(uri, local));
        element.set_preferred_prefix(prefix);
        for (prefix, uri) in self.declared.last().into_iter().flatten() {
            match prefix.as_str() {
                "" => element.set_default_namespace_uri(Some(uri)),
                prefix => element.register_prefix(prefix, uri),
            }
        }
        for (name, value) in attributes.filter(|(name, _)| *name != "xmlns" && !name.starts_with("xmlns:")) {
            crate::interrupt::poll();
            let (prefix, uri, local) = self.resolve(name, false);
            let attribute = element.set_attribute_value(QName::with_namespace_uri(uri, local), value);
            attribute.set_preferred_prefix(prefix);
        }
        match self.open.last() {
            Some(parent) => parent.append_child(element),
            None => self.document.root().append_child(element),
        }
        self.open.push(element);
    }

    /// Prefix, what it stands for, and the rest of a name. A prefix that stands for nothing is a part of the name.
    fn resolve<'n>(&'n self, name: &'n str, is_element: bool) -> (Option<&'n str>, Option<&'n str>, &'n str) {
        let uri = |prefix: &str| {
            let known = self.declared.iter().rev().flat_map(|declared| declared.iter().rev());
            known.filter(|(known, _)| known == prefix).map(|(_, uri)| uri.as_str()).next()
        };
        match name.split_once(':') {
            Some(("xml", local)) => (Some("xml"), Some(XML.1), local),
            Some((prefix, local)) if uri(prefix).is_some() => (Some(prefix), uri(prefix), local),
            None if is_element => (None, uri("").filter(|uri| !uri.is_empty()), name),
            _ => (None, None, name),
        }
    }
}
