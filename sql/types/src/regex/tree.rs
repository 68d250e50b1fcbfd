//! The tree of a pattern: which parts matter for where groups are, and which length each part prefers.
//!
//! Runs of pieces that keep nothing and agree in what they prefer are one leaf, of which only the length counts. All
//! others stand alone, the rest of their branch behind them, so that earlier parts choose first.

use std::{cell::OnceCell, rc::Rc};

use sql_error::SqlResult;

use super::{
    parse::{Atom, Branches, Piece},
    program::{Language, Program},
    too_complex,
};

/// What a part prefers and what is in it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Traits {
    /// Quantifiers around or in it prefer long matches.
    long: bool,
    /// Or short ones.
    short: bool,
    /// It has parts that disagree.
    mixed: bool,
    keeps: bool,
    back: bool,
}

impl Traits {
    const NONE: Self = Self { long: false, short: false, mixed: false, keeps: false, back: false };

    fn preferring(long: Option<bool>) -> Self {
        Self { long: long == Some(true), short: long == Some(false), ..Self::NONE }
    }

    fn with(self, other: Self) -> Self {
        Self {
            long: self.long || other.long,
            short: self.short || other.short,
            mixed: self.mixed || other.mixed,
            keeps: self.keeps || other.keeps,
            back: self.back || other.back,
        }
    }

    /// What the part around learns: no preference, but whether there are several.
    fn up(self) -> Self {
        Self { long: false, short: false, mixed: self.mixed || (self.long && self.short), ..self }
    }

    /// Of two parts one behind the other, the first that prefers anything decides.
    fn then(self, other: Self) -> Self {
        let decides = if self.long || self.short { self } else { other };
        Self { long: decides.long, short: decides.short, ..self.with(other).up() }
    }

    /// Whether it cannot be part of a leaf.
    fn stands_alone(self) -> bool {
        self.mixed || self.keeps || self.back
    }

    /// Whether short matches are preferred.
    pub(super) fn is_short(self) -> bool {
        self.short
    }
}

/// A part of the tree.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) kind: Kind,
    pub(super) traits: Traits,
    pub(super) language: Rc<Language>,
    /// Number of the group that keeps what it matches.
    pub(super) group: Option<usize>,
    program: OnceCell<Program>,
}

#[derive(Debug)]
pub(super) enum Kind {
    /// Only its length counts.
    Leaf,
    Concat(Box<(Node, Node)>),
    Either(Vec<Node>),
    Repeat {
        inner: Box<Node>,
        least: u32,
        most: Option<u32>,
    },
    Back {
        group: usize,
        least: u32,
        most: Option<u32>,
    },
    /// A group around another one.
    Group(Box<Node>),
}

impl Node {
    fn new(kind: Kind, traits: Traits, language: Rc<Language>) -> Self {
        Self { kind, traits, language, group: None, program: OnceCell::new() }
    }

    /// The instructions of the part's language.
    pub(super) fn program(&self) -> SqlResult<&Program> {
        if let Some(program) = self.program.get() {
            return Ok(program);
        }
        let program = Program::compile(&self.language, false)?;
        Ok(self.program.get_or_init(|| program))
    }
}

/// Parts one behind the other that may all be left out: each can follow each, in PostgreSQL, too, which refuses as many.
const OPTIONAL_MAX: usize = 2048;

/// The longest run of parts that may be left out.
fn longest_optional(pieces: &[Piece]) -> usize {
    pieces.chunk_by(|a, b| a.least == 0 && b.least == 0).map(<[Piece]>::len).max().unwrap_or(0)
}

/// Makes the tree; groups are known by their languages, for references back to them.
pub(super) struct Builder {
    groups: Vec<Rc<Language>>,
}

fn repeated(language: Rc<Language>, least: u32, most: Option<u32>) -> Rc<Language> {
    match (least, most) {
        (1, Some(1)) => language,
        _ => Rc::new(Language::Repeat(language, least, most)),
    }
}

fn concat(a: &Rc<Language>, b: &Rc<Language>) -> Rc<Language> {
    Rc::new(Language::Concat(vec![a.clone(), b.clone()]))
}

impl Builder {
    /// The tree of a pattern with so many groups.
    pub(super) fn build(branches: &Branches, groups: usize) -> SqlResult<Node> {
        Self { groups: std::iter::repeat_with(Rc::default).take(groups + 1).collect() }.branches(branches)
    }

