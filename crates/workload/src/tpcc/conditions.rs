//! The twelve consistency conditions of the specification, under its numbers, and some of our own.

use super::{DISTRICTS, Scale};
use crate::check::Condition;

const WAREHOUSE: &str = "w_id";
const DISTRICT: &str = "w_id, d_id";
const ORDER: &str = "w_id, d_id, o_id";
const CUSTOMER: &str = "w_id, d_id, c_id";
const LINES: &str =
    "tpcc.order_line JOIN tpcc.orders ON o_w_id = ol_w_id AND o_d_id = ol_d_id AND o_id = ol_o_id";

impl Scale {
    pub fn conditions(self) -> Vec<Condition> {
        let warehouses = i64::from(self.warehouses);
        let districts = warehouses * i64::from(DISTRICTS);
        let loaded_orders = self.customers();
        let loaded_deliveries = self.delivered();
        let charges =
            format!("SELECT o_w_id, o_d_id, o_c_id, -ol_amount FROM {LINES} WHERE ol_delivery_d IS NOT NULL");
        vec![
            Condition::balanced(
                "1: a warehouse's takings are those of its districts",
                WAREHOUSE,
                &["SELECT w_id, w_ytd FROM tpcc.warehouse", "SELECT d_w_id, -d_ytd FROM tpcc.district"],
            ),
            // A district may have no open order. Then the last comparison is NULL.
            Condition::no_rows(
                "2: a district's next order number follows its last order",
                "d_w_id, d_id",
                "tpcc.district WHERE d_next_o_id - 1 IS DISTINCT FROM \
                 (SELECT max(o_id) FROM tpcc.orders WHERE o_w_id = d_w_id AND o_d_id = d_id) \
                 OR d_next_o_id - 1 <> \
                 (SELECT max(no_o_id) FROM tpcc.new_order WHERE no_w_id = d_w_id AND no_d_id = d_id)",
            ),
            Condition::no_rows(
                "3: a district's open orders have consecutive numbers",
                "no_w_id, no_d_id",
                "tpcc.new_order GROUP BY no_w_id, no_d_id HAVING max(no_o_id) - min(no_o_id) + 1 <> count(*)",
            ),
            Condition::balanced(
                "4: a district has as many lines as its orders say",
                DISTRICT,
                &[
                    "SELECT o_w_id, o_d_id, o_ol_cnt FROM tpcc.orders",
                    "SELECT ol_w_id, ol_d_id, -1 FROM tpcc.order_line",
                ],
            ),
            Condition::balanced(
                "5: the open orders are those without a carrier",
                ORDER,
                &[
                    "SELECT o_w_id, o_d_id, o_id, 1 FROM tpcc.orders WHERE o_carrier_id IS NULL",
                    "SELECT no_w_id, no_d_id, no_o_id, -1 FROM tpcc.new_order",
                ],
            ),
            Condition::balanced(
                "6: an order has as many lines as it says",
                ORDER,
                &[
                    "SELECT o_w_id, o_d_id, o_id, o_ol_cnt FROM tpcc.orders",
                    "SELECT ol_w_id, ol_d_id, ol_o_id, -1 FROM tpcc.order_line",
                ],
            ),
            Condition::no_rows(
                "7: the delivered lines are those whose order has a carrier",
                "ol_w_id, ol_d_id, ol_o_id, ol_number",
                &format!("{LINES} WHERE (ol_delivery_d IS NULL) <> (o_carrier_id IS NULL)"),
            ),
            Condition::balanced(
                "8: a warehouse's takings match the history",
                WAREHOUSE,
                &["SELECT w_id, w_ytd FROM tpcc.warehouse", "SELECT h_w_id, -h_amount FROM tpcc.history"],
            ),
            Condition::balanced(
                "9: a district's takings match the history",
                DISTRICT,
                &[
                    "SELECT d_w_id, d_id, d_ytd FROM tpcc.district",
                    "SELECT h_w_id, h_d_id, -h_amount FROM tpcc.history",
                ],
            ),
            Condition::balanced(
                "10: a customer's balance matches deliveries and history",
                CUSTOMER,
                &[
                    "SELECT c_w_id, c_d_id, c_id, c_balance FROM tpcc.customer",
                    "SELECT h_c_w_id, h_c_d_id, h_c_id, h_amount FROM tpcc.history",
                    charges.as_str(),
                ],
            ),
            // The specification's form, orders - open orders = 2100, holds only until the first delivery.
            Condition::balanced(
                "11: each order is open or counted as delivered",
                DISTRICT,
                &[
                    "SELECT o_w_id, o_d_id, 1 FROM tpcc.orders",
                    "SELECT no_w_id, no_d_id, -1 FROM tpcc.new_order",
                    "SELECT c_w_id, c_d_id, -c_delivery_cnt FROM tpcc.customer",
                    format!("SELECT d_w_id, d_id, -{loaded_deliveries} FROM tpcc.district").as_str(),
                ],
            ),
            Condition::balanced(
                "12: a customer's balance and payments add up to the deliveries",
                CUSTOMER,
                &[
                    "SELECT c_w_id, c_d_id, c_id, c_balance + c_ytd_payment FROM tpcc.customer",
                    charges.as_str(),
                ],
            ),
            Condition::balanced(
                "the stock has given out what was ordered",
                "w_id, i_id",
                &[
                    "SELECT s_w_id, s_i_id, s_ytd FROM tpcc.stock WHERE s_ytd <> 0",
                    format!(
                        "SELECT ol_supply_w_id, ol_i_id, -ol_quantity FROM tpcc.order_line \
                         WHERE ol_o_id > {loaded_orders}"
                    )
                    .as_str(),
                ],
            ),
            Condition::row_count("tpcc.warehouse", warehouses),
            Condition::row_count("tpcc.district", districts),
            Condition::row_count("tpcc.customer", districts * i64::from(self.customers())),
            Condition::row_count("tpcc.item", i64::from(self.items())),
            Condition::row_count("tpcc.stock", warehouses * i64::from(self.items())),
        ]
    }
}
