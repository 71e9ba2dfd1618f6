//! The five transactions. Each begins a transaction, and returns how the caller must end it.
//!
//! They fetch all columns that a terminal would display, although nothing displays them.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use base::env::Rng;

use super::inputs::{Line, NAME_SHIFT_RUN};
use super::population::money;
use super::{DISTRICTS, Scale};
use crate::client::Client;
use crate::random::{between, chance, other_than};
use crate::run::Outcome;

const BEGIN_READ_ONLY: &str = "BEGIN ISOLATION LEVEL SERIALIZABLE, READ ONLY";

/// Where a transaction is entered.
pub struct Terminal {
    pub scale: Scale,
    pub warehouse: i32,
    /// The district whose stock level it watches. The other transactions draw their district.
    pub district: i32,
}

impl Terminal {
    /// Enters an order, and takes its items from the stock.
    pub async fn new_order(&self, rng: &Rng, client: &mut Client) -> Result<Outcome> {
        let warehouse = self.warehouse;
        let district = between(rng, 1, DISTRICTS);
        let customer = self.scale.draw_customer(rng);
        let lines = self.scale.draw_lines(rng, warehouse);
        let line_count = lines.len() as i32;
        let all_local = i32::from(lines.iter().all(|line| line.supplier == warehouse));

        client.begin().await?;
        let sql = "UPDATE tpcc.district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = $1 AND d_id = $2 \
                   RETURNING d_next_o_id - 1, d_tax";
        let order: i32 = client.row(sql, &[&warehouse, &district]).await?.try_get(0)?;
        let sql = "SELECT w_tax, c_discount, c_last, c_credit FROM tpcc.warehouse, tpcc.customer \
                   WHERE w_id = $1 AND c_w_id = $1 AND c_d_id = $2 AND c_id = $3";
        client.row(sql, &[&warehouse, &district, &customer]).await?;
        let sql = "INSERT INTO tpcc.orders VALUES ($1, $2, $3, $4, localtimestamp, NULL, $5, $6)";
        client.query(sql, &[&warehouse, &district, &order, &customer, &line_count, &all_local]).await?;
        let sql = "INSERT INTO tpcc.new_order VALUES ($1, $2, $3)";
        client.query(sql, &[&warehouse, &district, &order]).await?;
        self.add_lines(district, order, &lines, client).await
    }

    /// An order with an unknown item is rolled back, but only after the work for the items before that one.
    async fn add_lines(
        &self,
        district: i32,
        order: i32,
        lines: &[Line],
        client: &mut Client,
    ) -> Result<Outcome> {
        let mut items: Vec<i32> = lines.iter().map(|line| line.item).collect();
        let sql = "SELECT i_id, (i_price * 100)::int, i_name, i_data FROM tpcc.item WHERE i_id = ANY ($1)";
        let mut prices: BTreeMap<i32, i32> = BTreeMap::new();
        for row in client.query(sql, &[&items]).await? {
            prices.insert(row.try_get(0)?, row.try_get(1)?);
        }
        let mut suppliers: Vec<i32> = Vec::new();
        let mut quantities: Vec<i32> = Vec::new();
        let mut cents: Vec<i32> = Vec::new();
        let mut withdrawals = Vec::new();
        for line in lines {
            let Some(price) = prices.get(&line.item) else { break };
            let remote = i32::from(line.supplier != self.warehouse);
            withdrawals.push(vec![line.supplier, line.item, line.quantity, remote]);
            suppliers.push(line.supplier);
            quantities.push(line.quantity);
            cents.push(*price * line.quantity);
        }
        items.truncate(withdrawals.len());

        let sql = format!(
            "UPDATE tpcc.stock \
             SET s_quantity = s_quantity - $3::int + CASE WHEN s_quantity - $3 >= 10 THEN 0 ELSE 91 END, \
             s_ytd = s_ytd + $3, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + $4 \
             WHERE s_w_id = $1 AND s_i_id = $2 RETURNING s_dist_{district:02}, s_quantity, s_data"
        );
        let mut notes: Vec<String> = Vec::new();
        for row in client.row_for_each(&sql, &withdrawals).await? {
            notes.push(row.try_get(0)?);
        }
        let sql = "INSERT INTO tpcc.order_line \
                   SELECT $1::int, $2::int, $3::int, n, item, supplier, NULL, quantity, cents * 0.01, note \
                   FROM unnest($4::int[], $5::int[], $6::int[], $7::int[], $8::text[]) \
                   WITH ORDINALITY AS line (item, supplier, quantity, cents, note, n)";
        client
            .query(
                sql,
                &[&self.warehouse, &district, &order, &items, &suppliers, &quantities, &cents, &notes],
            )
            .await?;
        Ok(if items.len() == lines.len() { Outcome::Committed } else { Outcome::RolledBack })
    }

