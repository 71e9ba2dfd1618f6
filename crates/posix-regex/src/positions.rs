//! [`Positions`]: a set of byte offsets in a text.

/// The offsets lie on one side of an origin. The set has a bit for each distance up to the largest.
pub(crate) struct Positions {
    origin: usize,
    words: Vec<u64>,
}

impl Positions {
    pub fn new(origin: usize) -> Positions {
        Positions { origin, words: Vec::new() }
    }

    pub fn insert(&mut self, at: usize) {
        let distance = at.abs_diff(self.origin);
        if self.words.len() <= distance / 64 {
            self.words.resize(distance / 64 + 1, 0);
        }
        self.words[distance / 64] |= 1 << (distance % 64);
    }

    pub fn contains(&self, at: usize) -> bool {
        let distance = at.abs_diff(self.origin);
        self.words.get(distance / 64).is_some_and(|word| word >> (distance % 64) & 1 == 1)
    }

    /// Removes the largest offset of a set that lies after its origin.
    pub fn pop_last(&mut self) -> Option<usize> {
        while self.words.pop_if(|word| *word == 0).is_some() {}
        let word = self.words.last_mut()?;
        let bit = word.ilog2();
        *word ^= 1 << bit;
        Some(self.origin + (self.words.len() - 1) * 64 + bit as usize)
    }
}
