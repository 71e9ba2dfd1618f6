//! The skewed choices of customers, names and items.

use base::env::Rng;

use super::Scale;
use crate::random::{between, chance, other_than};

/// The constant of NURand for last names, in the load and in a run. The two must differ by 65 to 119, but not by 96 or
/// 112, so that the names that are asked for most often are not those that most customers have.
pub const NAME_SHIFT_LOAD: i32 = 101;
pub const NAME_SHIFT_RUN: i32 = 184;
const CUSTOMER_SHIFT: i32 = 617;
const ITEM_SHIFT: i32 = 4_203;

/// A line of a new order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Line {
    /// The warehouse whose stock it takes.
    pub supplier: i32,
    pub item: i32,
    pub quantity: i32,
}

impl Scale {
    pub(super) fn draw_customer(self, rng: &Rng) -> i32 {
        nurand(rng, 1_023, CUSTOMER_SHIFT, 1, self.customers())
    }

    pub(super) fn draw_last_name(self, rng: &Rng, shift: i32) -> String {
        last_name(nurand(rng, 255, shift, 0, self.last_names() - 1))
    }

    /// The lines of an order at this warehouse. In 1 % of the orders, the last one names an item that does not exist.
    pub(super) fn draw_lines(self, rng: &Rng, home: i32) -> Vec<Line> {
        let mut lines = Vec::new();
        for _ in 0..between(rng, 5, 15) {
            let supplier = if chance(rng, 1) { other_than(rng, home, self.warehouses) } else { home };
            let item = nurand(rng, 8_191, ITEM_SHIFT, 1, self.items());
            lines.push(Line { supplier, item, quantity: between(rng, 1, 10) });
        }
        // All orders lock their stock in the same order, so they do not deadlock.
        lines.sort_unstable();
        if chance(rng, 1)
            && let Some(last) = lines.last_mut()
        {
            last.item = self.items() + 1;
        }
        lines
    }
}

/// The specification's non-uniform random number from `low` to `high`. The OR favours numbers with many low bits set.
fn nurand(rng: &Rng, mask: i32, shift: i32, low: i32, high: i32) -> i32 {
    ((between(rng, 0, mask) | between(rng, low, high)) + shift) % (high - low + 1) + low
}

/// The name with this number from 0 to 999: one syllable for each digit.
pub fn last_name(number: i32) -> String {
    const SYLLABLES: [&str; 10] =
        ["BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING"];
    [number / 100, number / 10 % 10, number % 10].map(|digit| SYLLABLES[digit as usize]).concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCALE: Scale = Scale { warehouses: 3, scale_down: 1 };

    #[test]
    fn a_name_has_one_syllable_for_each_digit() {
        assert_eq!(last_name(371), "PRICALLYOUGHT");
        assert_eq!(last_name(40), "BARPRESBAR");
    }

    #[test]
    fn a_tenth_of_the_customers_gets_most_requests() {
        let rng = Rng::new(1);
        let mut counts = vec![0_u32; SCALE.customers() as usize];
        for _ in 0..30_000 {
            counts[SCALE.draw_customer(&rng) as usize - 1] += 1;
        }
        counts.sort_unstable();
        assert!(counts[2_700..].iter().sum::<u32>() > 15_000);
    }

    #[test]
    fn one_percent_of_orders_is_invalid_and_one_percent_of_lines_is_remote() {
        let rng = Rng::new(1);
        let lines: Vec<Line> = (0..10_000).flat_map(|_| SCALE.draw_lines(&rng, 2)).collect();
        assert!((98_000..102_000).contains(&lines.len()));
        assert!((60..140).contains(&lines.iter().filter(|line| line.item > SCALE.items()).count()));
        assert!((880..1_120).contains(&lines.iter().filter(|line| line.supplier != 2).count()));
    }
}
