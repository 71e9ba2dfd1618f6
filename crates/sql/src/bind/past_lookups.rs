//! [`Lookups`]: refuses a read of the past in which old rows would decide what the client may see.
//!
//! A policy, a view or a SECURITY DEFINER function can look its user up in a table of members. In a read of the past it
//! would find a member who has been removed since. Only a running routine shows what it reads, so the binder describes each
//! statement in [`PastUses`], and the session adds these up before it runs the statements.

use catalog::DescriptorId;
use catalog::access::Rights;
use datum::{Error, Result};
use sql_eval::{Expr, routine};

use super::Binder;
use crate::logical::Rel;
use crate::stack::with_stack;

const REASON: &str = "The old rows of that table could give the role a right that it has lost.";

/// Functions whose results differ between roles. So do `current_setting` and the `has_…_privilege` functions.
const OF_USER: &[&str] = &[
    "current_schema",
    "current_schemas",
    "current_user",
    "getpgusername",
    "pg_backend_pid",
    "pg_has_role",
    "session_user",
    "system_user",
];

/// What the policies, views and routines below a statement of the client have done so far.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Lookups {
    /// The routines that policies call, directly or not.
    policy_routines: Vec<DescriptorId>,
    /// One of these reads a table.
    policy_reads: bool,
    /// A table is read with the rights of a role that the client does not have.
    lends_rights: bool,
    /// An expression asks who the client is.
    asks_user: bool,
    /// The rows of a table may decide about other rows.
    looks_up: bool,
}

/// The share of one statement in [`Lookups`].
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PastUses {
    /// That of its policies and views, and of the routines that were inlined.
    below: Lookups,
    /// What it does itself. This counts only in a routine: the client's own statement protects nothing.
    own: Lookups,
    calls: Vec<DescriptorId>,
}

impl PastUses {
    /// Whether adding it changes nothing.
    pub fn is_empty(&self) -> bool {
        *self == PastUses::default()
    }
}

impl Lookups {
    /// Adds a statement of this routine, or of the client.
    pub fn add(&mut self, uses: &PastUses, routine: Option<DescriptorId>) {
        self.join(&uses.below);
        let Some(routine) = routine else { return };
        self.join(&uses.own);
        if self.policy_routines.contains(&routine) {
            self.policy_reads |= uses.own.looks_up;
            self.add_policy_routines(&uses.calls);
        }
    }

    /// Checks that no old row decides about the rights of the client.
    ///
    /// # Errors
    /// 0A000.
    pub fn check(&self) -> Result<()> {
        let through = if self.policy_reads {
            "a policy that reads a table in a function"
        } else if self.lends_rights && self.asks_user && self.looks_up {
            "a view or a function that may look up its user in a table"
        } else {
            return Ok(());
        };
        Err(Error::unsupported(format!("a read of the past through {through}")).detail(REASON))
    }

    /// Whether this is an error of [`Lookups::check`]. A routine that caught it would decide without its lookup.
    pub fn is_refusal(error: &Error) -> bool {
        !error.fields().is_raised && error.fields().detail.as_deref() == Some(REASON)
    }

    fn join(&mut self, other: &Lookups) {
        self.add_policy_routines(&other.policy_routines);
        self.policy_reads |= other.policy_reads;
        self.lends_rights |= other.lends_rights;
        self.asks_user |= other.asks_user;
        self.looks_up |= other.looks_up;
    }

    fn add_policy_routines(&mut self, routines: &[DescriptorId]) {
        for id in routines {
            if !self.policy_routines.contains(id) {
                self.policy_routines.push(*id);
            }
        }
    }
}

/// What some trees contain.
#[derive(Default)]
struct Contents {
    /// The current user is the role of the client, and not the owner of a function.
    runs_as_client: bool,
    asks_user: bool,
    /// An aggregate or a window function can carry what one row says about the user to other rows.
    combines_rows: bool,
    calls_routine: bool,
    /// Scans of tables and of common table expressions.
    scans: usize,
}

impl Contents {
    fn of<'r>(trees: impl Iterator<Item = &'r Rel>, rights: &Rights) -> Contents {
        let runs_as_client = rights.user.role.id == rights.client.role;
        let mut contents = Contents { runs_as_client, ..Contents::default() };
        trees.for_each(|rel| contents.add(rel));
        contents
    }

    fn add(&mut self, rel: &Rel) {
        let exprs = rel.exprs();
        let asks_user = exprs.iter().any(|expr| expr.any(&|part| names_user(part, self.runs_as_client)));
        self.asks_user |= asks_user;
        self.calls_routine |= exprs.iter().any(|expr| expr.calls_routine());
        match rel {
            Rel::Scan { .. } | Rel::CteScan { .. } => self.scans += 1,
            Rel::Aggregate { .. } | Rel::Window { .. } => self.combines_rows |= asks_user,
            Rel::Functions { calls, .. } => {
                self.calls_routine |= calls.iter().any(|it| it.0 == routine::NAME)
            }
            Rel::ProjectSet { calls, .. } => {
                self.calls_routine |= calls.iter().any(|it| it.1 == routine::NAME)
            }
            _ => {}
        }
        with_stack(|| rel.inputs().into_iter().for_each(|input| self.add(input)));
    }
}

