//! No small transaction allocates more often than `tests/budgets/limits.txt` allows.
//!
//! The session and its ranges run on one thread with paused time, so the speed of the machine changes nothing. The count
//! covers SQL, transactions, ranges and the encoding of their messages, but not the gateway, the router, Raft or RocksDB.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::time::Duration;

use bytes::Bytes;
use exec::{Completion, Format};

use crate::support::{Client, World};

const SCHEMA: &str = include_str!("../../../../tests/budgets/schema.sql");
/// The file explains its format, and the stride.
const WORKLOADS: &str = include_str!("../../../../tests/budgets/workloads.txt");
const LIMITS: &str = include_str!("../../../../tests/budgets/limits.txt");
const STRIDE: u64 = 137;
/// Most of them come after the first executions, which make plans and fill caches.
const TRANSACTIONS: u64 = 41;
/// Longer than the clean-up after a commit is delayed.
const CLEANUP_TIME: Duration = Duration::from_millis(60);

#[tokio::test(start_paused = true)]
async fn transactions_stay_within_their_allocations() {
    let world = World::new().await;
    let mut admin = world.client().await;
    for sql in lines_of(SCHEMA) {
        admin.rows(sql).await;
    }
    let mut exceeded = Vec::new();
    for workload in workloads() {
        let count = workload.median_allocations(&mut world.client().await).await;
        let limit = limit_of(workload.name);
        println!("{:18} {count:6} allocations, at most {limit}", workload.name);
        if count > limit {
            exceeded.push(workload.name);
        }
    }
    assert!(exceeded.is_empty(), "above tests/budgets/limits.txt: {exceeded:?}");
}

struct Workload {
    name: &'static str,
    is_prepared: bool,
    statements: Vec<Statement>,
}

struct Statement {
    /// Empty if it is not prepared.
    name: String,
    sql: &'static str,
    /// The lowest and the highest value of each parameter.
    bounds: Vec<(u64, u64)>,
}

impl Workload {
    /// The median leaves out what happens only now and then, such as the growth of a map.
    async fn median_allocations(&self, client: &mut Client) -> u64 {
        let mut counts = Vec::new();
        for number in 0..TRANSACTIONS {
            let values: Vec<_> = self.statements.iter().map(|statement| statement.values(number)).collect();
            let before = ALLOCATIONS.get();
            for (statement, values) in self.statements.iter().zip(&values) {
                if number == 0 || !self.is_prepared {
                    client.session.parse(&statement.name, statement.sql, &[]).await.expect(statement.sql);
                }
                statement.run(client, values).await;
            }
            tokio::time::sleep(CLEANUP_TIME).await;
            counts.push(ALLOCATIONS.get() - before);
        }
        counts.sort_unstable();
        counts[counts.len() / 2]
    }
}

impl Statement {
    fn values(&self, number: u64) -> Vec<Option<Bytes>> {
        let values = self.bounds.iter().map(|&(low, high)| low + (STRIDE * number) % (high - low + 1));
        values.map(|value| Some(Bytes::from(value.to_string()))).collect()
    }

    /// Bind, Describe, Execute and Sync, as libpq sends them.
    async fn run(&self, client: &mut Client, values: &[Option<Bytes>]) {
        client.session.bind("", &self.name, values, &[], &[Format::Text]).await.expect(self.sql);
        client.session.describe_portal("").await.expect(self.sql);
        let done = client.session.execute("", 0, true, &mut client.sink).await.expect(self.sql);
        assert!(matches!(&done, Completion::Done(tag) if !tag.ends_with(" 0")), "{}: {done:?}", self.sql);
        client.session.sync(&mut client.sink).await.expect(self.sql);
        client.sink.out.clear();
        client.sink.kept.clear();
    }
}

fn workloads() -> Vec<Workload> {
    let mut workloads: Vec<Workload> = Vec::new();
    for line in lines_of(WORKLOADS) {
        if let Some(heading) = line.strip_prefix("== ") {
            let (name, protocol) = heading.split_once(' ').expect("a name and a protocol");
            workloads.push(Workload { name, is_prepared: protocol == "prepared", statements: Vec::new() });
            continue;
        }
        let workload = workloads.last_mut().expect("a heading comes first");
        let name =
            if workload.is_prepared { format!("s{}", workload.statements.len()) } else { String::new() };
        let mut parts = line.split(" | ");
        let sql = parts.next().expect("a statement");
        workload.statements.push(Statement { name, sql, bounds: parts.map(parse_bounds).collect() });
    }
    workloads
}

fn parse_bounds(text: &str) -> (u64, u64) {
    let (low, high) = text.split_once("..").expect("two bounds");
    (low.parse().expect("a number"), high.parse().expect("a number"))
}

fn limit_of(workload: &str) -> u64 {
    let rows: Vec<Vec<&str>> = lines_of(LIMITS).map(|line| line.split_whitespace().collect()).collect();
    let column = rows[0].iter().position(|name| *name == "allocations").expect("a column of allocations");
    let row = rows.iter().find(|row| row[0] == workload).expect("each workload has limits");
    row[column].parse().expect("a number")
}

fn lines_of(file: &'static str) -> impl Iterator<Item = &'static str> {
    file.lines().filter(|line| !line.is_empty() && !line.starts_with("--"))
}

thread_local! {
    /// Constant and without a destructor, so that its use allocates nothing.
    static ALLOCATIONS: Cell<u64> = const { Cell::new(0) };
}

/// The allocator of all tests in this program. Each thread has its own count, so other tests do not disturb this one.
struct CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

// SAFETY: each call is passed on unchanged.
unsafe impl GlobalAlloc for CountingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller has the same duties.
        unsafe { System.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller has the same duties.
        unsafe { System.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        ALLOCATIONS.set(ALLOCATIONS.get() + 1);
        // SAFETY: the caller has the same duties.
        unsafe { System.realloc(block, layout, bytes) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        // SAFETY: the caller has the same duties.
        unsafe { System.dealloc(block, layout) }
    }
}
