//! Gives one server the large objects of another, with their OIDs, owners, privileges and comments.

use anyhow::Result;

use crate::report::{counted, say};
use crate::server::{Server, identifier, literal};

const OBJECTS_FOR_EACH_COMMIT: usize = 100;
const PIECE_BYTES: usize = 1 << 20;

pub(crate) async fn copy(from: &Server, to: &Server) -> Result<()> {
    let (wanted, present) = (oids(from).await?, oids(to).await?);
    for oid in present.iter().filter(|oid| wanted.binary_search(oid).is_err()) {
        to.run(&format!("SELECT lo_unlink({oid})")).await?;
    }
    let mut copied = 0;
    for batch in wanted.chunks(OBJECTS_FOR_EACH_COMMIT) {
        to.run("BEGIN").await?;
        for oid in batch {
            if present.binary_search(oid).is_ok() {
                to.run(&format!("SELECT lo_unlink({oid})")).await?;
            }
            copy_bytes(from, to, *oid).await?;
        }
        to.run(&properties(from, batch).await?.join("; ")).await?;
        to.run("COMMIT").await?;
        copied += batch.len();
        say(&format!("copied {copied} of {}", counted(wanted.len(), "large object")));
    }
    Ok(())
}

async fn oids(server: &Server) -> Result<Vec<u32>> {
    let texts = server.column("SELECT oid FROM pg_largeobject_metadata ORDER BY oid").await?;
    Ok(texts.iter().map(|text| text.parse::<u32>()).collect::<Result<Vec<u32>, _>>()?)
}

async fn copy_bytes(from: &Server, to: &Server, oid: u32) -> Result<()> {
    let mut offset = 0;
    loop {
        let digits =
            from.value(&format!("SELECT encode(lo_get({oid}, {offset}, {PIECE_BYTES}), 'hex')")).await?;
        let piece = format!("decode({}, 'hex')", literal(&digits));
        let write = match offset {
            0 => format!("SELECT lo_from_bytea({oid}, {piece})"),
            _ => format!("SELECT lo_put({oid}, {offset}, {piece})"),
        };
        to.run(&write).await?;
        if digits.len() < 2 * PIECE_BYTES {
            return Ok(());
        }
        offset += PIECE_BYTES;
    }
}

/// The statements that set the owners, comments and privileges of these objects.
async fn properties(from: &Server, oids: &[u32]) -> Result<Vec<String>> {
    let list = oids.iter().map(u32::to_string).collect::<Vec<String>>().join(", ");
    let mut statements = Vec::new();
    let owners = format!(
        "SELECT oid, pg_get_userbyid(lomowner), obj_description(oid, 'pg_largeobject') \
         FROM pg_largeobject_metadata WHERE oid IN ({list})"
    );
    for [oid, owner, comment] in from.rows::<3>(&owners).await? {
        statements.push(format!("ALTER LARGE OBJECT {oid} OWNER TO {}", identifier(&owner)));
        if !comment.is_empty() {
            statements.push(format!("COMMENT ON LARGE OBJECT {oid} IS {}", literal(&comment)));
        }
    }
    let grants = format!(
        "SELECT format('GRANT %s ON LARGE OBJECT %s TO %s%s', a.privilege_type, m.oid, \
         CASE WHEN a.grantee = 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(a.grantee)) END, \
         CASE WHEN a.is_grantable THEN ' WITH GRANT OPTION' END) \
         FROM pg_largeobject_metadata m, aclexplode(m.lomacl) a WHERE m.oid IN ({list}) AND a.grantee <> m.lomowner"
    );
    statements.extend(from.column(&grants).await?);
    Ok(statements)
}