/// Whether the expression itself is a call that tells who the client is.
fn names_user(expr: &Expr, runs_as_client: bool) -> bool {
    let Expr::Call { function, args, .. } = expr else { return false };
    match (function.name, args.first()) {
        ("current_user", _) => runs_as_client,
        // Each role can give a setting with a prefix any value, so it proves nothing.
        ("current_setting", Some(Expr::Const(name, _))) => {
            name.as_str().is_none_or(|name| !name.contains('.'))
        }
        (name, _) => name == "current_setting" || name.ends_with("_privilege") || OF_USER.contains(&name),
    }
}

/// Whether the client lacks the privileges of this role.
fn is_other(role: DescriptorId, rights: &Rights) -> bool {
    !rights.of(rights.client.role).has_role(role)
}

impl Binder<'_> {
    /// Notes the routines that the condition of a policy calls in a read of the past.
    pub(super) fn note_policy_routines(&mut self, routines: &[DescriptorId]) {
        self.uses.past.get_or_insert_default().below.add_policy_routines(routines);
    }

    /// Describes the query of a view that reads with the rights of `owner`. `first_cte`: the position of its first common
    /// table expression.
    pub(super) fn note_past_view(&mut self, query: &Rel, first_cte: usize, owner: DescriptorId) {
        let Some(rights) = self.catalog.rights().filter(|it| it.is_as_of && is_other(owner, it)) else {
            return;
        };
        let ctes = self.ctes.get(first_cte..).unwrap_or_default();
        let contents = Contents::of(ctes.iter().map(|cte| &cte.rel).chain([query]), rights);
        // The first scan of a common table expression reads no table again. After a rename, a single table is enough to
        // find the rows of the role that had this name.
        let is_one_enough = contents.combines_rows || rights.was_renamed();
        let looks_up = contents.scans > ctes.len() + usize::from(!is_one_enough);
        let of_view =
            Lookups { lends_rights: true, asks_user: contents.asks_user, looks_up, ..Lookups::default() };
        // A harmless view without routines must not add up with another one.
        if contents.calls_routine || of_view.check().is_err() {
            self.uses.past.get_or_insert_default().below.join(&of_view);
        }
    }

    /// In a read of the past: describes the statement, or the body that is being inlined. `first_cte`: as for a view.
    pub(super) fn note_past_uses(&mut self, query: &Rel, first_cte: usize) {
        let Some(rights) = self.catalog.rights().filter(|rights| rights.is_as_of) else { return };
        let ctes = self.ctes.get(first_cte..).unwrap_or_default();
        let asks_user = Contents::of(ctes.iter().map(|cte| &cte.rel).chain([query]), rights).asks_user;
        let looks_up = !self.uses.tables.is_empty();
        let lends_rights = looks_up && is_other(rights.user.role.id, rights);
        let own = Lookups { lends_rights, asks_user, looks_up, ..Lookups::default() };
        self.uses.past.get_or_insert_default().own.join(&own);
        self.note_past_calls();
    }

    /// The same for CALL.
    pub(super) fn note_past_arguments(&mut self, args: &[Expr]) {
        if self.catalog.rights().is_some_and(|rights| rights.is_as_of) {
            let row = Rel::Values { cols: Vec::new(), rows: vec![args.to_vec()] };
            self.note_past_uses(&row, self.ctes.len());
        }
    }

    /// Takes over what the body of an inlined routine does, with the bodies that were inlined into it.
    pub(super) fn note_inlined(&mut self, routine: DescriptorId, body: &mut Binder<'_>) {
        body.note_past_calls();
        if let Some(uses) = &body.uses.past {
            self.uses.past.get_or_insert_default().below.add(uses, Some(routine));
        }
    }

    fn note_past_calls(&mut self) {
        let (catalog, Some(past)) = (self.catalog, &mut self.uses.past) else { return };
        let needed = self.depends.iter().map(|(id, _)| *id);
        past.calls = needed.filter(|id| catalog.routine_by_id(*id).is_some()).collect();
    }
}