    fn branches(&mut self, branches: &Branches) -> SqlResult<Node> {
        if branches.iter().any(|branch| longest_optional(branch) > OPTIONAL_MAX) {
            return Err(too_complex());
        }
        if let [branch] = &branches[..] {
            return self.branch(branch);
        }
        let nodes = branches.iter().map(|branch| self.branch(branch)).collect::<SqlResult<Vec<_>>>()?;
        let language = Rc::new(Language::Either(nodes.iter().map(|node| node.language.clone()).collect()));
        // A choice prefers long matches, whatever its branches do.
        let long = Traits::preferring(Some(true));
        let traits = nodes.iter().fold(long, |traits, node| traits.with(traits.with(node.traits).up()));
        let kind = if traits.stands_alone() { Kind::Either(nodes) } else { Kind::Leaf };
        Ok(Node::new(kind, traits, language))
    }

    fn branch(&mut self, pieces: &[Piece]) -> SqlResult<Node> {
        let mut leaf = Vec::new();
        let mut traits = Traits::NONE;
        for (at, piece) in pieces.iter().enumerate() {
            crate::interrupt::check()?;
            let atom = self.atom(&piece.atom)?;
            if piece.most == Some(0) {
                continue;
            }
            let all = traits.with(Traits::preferring(piece.long)).with(atom.traits);
            let boring = atom.group.is_none() && !all.up().stands_alone();
            if boring {
                leaf.push(repeated(atom.language, piece.least, piece.most));
                if !matches!(piece.atom, Atom::Assert(_) | Atom::Look { .. }) {
                    traits = all;
                }
                continue;
            }
            let mut node = quantified(atom, piece);
            if at + 1 < pieces.len() {
                let rest = self.branch(&pieces[at + 1..])?;
                let both = node.traits.with(node.traits.then(rest.traits));
                let language = concat(&node.language, &rest.language);
                node = Node::new(Kind::Concat(Box::new((node, rest))), both, language);
            }
            if leaf.is_empty() {
                return Ok(node);
            }
            let before = Node::new(Kind::Leaf, traits, Rc::new(Language::Concat(leaf)));
            let both = traits.with(traits.then(node.traits));
            let language = concat(&before.language, &node.language);
            return Ok(Node::new(Kind::Concat(Box::new((before, node))), both, language));
        }
        Ok(Node::new(Kind::Leaf, traits, Rc::new(Language::Concat(leaf))))
    }

    fn atom(&mut self, atom: &Atom) -> SqlResult<Node> {
        let leaf = |language| Ok(Node::new(Kind::Leaf, Traits::NONE, Rc::new(language)));
        match atom {
            Atom::Class(class) => leaf(Language::Class(class.clone())),
            Atom::Assert(assertion) => leaf(Language::Assert(*assertion)),
            Atom::Look { ahead, negated, inner } => {
                let inner = Program::compile(&self.branches(inner)?.language, !ahead)?;
                leaf(Language::Look { ahead: *ahead, negated: *negated, inner: Rc::new(inner) })
            }
            Atom::Group(None, inner) => self.branches(inner),
            Atom::Group(Some(number), inner) => {
                let mut node = self.branches(inner)?;
                self.groups[*number] = node.language.clone();
                if node.group.is_some() {
                    let (traits, language) = (node.traits, node.language.clone());
                    node = Node::new(Kind::Group(Box::new(node)), traits, language);
                }
                node.group = Some(*number);
                node.traits.keeps = true;
                Ok(node)
            }
            Atom::Back(group) => {
                let language = Rc::new(self.groups[*group].without_conditions());
                let traits = Traits { back: true, ..Traits::NONE };
                Ok(Node::new(Kind::Back { group: *group, least: 1, most: Some(1) }, traits, language))
            }
        }
    }
}

/// A part with its quantifier.
fn quantified(atom: Node, piece: &Piece) -> Node {
    let (least, most) = (piece.least, piece.most);
    let own = Traits::preferring(piece.long);
    let traits = own.then(atom.traits);
    let language = repeated(atom.language.clone(), least, most);
    if let Kind::Back { group, .. } = atom.kind {
        return Node::new(Kind::Back { group, least, most }, atom.traits.with(traits), language);
    }
    let prefers = |traits: Traits| (traits.long, traits.short, traits.mixed);
    let agrees =
        piece.long.is_none() || prefers(atom.traits) == (false, false, false) || prefers(atom.traits) == prefers(own);
    if (least, most) == (1, Some(1)) && agrees {
        return atom;
    }
    if !atom.traits.keeps && !atom.traits.back {
        return Node::new(Kind::Leaf, traits, language);
    }
    if least > 0 && !atom.traits.back {
        // What groups keep is from the last time, so that only this one needs a look.
        let before = repeated(atom.language.clone(), least - 1, most.map(|most| most - 1));
        let preference = Traits { long: traits.long, short: traits.short, ..Traits::NONE };
        let before = Node::new(Kind::Leaf, preference, before);
        return Node::new(Kind::Concat(Box::new((before, atom))), traits, language);
    }
    Node::new(Kind::Repeat { inner: Box::new(atom), least, most }, traits, language)
}
