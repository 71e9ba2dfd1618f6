//! The first rows. Part 0 has the items and the warehouses. Each other part has one district, and a tenth of the stock
//! of its warehouse.

use std::fmt::{Display, Write as _};

use base::env::Rng;

use super::inputs::{NAME_SHIFT_LOAD, last_name};
use super::schema::{INDEXES, TABLES};
use super::{DISTRICTS, Scale};
use crate::init::DataSet;
use crate::random::{between, chance, text, text_of};

const NULL: &str = "\\N";
const DIGITS: &[u8] = b"0123456789";
/// Each customer has made one payment of this amount.
const FIRST_PAYMENT: i32 = 10;

impl DataSet for Scale {
    fn schema(&self) -> &'static str {
        "tpcc"
    }

    fn tables(&self) -> &'static [(&'static str, &'static str)] {
        TABLES
    }

    fn indexes(&self) -> &'static [&'static str] {
        INDEXES
    }

    fn sizes(&self) -> Vec<(&'static str, i32)> {
        vec![("warehouses", self.warehouses), ("scale_down", self.scale_down)]
    }

    fn parts(&self) -> i32 {
        1 + self.warehouses * DISTRICTS
    }

    fn rows(&self, part: i32, rng: &Rng, now: &str) -> Vec<(&'static str, String)> {
        if part == 0 {
            return vec![("item", items(*self, rng)), ("warehouse", warehouses(*self, rng))];
        }
        let warehouse = (part - 1) / DISTRICTS + 1;
        let district = District { scale: *self, warehouse, id: (part - 1) % DISTRICTS + 1, rng, now };
        let mut rows = vec![("district", district.own_row()), ("stock", district.stock())];
        rows.extend(district.customers());
        rows.extend(district.orders());
        rows
    }
}

fn items(scale: Scale, rng: &Rng) -> String {
    let mut rows = String::new();
    for id in 1..=scale.items() {
        let price = money(between(rng, 100, 10_000));
        push_row(&mut rows, &[&id, &between(rng, 1, 10_000), &text(rng, 14, 24), &price, &brand(rng)]);
    }
    rows
}

fn warehouses(scale: Scale, rng: &Rng) -> String {
    let paid = FIRST_PAYMENT * scale.customers() * DISTRICTS;
    let mut rows = String::new();
    for id in 1..=scale.warehouses {
        push_row(&mut rows, &[&id, &text(rng, 6, 10), &address(rng), &rate(rng, 2_000), &paid]);
    }
    rows
}

struct District<'a> {
    scale: Scale,
    warehouse: i32,
    id: i32,
    rng: &'a Rng,
    now: &'a str,
}

