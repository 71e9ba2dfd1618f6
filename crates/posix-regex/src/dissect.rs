//! [`Dissection`]: divides a match among the parts of its pattern, which gives the groups their texts.
//!
//! Each part takes the length that it prefers, among those that leave a match for the rest. A backward scan of the rest
//! finds these. So the first choice is right, unless a back reference refutes it or a count in braces is exceeded.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::nfa::{Direction, Fragment};
use crate::plan::{Kind, Part};
use crate::positions::Positions;
use crate::scan::Scanner;
use crate::syntax::Quantifier;
use crate::{Groups, Result};

/// What it counts to keep a choice to which a repetition may return. This limits their memory.
const CHOICE_STEPS: usize = 64;

pub(crate) struct Dissection<'s, 'a> {
    pub scanner: &'s mut Scanner<'a>,
    pub groups: Groups,
}

/// The places in a span at which a part can end if it begins with the span, in the order of its preference.
pub(crate) struct Ends<'p> {
    part: &'p Part,
    span: Range<usize>,
    /// For the longest: those that are left, once they are known.
    left: Option<Positions>,
    /// For the shortest: the last one that was returned. A scan stops at the next one, which is usually near.
    tried: Option<usize>,
}

impl<'p> Ends<'p> {
    pub fn new(part: &'p Part, span: Range<usize>) -> Ends<'p> {
        Ends { part, span, left: None, tried: None }
    }

    /// The next one that fits.
    pub fn next(&mut self, scanner: &mut Scanner<'_>, fits: &dyn Fn(usize) -> bool) -> Result<Option<usize>> {
        let (fragment, span) = (self.part.fragment, self.span.clone());
        if self.part.prefers_shortest {
            let mut found = None;
            scanner.scan(fragment, Direction::Forward, span, true, &mut |at| {
                found = Some(at).filter(|at| Some(*at) > self.tried && fits(*at));
                found.is_none()
            })?;
            self.tried = found.or(self.tried);
            return Ok(found);
        }
        let left = match &mut self.left {
            Some(left) => left,
            unknown => unknown.insert(scanner.positions(fragment, Direction::Forward, span, true)?),
        };
        Ok(std::iter::from_fn(|| left.pop_last()).find(|at| fits(*at)))
    }
}

impl Dissection<'_, '_> {
    /// Whether a part matches a span that its fragment accepts. If so its groups are set, and if not they are unset.
    pub fn part(&mut self, part: &Part, span: Range<usize>) -> Result<bool> {
        self.scanner.spend(4 + part.groups.len())?;
        self.groups[part.groups.clone()].fill(None);
        let matches = match &part.kind {
            Kind::Plain => true,
            Kind::Group(number, inner) => {
                self.groups[*number] = Some(span.clone());
                self.part(inner, span)?
            }
            Kind::BackReference(number, quantifier) => self.back_reference(*number, *quantifier, span)?,
            Kind::Sequence(parts) => self.sequence(parts, span)?,
            Kind::Alternatives(branches) => self.alternatives(branches, span)?,
            Kind::Repeat(atom, quantifier) => self.repeat(part, atom, *quantifier, span)?,
        };
        if !matches {
            self.groups[part.groups.clone()].fill(None);
        }
        Ok(matches)
    }

    fn back_reference(&mut self, number: usize, quantifier: Quantifier, span: Range<usize>) -> Result<bool> {
        let Some(group) = self.groups[number].clone() else { return Ok(false) };
        let (group, mut rest) = (&self.scanner.text[group], self.scanner.text[span].chars());
        if group.is_empty() {
            return Ok(rest.as_str().is_empty());
        }
        let ignores_case = self.scanner.nfa.ignores_case;
        let is_same = |a: char, b: char| {
            a == b || ignores_case && unicode::first_lower_char(a) == unicode::first_lower_char(b)
        };
        let (mut count, len) = (0, rest.as_str().len());
        let mut is_repeated = ignores_case || len.is_multiple_of(group.len());
        while is_repeated && !rest.as_str().is_empty() {
            is_repeated = Some(count) != quantifier.max
                && group.chars().all(|wanted| rest.next().is_some_and(|c| is_same(c, wanted)));
            count += 1;
        }
        self.scanner.spend(len - rest.as_str().len())?;
        Ok(is_repeated && count >= quantifier.min)
    }