    /// Books a payment. 15 % come from a customer of another warehouse.
    pub async fn payment(&self, rng: &Rng, client: &mut Client) -> Result<Outcome> {
        let warehouse = self.warehouse;
        let district = between(rng, 1, DISTRICTS);
        let cents = between(rng, 100, 500_000);
        let is_remote = chance(rng, 15);
        let payer_warehouse =
            if is_remote { other_than(rng, warehouse, self.scale.warehouses) } else { warehouse };
        let payer_district = if is_remote { between(rng, 1, DISTRICTS) } else { district };

        client.begin().await?;
        let sql = "UPDATE tpcc.warehouse SET w_ytd = w_ytd + $2::int * 0.01 WHERE w_id = $1 \
                   RETURNING w_name, w_street_1, w_street_2, w_city, w_state, w_zip";
        let warehouse_name: String = client.row(sql, &[&warehouse, &cents]).await?.try_get(0)?;
        let sql = "UPDATE tpcc.district SET d_ytd = d_ytd + $3::int * 0.01 WHERE d_w_id = $1 AND d_id = $2 \
                   RETURNING d_name, d_street_1, d_street_2, d_city, d_state, d_zip";
        let district_name: String = client.row(sql, &[&warehouse, &district, &cents]).await?.try_get(0)?;

        let payer = self.find_customer(payer_warehouse, payer_district, rng, client).await?;
        let note =
            format!("{payer} {payer_district} {payer_warehouse} {district} {warehouse} {} ", money(cents));
        let sql = "UPDATE tpcc.customer SET c_balance = c_balance - $4::int * 0.01, \
                   c_ytd_payment = c_ytd_payment + $4::int * 0.01, c_payment_cnt = c_payment_cnt + 1, \
                   c_data = CASE WHEN c_credit = 'BC' THEN left($5::text || c_data, 500) ELSE c_data END \
                   WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3 \
                   RETURNING c_first, c_middle, c_last, c_street_1, c_street_2, c_city, c_state, c_zip, \
                   c_phone, c_since, c_credit, c_credit_lim, c_discount, c_balance, \
                   CASE WHEN c_credit = 'BC' THEN left(c_data, 200) END";
        client.row(sql, &[&payer_warehouse, &payer_district, &payer, &cents, &note]).await?;

        let id = rng.next_u64() as i64;
        let names = format!("{warehouse_name}    {district_name}");
        let sql =
            "INSERT INTO tpcc.history VALUES ($1, $2, $3, $4, $5, $6, localtimestamp, $7::int * 0.01, $8)";
        client
            .query(
                sql,
                &[&warehouse, &district, &id, &payer_warehouse, &payer_district, &payer, &cents, &names],
            )
            .await?;
        Ok(Outcome::Committed)
    }

    /// Reads the latest order of a customer.
    pub async fn order_status(&self, rng: &Rng, client: &mut Client) -> Result<Outcome> {
        let warehouse = self.warehouse;
        let district = between(rng, 1, DISTRICTS);
        client.script(BEGIN_READ_ONLY).await?;
        let customer = self.find_customer(warehouse, district, rng, client).await?;
        let sql = "SELECT c_balance, c_first, c_middle, c_last FROM tpcc.customer \
                   WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3";
        client.row(sql, &[&warehouse, &district, &customer]).await?;
        let sql = "SELECT o_id, o_entry_d, o_carrier_id FROM tpcc.orders \
                   WHERE o_w_id = $1 AND o_d_id = $2 AND o_c_id = $3 ORDER BY o_id DESC LIMIT 1";
        let order: i32 = client.row(sql, &[&warehouse, &district, &customer]).await?.try_get(0)?;
        let sql = "SELECT ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d \
                   FROM tpcc.order_line WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3";
        client.query(sql, &[&warehouse, &district, &order]).await?;
        Ok(Outcome::Committed)
    }

