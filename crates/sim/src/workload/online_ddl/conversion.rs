//! A migration converts the values of a column, and then runs another build. A client that writes after the conversion
//! has returned must wait for the commit, so its value is never converted (S9, S10).

use futures::future::join;

use super::{ask, linger};
use crate::session::{Failure, Session};

pub const TABLE: &str = "CREATE TABLE IF NOT EXISTS converted (k bigint PRIMARY KEY, amount bigint)";

/// `key` is new in each call.
pub async fn run(changing: &Session, writing: &Session, key: u64) -> Result<(), Failure> {
    // After a lost lock, a replay would be a new migration that rightly follows the writer.
    ask(changing, "SET transaction_replay = off", &[]).await?;
    ask(changing, "BEGIN", &[]).await?;
    ask(changing, "ALTER TABLE converted ALTER amount TYPE bigint USING amount + 1", &[]).await?;
    let migrating = async {
        linger(&changing.rng, 200).await;
        ask(changing, "ALTER TABLE converted ADD CHECK (amount >= 0)", &[]).await?;
        ask(changing, "COMMIT", &[]).await
    };
    let insert = format!("INSERT INTO converted VALUES ({key}, 0)");
    let (migrated, written) = join(migrating, ask(writing, &insert, &[])).await;
    migrated?;
    written?;
    let found = ask(writing, &format!("SELECT amount FROM converted WHERE k = {key}"), &[]).await?;
    match found.concat() == ["0"] {
        true => Ok(()),
        false => Err(Failure::Wrong(format!("0 was written after a conversion, and has become {found:?}"))),
    }
}
