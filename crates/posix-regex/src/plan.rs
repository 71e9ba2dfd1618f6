//! [`Part`]: the tree by which a match is divided. It goes only as deep as there are groups and back references.

use std::ops::Range;

use crate::Result;
use crate::nfa::{Builder, Fragment, Nfa};
use crate::syntax::{Node, Preference, Quantifier, Traits, Tree};

/// A part of the pattern.
pub(crate) struct Part {
    pub fragment: Fragment,
    pub prefers_shortest: bool,
    /// Then its fragment accepts more than it matches.
    pub has_back_reference: bool,
    /// The numbers of the groups in it.
    pub groups: Range<usize>,
    pub kind: Kind,
}

pub(crate) enum Kind {
    /// It matches whatever its fragment accepts, and captures nothing.
    Plain,
    Group(usize, Box<Part>),
    BackReference(usize, Quantifier),
    Sequence(Vec<Part>),
    Alternatives(Vec<Part>),
    Repeat(Box<Part>, Quantifier),
}

pub(crate) fn plan(tree: &Tree) -> Result<(Nfa, Part)> {
    let mut builder = Builder::new(tree);
    let root = part(&mut builder, &tree.root)?;
    Ok((builder.finish()?, root))
}

impl Part {
    fn new(fragment: Fragment, traits: Traits, kind: Kind) -> Part {
        let join = |a: Range<usize>, b: Range<usize>| match (a.is_empty(), b.is_empty()) {
            (true, _) => b,
            (_, true) => a,
            _ => a.start..b.end,
        };
        let groups = match &kind {
            Kind::Plain | Kind::BackReference(..) => 0..0,
            Kind::Group(number, inner) => join(*number..number + 1, inner.groups.clone()),
            Kind::Sequence(parts) | Kind::Alternatives(parts) => {
                parts.iter().map(|part| part.groups.clone()).fold(0..0, join)
            }
            Kind::Repeat(atom, _) => atom.groups.clone(),
        };
        let prefers_shortest = traits.preference == Some(Preference::Shortest);
        Part { fragment, prefers_shortest, has_back_reference: traits.has_back_reference, groups, kind }
    }
}

fn part(builder: &mut Builder<'_>, node: &Node) -> Result<Part> {
    let traits = node.traits();
    let (fragment, kind) = match node {
        Node::Group(number, inner) if traits.needs_dissection() => {
            let inner = part(builder, inner)?;
            let Some(number) = number else { return Ok(inner) };
            (inner.fragment, Kind::Group(*number, Box::new(inner)))
        }
        Node::BackReference(number) => {
            (builder.repeat(node, Quantifier::ONCE)?, Kind::BackReference(*number, Quantifier::ONCE))
        }
        Node::Sequence(items) if traits.needs_dissection() => {
            let parts = items_of(builder, items)?;
            linked(builder, parts)?
        }
        Node::Alternatives(branches) if traits.needs_dissection() => {
            let (whole, mut parts) = (builder.fragment(), Vec::new());
            for branch in branches {
                let branch = part(builder, branch)?;
                builder.link(whole.entry, branch.fragment.entry)?;
                builder.link(branch.fragment.exit, whole.exit)?;
                parts.push(branch);
            }
            (whole, Kind::Alternatives(parts))
        }
        Node::Repeat(atom, quantifier) if traits.needs_dissection() => {
            repeat(builder, atom, *quantifier, traits)?
        }
        _ => (builder.sequence(std::slice::from_ref(node))?, Kind::Plain),
    };
    Ok(Part::new(fragment, traits, kind))
}

/// Neighbours without groups and with one preference are one part: `a*b*` in `a*b*(b*)` is as long as it can be in all.
fn items_of(builder: &mut Builder<'_>, mut items: &[Node]) -> Result<Vec<Part>> {
    let mut parts = Vec::new();
    while !items.is_empty() {
        let (mut run, mut count) = (Traits::default(), 0);
        while let Some(longer) = items.get(count).map(|item| run.then(item.traits()))
            && !(longer.needs_dissection() || longer.is_mixed)
        {
            (run, count) = (longer, count + 1);
        }
        if count > 0 {
            parts.push(Part::new(builder.sequence(&items[..count])?, run, Kind::Plain));
        }
        let Some((alone, rest)) = items[count..].split_first() else { break };
        parts.push(part(builder, alone)?);
        items = rest;
    }
    Ok(parts)
}

fn linked(builder: &mut Builder<'_>, parts: Vec<Part>) -> Result<(Fragment, Kind)> {
    for pair in parts.windows(2) {
        builder.link(pair[0].fragment.exit, pair[1].fragment.entry)?;
    }
    let whole = Fragment { entry: parts[0].fragment.entry, exit: parts[parts.len() - 1].fragment.exit };
    Ok((whole, Kind::Sequence(parts)))
}

fn repeat(
    builder: &mut Builder<'_>,
    atom: &Node,
    quantifier: Quantifier,
    traits: Traits,
) -> Result<(Fragment, Kind)> {
    if let Node::BackReference(number) = atom {
        return Ok((builder.repeat(atom, quantifier)?, Kind::BackReference(*number, quantifier)));
    }
    let last = part(builder, atom)?;
    if quantifier.min == 0 || traits.has_back_reference {
        return Ok((builder.repeat(atom, quantifier)?, Kind::Repeat(Box::new(last), quantifier)));
    }
    // Groups keep the last round. All rounds before it are one part, which takes what the quantifier prefers.
    let fewer = Quantifier { min: quantifier.min - 1, max: quantifier.max.map(|max| max - 1), ..quantifier };
    let before = Part::new(builder.repeat(atom, fewer)?, traits, Kind::Plain);
    linked(builder, vec![before, last])
}