    /// The first branch that matches.
    fn alternatives(&mut self, branches: &[Part], span: Range<usize>) -> Result<bool> {
        for branch in branches {
            if self.accepts(branch, span.clone())? && self.part(branch, span.clone())? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn accepts(&mut self, part: &Part, span: Range<usize>) -> Result<bool> {
        let end = span.end;
        Ok(Ends::new(part, span).next(self.scanner, &|at| at == end)?.is_some())
    }

    /// A single back reference has the length of its group, so it needs no scan.
    fn ends<'p>(&self, part: &'p Part, span: Range<usize>) -> Ends<'p> {
        match part.kind {
            Kind::BackReference(number, Quantifier { min: 1, max: Some(1), preference: None })
                if !self.scanner.nfa.ignores_case =>
            {
                let end = self.groups[number].as_ref().map(|group| span.start + group.len());
                let mut only = Positions::new(end.unwrap_or(0));
                if let Some(end) = end.filter(|end| *end <= span.end) {
                    only.insert(end);
                }
                Ends { left: Some(only), ..Ends::new(part, span) }
            }
            _ => Ends::new(part, span),
        }
    }

    fn sequence(&mut self, parts: &[Part], span: Range<usize>) -> Result<bool> {
        let Some((last, others)) = parts.split_last() else { return Ok(true) };
        let Some(first) = others.first() else { return self.part(last, span) };
        // For each part, the places from which the parts after it can reach the end.
        let mut rests: Vec<Positions> = Vec::new();
        let mut choices = vec![self.ends(first, span.clone())];
        while let Some(at) = choices.len().checked_sub(1) {
            if rests.len() == at {
                let rest = Fragment { entry: parts[at + 1].fragment.entry, exit: last.fragment.exit };
                rests.push(self.scanner.positions(rest, Direction::Backward, span.clone(), true)?);
            }
            let start = choices[at].span.start;
            let Some(end) = choices[at].next(self.scanner, &|end| rests[at].contains(end))? else {
                choices.pop();
                continue;
            };
            if !self.part(&parts[at], start..end)? {
                continue;
            }
            match others.get(at + 1) {
                Some(next) => choices.push(self.ends(next, end..span.end)),
                None if self.part(last, end..span.end)? => return Ok(true),
                None => {}
            }
        }
        Ok(false)
    }

    /// Each round takes the length that the atom prefers. It is empty only if the text is too short for the minimum.
    fn repeat(
        &mut self,
        whole: &Part,
        atom: &Part,
        quantifier: Quantifier,
        span: Range<usize>,
    ) -> Result<bool> {
        let Quantifier { min, max, .. } = quantifier;
        if span.is_empty() && min == 0 {
            // A greedy atom matches once if it can, so that its groups are set.
            if !atom.prefers_shortest && self.accepts(atom, span.clone())? {
                self.part(atom, span)?;
            }
            return Ok(true);
        }
        let rests = match min {
            0 | 1 => Some(self.scanner.positions(whole.fragment, Direction::Backward, span.clone(), true)?),
            _ => None,
        };
        // Without these, no choice is ever taken back.
        let may_return = atom.has_back_reference || max.is_some();
        // Where a round has begun in vain, and its number as far as that matters.
        let key =
            |start: usize, round: usize| (start, if max.is_some() { round } else { round.min(min + 1) });
        let (mut choices, mut failed) = (vec![(Ends::new(atom, span.clone()), 1)], BTreeSet::new());
        while let Some((ends, round)) = choices.last_mut() {
            let (start, round, text) = (ends.span.start, *round, self.scanner.text);
            let fits = |end: usize| {
                if end == span.end {
                    return round >= min;
                }
                let must_be_empty = || round < min && text[end..span.end].chars().nth(min - round).is_none();
                Some(round) != max
                    && (end > start || must_be_empty())
                    && rests.as_ref().is_none_or(|rests| rests.contains(end))
                    && !failed.contains(&key(end, round + 1))
            };
            let Some(end) = ends.next(self.scanner, &fits)? else {
                failed.insert(key(start, round));
                choices.pop();
                continue;
            };
            let is_last = end == span.end;
            if (is_last || atom.has_back_reference) && !self.part(atom, start..end)? {
                continue;
            }
            if is_last {
                return Ok(true);
            }
            if may_return {
                self.scanner.spend(CHOICE_STEPS)?;
            } else {
                choices.clear();
            }
            choices.push((Ends::new(atom, end..span.end), round + 1));
        }
        Ok(false)
    }
}