    /// Delivers the oldest open order of each district that has one, and charges its customer.
    pub async fn delivery(&self, rng: &Rng, client: &mut Client) -> Result<Outcome> {
        let warehouse = self.warehouse;
        let carrier = between(rng, 1, 10);
        client.begin().await?;
        for district in 1..=DISTRICTS {
            let sql = "SELECT no_o_id FROM tpcc.new_order WHERE no_w_id = $1 AND no_d_id = $2 \
                       ORDER BY no_o_id LIMIT 1 FOR UPDATE";
            let Some(oldest) = client.query(sql, &[&warehouse, &district]).await?.pop() else { continue };
            let order: i32 = oldest.try_get(0)?;
            let sql = "DELETE FROM tpcc.new_order WHERE no_w_id = $1 AND no_d_id = $2 AND no_o_id = $3";
            client.query(sql, &[&warehouse, &district, &order]).await?;
            let sql = "UPDATE tpcc.orders SET o_carrier_id = $4 \
                       WHERE o_w_id = $1 AND o_d_id = $2 AND o_id = $3 RETURNING o_c_id";
            let customer: i32 =
                client.row(sql, &[&warehouse, &district, &order, &carrier]).await?.try_get(0)?;
            let sql = "UPDATE tpcc.order_line SET ol_delivery_d = localtimestamp \
                       WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3 \
                       RETURNING (ol_amount * 100)::bigint";
            let mut cents = 0_i64;
            for row in client.query(sql, &[&warehouse, &district, &order]).await? {
                cents += row.try_get::<usize, i64>(0)?;
            }
            let sql = "UPDATE tpcc.customer \
                       SET c_balance = c_balance + $4::bigint * 0.01, c_delivery_cnt = c_delivery_cnt + 1 \
                       WHERE c_w_id = $1 AND c_d_id = $2 AND c_id = $3";
            client.query(sql, &[&warehouse, &district, &customer, &cents]).await?;
        }
        Ok(Outcome::Committed)
    }

    /// Counts the items of the district's last 20 orders whose stock is low.
    pub async fn stock_level(&self, rng: &Rng, client: &mut Client) -> Result<Outcome> {
        let threshold = between(rng, 10, 20);
        client.script(BEGIN_READ_ONLY).await?;
        let sql = "SELECT d_next_o_id FROM tpcc.district WHERE d_w_id = $1 AND d_id = $2";
        let next: i32 = client.row(sql, &[&self.warehouse, &self.district]).await?.try_get(0)?;
        let sql = "SELECT count(DISTINCT s_i_id) FROM tpcc.order_line \
                   JOIN tpcc.stock ON s_w_id = ol_w_id AND s_i_id = ol_i_id \
                   WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id < $3 AND ol_o_id >= $3 - 20 \
                   AND s_quantity < $4";
        client.row(sql, &[&self.warehouse, &self.district, &next, &threshold]).await?;
        Ok(Outcome::Committed)
    }

    /// 40 % of the customers give their id. The others give their last name, which means the middle one of its bearers.
    async fn find_customer(
        &self,
        warehouse: i32,
        district: i32,
        rng: &Rng,
        client: &mut Client,
    ) -> Result<i32> {
        if chance(rng, 40) {
            return Ok(self.scale.draw_customer(rng));
        }
        let name = self.scale.draw_last_name(rng, NAME_SHIFT_RUN);
        let sql = "SELECT c_id FROM tpcc.customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_last = $3 \
                   ORDER BY c_first";
        let rows = client.query(sql, &[&warehouse, &district, &name]).await?;
        let middle = rows.get(rows.len().saturating_sub(1) / 2);
        let row = middle.with_context(|| {
            format!("district {district} of warehouse {warehouse} has no customer {name}")
        })?;
        Ok(row.try_get(0)?)
    }
}
