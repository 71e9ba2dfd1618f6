//! [`Scanner`]: runs a fragment of the automaton over a text, and reports the places where it accepts.
//!
//! It follows all paths at once, so a scan takes linear time. Each set of states that it meets becomes a state of a
//! [`Dfa`], whose transitions are kept. Then a character costs one lookup.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use crate::char_set::Class;
use crate::nfa::{Direction, Fragment, Label, Nfa, State};
use crate::positions::Positions;
use crate::syntax::Constraint;
use crate::{Error, Result};

/// The steps of a search: a few seconds, and more for a long text.
const STEPS_MAX: usize = 200_000_000;
const STEPS_PER_BYTE: usize = 200;
/// A search calls its `pause` after about so many steps.
const STEPS_PER_PAUSE: usize = 1 << 14;
/// What the start of a scan and a new transition count, besides their characters and states.
const OVERHEAD_STEPS: usize = 16;
/// The memory of a DFA during a search, and after it. A larger one is discarded.
const DFA_BYTES_MAX: usize = 8 << 20;
const KEPT_DFA_BYTES_MAX: usize = 128 << 10;
/// About the memory of an entry in a map.
const ENTRY_BYTES: usize = 96;

/// What a constraint needs to know of a neighbouring character.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Neighbour {
    None,
    Newline,
    Word,
    Other,
}

/// What a scan does, and what it has just passed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Mode {
    fragment: Fragment,
    direction: Direction,
    /// The fragment is entered only where the scan begins.
    is_anchored: bool,
    passed: Neighbour,
}

/// A state of the DFA: the states of the NFA that the last character has led to.
type Subset = (Mode, Vec<State>);

/// A transition of the DFA: its target, shifted by two bits for these flags.
type Step = u32;
/// The fragment accepts before the character.
const ACCEPTS: Step = 1;
/// No path goes on.
const ENDS: Step = 2;
const UNKNOWN: Step = Step::MAX;

/// The deterministic automaton, as far as scans have needed it.
#[derive(Default)]
pub(crate) struct Dfa {
    subsets: Vec<Rc<Subset>>,
    ids: BTreeMap<Rc<Subset>, u32>,
    starts: BTreeMap<Mode, u32>,
    /// For each state, the steps for ASCII where no look-around holds.
    common: Vec<[Step; 128]>,
    /// The others, by state, character and the look-arounds that hold.
    rare: BTreeMap<(u32, Option<char>, u128), Step>,
    bytes: usize,
    /// For each state of the NFA, whether the transition that is being made has reached it.
    is_reached: Vec<bool>,
}

pub(crate) struct Scanner<'a> {
    pub nfa: &'a Nfa,
    pub text: &'a str,
    dfa: &'a RefCell<Dfa>,
    /// The places where each look-around holds.
    looks: Vec<Positions>,
    steps_left: usize,
    pub pause: fn(),
}

impl<'a> Scanner<'a> {
    pub fn new(nfa: &'a Nfa, dfa: &'a RefCell<Dfa>, text: &'a str) -> Scanner<'a> {
        let steps_left = text.len().saturating_mul(STEPS_PER_BYTE).saturating_add(STEPS_MAX);
        Scanner { nfa, text, dfa, looks: Vec::new(), steps_left, pause: || {} }
    }

    pub fn spend(&mut self, steps: usize) -> Result<()> {
        if self.steps_left % STEPS_PER_PAUSE < steps {
            (self.pause)();
        }
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(Error::TooComplex)?;
        Ok(())
    }

    /// Finds where the look-arounds hold, with one scan for each. Other scans need that.
    pub fn look_around(&mut self) -> Result<()> {
        while let Some((fragment, direction)) = self.nfa.looks.get(self.looks.len()) {
            let places = self.positions(*fragment, *direction, 0..self.text.len(), false)?;
            self.looks.push(places);
        }
        Ok(())
    }

    /// All places that [`Scanner::scan`] reports.
    pub fn positions(
        &mut self,
        fragment: Fragment,
        direction: Direction,
        span: Range<usize>,
        is_anchored: bool,
    ) -> Result<Positions> {
        let mut found = Positions::new(if direction == Direction::Forward { span.start } else { span.end });
        self.scan(fragment, direction, span, is_anchored, &mut |at| {
            found.insert(at);
            true
        })?;
        Ok(found)
    }

    /// Reports where matches of the fragment within a span end, or backward where they begin, as long as `report`
    /// returns true. An anchored scan finds only the matches that touch the side of the span at which it starts.
    pub fn scan(
        &mut self,
        fragment: Fragment,
        direction: Direction,
        span: Range<usize>,
        is_anchored: bool,
        report: &mut dyn FnMut(usize) -> bool,
    ) -> Result<()> {
        let (text, is_forward) = (self.text, direction == Direction::Forward);
        let (mut at, limit) = if is_forward { (span.start, span.end) } else { (span.end, span.start) };
        let beside = |at: usize, is_after: bool| {
            if is_after { text[at..].chars().next() } else { text[..at].chars().next_back() }
        };
        let passed = neighbour(self.nfa, beside(at, !is_forward));
        let mut dfa = self.dfa.borrow_mut();
        let mut state = dfa.start(Mode { fragment, direction, is_anchored, passed });
        self.spend(OVERHEAD_STEPS)?;
        loop {
            self.spend(1 + self.looks.len())?;
            let next = beside(at, is_forward);
            let looks =
                self.looks.iter().rev().fold(0, |bits, places| bits << 1 | u128::from(places.contains(at)));
            let mut step = match next {
                Some(c) if c.is_ascii() && looks == 0 => dfa.common[state as usize][c as usize],
                _ => dfa.rare.get(&(state, next, looks)).copied().unwrap_or(UNKNOWN),
            };
            if step == UNKNOWN {
                let work;
                (step, work) = dfa.add_step(self.nfa, state, next, looks);
                self.spend(work)?;
            }
            if step & ACCEPTS != 0 && !report(at) || step & ENDS != 0 || at == limit {
                return Ok(());
            }
            let width = next.map_or(0, char::len_utf8);
            (at, state) = (if is_forward { at + width } else { at - width }, step >> 2);
        }
    }
}

impl Drop for Scanner<'_> {
    fn drop(&mut self) {
        if self.dfa.borrow().bytes > KEPT_DFA_BYTES_MAX {
            self.dfa.take();
        }
    }
}

