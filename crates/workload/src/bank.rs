//! The workload `bank`: transfers between two accounts. A transfer that would overdraw its account is rolled back.

use anyhow::Result;
use base::env::Rng;
use futures::future::BoxFuture;

use crate::check::Condition;
use crate::client::{Client, Servers};
use crate::init::{DataSet, part_count, part_keys, stored_size};
use crate::random::{between, other_than};
use crate::run::{Outcome, Workload};

const OPENING_BALANCE: i64 = 10_000;
const ADD: &str = "UPDATE bank.accounts SET balance = balance + $2 WHERE id = $1 RETURNING balance";

pub struct Bank {
    pub accounts: i32,
}

impl Bank {
    pub async fn read(servers: &Servers) -> Result<Bank> {
        let mut client = servers.connect(0).await?;
        let accounts = stored_size(&mut client, "bank", "accounts", 2..=i32::MAX).await?;
        Ok(Bank { accounts })
    }

    pub fn conditions(&self) -> Vec<Condition> {
        let total = i64::from(self.accounts) * OPENING_BALANCE;
        let wrong =
            format!("(SELECT sum(balance) AS total FROM bank.accounts) AS summed WHERE total <> {total}");
        vec![
            Condition::row_count("bank.accounts", i64::from(self.accounts)),
            Condition::no_rows(&format!("the balances add up to {total}"), "total", &wrong),
            Condition::no_rows("no account is overdrawn", "id", "bank.accounts WHERE balance < 0"),
        ]
    }
}

impl DataSet for Bank {
    fn schema(&self) -> &'static str {
        "bank"
    }

    fn tables(&self) -> &'static [(&'static str, &'static str)] {
        &[("accounts", "id int PRIMARY KEY, balance bigint NOT NULL")]
    }

    fn sizes(&self) -> Vec<(&'static str, i32)> {
        vec![("accounts", self.accounts)]
    }

    fn parts(&self) -> i32 {
        part_count(self.accounts)
    }

    fn rows(&self, part: i32, _rng: &Rng, _now: &str) -> Vec<(&'static str, String)> {
        let rows = part_keys(part, self.accounts).map(|id| format!("{id}\t{OPENING_BALANCE}\n"));
        vec![("accounts", rows.collect())]
    }
}

impl Workload for Bank {
    fn mix(&self) -> Vec<(&'static str, i32)> {
        vec![("transfer", 100)]
    }

    fn attempt<'a>(
        &'a self,
        _kind: usize,
        _terminal: usize,
        rng: &'a Rng,
        client: &'a mut Client,
    ) -> BoxFuture<'a, Result<Outcome>> {
        Box::pin(async move {
            let payer = between(rng, 1, self.accounts);
            let payee = other_than(rng, payer, self.accounts);
            let amount = i64::from(between(rng, 1, 100));
            // All transfers lock their rows in the same order, so they do not deadlock.
            let mut changes = [(payer, -amount), (payee, amount)];
            changes.sort_unstable();
            client.begin().await?;
            for (id, change) in changes {
                let balance: i64 = client.row(ADD, &[&id, &change]).await?.try_get(0)?;
                if balance < 0 {
                    return Outcome::RolledBack.apply(client).await;
                }
            }
            Outcome::Committed.apply(client).await
        })
    }
}