impl District<'_> {
    /// The first two columns of most tables.
    fn key(&self) -> String {
        format!("{}\t{}", self.warehouse, self.id)
    }

    fn own_row(&self) -> String {
        let rng = self.rng;
        let paid = FIRST_PAYMENT * self.scale.customers();
        let next_order = self.scale.customers() + 1;
        let mut row = String::new();
        push_row(
            &mut row,
            &[&self.key(), &text(rng, 6, 10), &address(rng), &rate(rng, 2_000), &paid, &next_order],
        );
        row
    }

    fn stock(&self) -> String {
        let rng = self.rng;
        let first = self.scale.items() * (self.id - 1) / DISTRICTS + 1;
        let last = self.scale.items() * self.id / DISTRICTS;
        let mut rows = String::new();
        for item in first..=last {
            let quantity = between(rng, 10, 100);
            let notes: Vec<String> = (0..DISTRICTS).map(|_| text(rng, 24, 24)).collect();
            push_row(
                &mut rows,
                &[&self.warehouse, &item, &quantity, &notes.join("\t"), &0, &0, &0, &brand(rng)],
            );
        }
        rows
    }

    fn customers(&self) -> [(&'static str, String); 2] {
        let rng = self.rng;
        let key = self.key();
        let mut customers = String::new();
        let mut history = String::new();
        for id in 1..=self.scale.customers() {
            // Each name occurs at least once, so a search by name always finds a customer.
            let name = if id <= self.scale.last_names() {
                last_name(id - 1)
            } else {
                self.scale.draw_last_name(rng, NAME_SHIFT_LOAD)
            };
            let credit = if chance(rng, 10) { "BC" } else { "GC" };
            push_row(
                &mut customers,
                &[
                    &key,
                    &id,
                    &text(rng, 8, 16),
                    &"OE",
                    &name,
                    &address(rng),
                    &text_of(rng, DIGITS, 16),
                    &self.now,
                    &credit,
                    &50_000,
                    &rate(rng, 5_000),
                    &-FIRST_PAYMENT,
                    &FIRST_PAYMENT,
                    &1,
                    &0,
                    &text(rng, 300, 500),
                ],
            );
            push_row(&mut history, &[&key, &id, &key, &id, &self.now, &FIRST_PAYMENT, &text(rng, 12, 24)]);
        }
        [("customer", customers), ("history", history)]
    }

    fn orders(&self) -> [(&'static str, String); 3] {
        let rng = self.rng;
        let key = self.key();
        let mut buyers: Vec<i32> = (1..=self.scale.customers()).collect();
        buyers.sort_by_cached_key(|_| rng.next_u64());
        let mut orders = String::new();
        let mut new_orders = String::new();
        let mut lines = String::new();
        for (id, buyer) in (1_i32..).zip(buyers) {
            let is_delivered = id <= self.scale.delivered();
            let carrier = if is_delivered { between(rng, 1, 10).to_string() } else { NULL.to_owned() };
            let delivered_at = if is_delivered { self.now } else { NULL };
            let line_count = between(rng, 5, 15);
            push_row(&mut orders, &[&key, &id, &buyer, &self.now, &carrier, &line_count, &1]);
            if !is_delivered {
                push_row(&mut new_orders, &[&key, &id]);
            }
            for number in 1..=line_count {
                let item = between(rng, 1, self.scale.items());
                let amount = money(if is_delivered { 0 } else { between(rng, 1, 999_999) });
                let note = text(rng, 24, 24);
                push_row(
                    &mut lines,
                    &[&key, &id, &number, &item, &self.warehouse, &delivered_at, &5, &amount, &note],
                );
            }
        }
        [("orders", orders), ("new_order", new_orders), ("order_line", lines)]
    }
}

/// Appends a line for COPY. A value that contains tabs fills several columns.
fn push_row(rows: &mut String, values: &[&dyn Display]) {
    for value in values {
        write!(rows, "{value}\t").expect("a string takes any text");
    }
    rows.pop();
    rows.push('\n');
}

/// Five columns: two for the street, then city, state and ZIP code.
fn address(rng: &Rng) -> String {
    let state = text_of(rng, b"ABCDEFGHIJKLMNOPQRSTUVWXYZ", 2);
    let zip = format!("{}11111", text_of(rng, DIGITS, 4));
    [text(rng, 10, 20), text(rng, 10, 20), text(rng, 10, 20), state, zip].join("\t")
}

/// The description of an item or of its stock. One in ten contains the word ORIGINAL.
fn brand(rng: &Rng) -> String {
    const MARK: &str = "ORIGINAL";
    let mut data = text(rng, 26, 50);
    if chance(rng, 10) {
        let at = rng.below((data.len() - MARK.len() + 1) as u64) as usize;
        data.replace_range(at..at + MARK.len(), MARK);
    }
    data
}

/// A tax or a discount.
fn rate(rng: &Rng, ten_thousandths_max: i32) -> String {
    format!("0.{:04}", between(rng, 0, ten_thousandths_max))
}

pub fn money(cents: i32) -> String {
    format!("{}.{:02}", cents / 100, cents % 100)
}