impl Dfa {
    fn start(&mut self, mode: Mode) -> u32 {
        if let Some(id) = self.starts.get(&mode) {
            return *id;
        }
        let id = self.id((mode, vec![mode.ends().0]));
        self.starts.insert(mode, id);
        id
    }

    fn id(&mut self, subset: Subset) -> u32 {
        if let Some(id) = self.ids.get(&subset) {
            return *id;
        }
        let (id, subset) = (self.subsets.len() as u32, Rc::new(subset));
        self.bytes += size_of::<[Step; 128]>() + size_of_val(subset.1.as_slice()) + ENTRY_BYTES;
        self.common.push([UNKNOWN; 128]);
        self.subsets.push(subset.clone());
        self.ids.insert(subset, id);
        id
    }

    /// Makes a transition, and says how much work that was. If the DFA is full, it begins anew, and all other ids become
    /// invalid.
    fn add_step(&mut self, nfa: &Nfa, mut from: u32, next: Option<char>, looks: u128) -> (Step, usize) {
        let subset = self.subsets[from as usize].clone();
        if self.bytes > DFA_BYTES_MAX {
            *self = Dfa::default();
            from = self.id((*subset).clone());
        }
        let (mode, ahead) = (subset.0, neighbour(nfa, next));
        let (before, after) =
            if mode.direction == Direction::Forward { (mode.passed, ahead) } else { (ahead, mode.passed) };
        let (first, last) = mode.ends();
        self.is_reached.resize(nfa.states(), false);
        let (mut pending, mut reached, mut targets) = (subset.1.clone(), Vec::new(), Vec::new());
        let mut work = OVERHEAD_STEPS;
        while let Some(state) = pending.pop() {
            if std::mem::replace(&mut self.is_reached[state as usize], true) {
                continue;
            }
            reached.push(state);
            for (label, to) in nfa.transitions(state, mode.direction).iter().filter(|_| state != last) {
                work += 1;
                match label {
                    Label::Empty => pending.push(*to),
                    Label::Constraint(constraint) => {
                        pending.extend(holds(*constraint, before, after, looks).then_some(to))
                    }
                    Label::AnyChar => targets.push(*to),
                    Label::Set(set) => {
                        let set = &nfa.sets[*set as usize];
                        work += set.cost();
                        targets.extend(next.filter(|c| set.contains(*c)).map(|_| to));
                    }
                }
            }
        }
        let accepts = if self.is_reached[last as usize] { ACCEPTS } else { 0 };
        reached.iter().for_each(|state| self.is_reached[*state as usize] = false);
        targets.extend((!mode.is_anchored).then_some(first));
        targets.sort_unstable();
        targets.dedup();
        let step = match next {
            Some(_) if !targets.is_empty() => {
                self.id((Mode { passed: ahead, ..mode }, targets)) << 2 | accepts
            }
            _ => ENDS | accepts,
        };
        match next {
            Some(c) if c.is_ascii() && looks == 0 => self.common[from as usize][c as usize] = step,
            _ => {
                self.bytes += ENTRY_BYTES;
                self.rare.insert((from, next, looks), step);
            }
        }
        (step, work)
    }
}

impl Mode {
    /// The state at which the scan enters the fragment, and the one at which it accepts.
    fn ends(self) -> (State, State) {
        let Fragment { entry, exit } = self.fragment;
        if self.direction == Direction::Forward { (entry, exit) } else { (exit, entry) }
    }
}

fn neighbour(nfa: &Nfa, c: Option<char>) -> Neighbour {
    match c {
        // Differences that do not matter would only multiply the states.
        _ if !nfa.has_constraints => Neighbour::Other,
        None => Neighbour::None,
        Some('\n') => Neighbour::Newline,
        Some(c) if Class::Word.contains(c) => Neighbour::Word,
        Some(_) => Neighbour::Other,
    }
}

fn holds(constraint: Constraint, before: Neighbour, after: Neighbour, looks: u128) -> bool {
    let (follows_word, precedes_word) = (before == Neighbour::Word, after == Neighbour::Word);
    match constraint {
        Constraint::TextStart => before == Neighbour::None,
        Constraint::TextEnd => after == Neighbour::None,
        Constraint::LineStart => matches!(before, Neighbour::None | Neighbour::Newline),
        Constraint::LineEnd => matches!(after, Neighbour::None | Neighbour::Newline),
        Constraint::WordStart => !follows_word && precedes_word,
        Constraint::WordEnd => follows_word && !precedes_word,
        Constraint::WordBoundary => follows_word != precedes_word,
        Constraint::NoWordBoundary => follows_word == precedes_word,
        Constraint::Look { index, is_negated } => (looks >> index & 1 == 1) != is_negated,
    }
}
