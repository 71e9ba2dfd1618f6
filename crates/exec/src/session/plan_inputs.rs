//! [`PlanInputs`]: all that a plan was made from. The plan holds as long as these stay the same
//! (PC1 and PC2 in docs/internals/plan-cache.md).
//!
//! ```text
//!   versions as at the last use ──────────────────────────────► it holds
//!   other versions ──► the same inputs ──► note the versions ─► it holds
//!                      other inputs ──────────────────────────► plan again
//! ```

use std::sync::Arc;

use catalog::access::Rights;
use catalog::{DescriptorId, PlanReads, SessionCatalog, Snapshot};
use datum::{FormatSettings, PlannerSettings};
use exec_state::basics::planted::{self, Bug};
use exec_state::session::settings::Settings;
use exec_state::transaction::statement::SessionReads;
use exec_state::transaction::{StatementSession, Tx};
use parking_lot::Mutex;

use super::Session;
use super::portal::{Bound, BoundVersions};

/// All that a plan was made from.
pub(super) struct PlanInputs {
    /// A catalog in which the plan holds.
    snapshot: Mutex<Arc<Snapshot>>,
    catalog: PlanReads,
    role: (DescriptorId, bool),
    memberships: Vec<DescriptorId>,
    path: Vec<DescriptorId>,
    temporary: Option<DescriptorId>,
    compatibility: catalog::Compatibility,
    formats: FormatSettings,
    planner: PlannerSettings,
    settings: Vec<(String, Option<String>)>,
    is_audited: bool,
}

impl PlanInputs {
    /// Notes the descriptors that a session has looked up before it plans. Call it within [`PlanReads::record`].
    pub fn note_session(session: &StatementSession) {
        let schemas = session.catalog.path.iter().map(|schema| schema.id);
        let roles =
            session.rights.user.roles.iter().copied().filter(|_| !planted::on(Bug::PlanIgnoresMemberships));
        for id in schemas.chain(roles) {
            session.catalog.snapshot.get(id);
        }
    }

    /// `None` if the plan may have read more than this.
    pub fn new(
        session: &StatementSession,
        catalog: PlanReads,
        reads: SessionReads,
    ) -> Option<Box<PlanInputs>> {
        (!reads.has_called).then(|| {
            Box::new(PlanInputs {
                snapshot: Mutex::new(session.catalog.snapshot.clone()),
                catalog,
                role: role_of(&session.rights),
                memberships: session.rights.user.roles.iter().skip(1).copied().collect(),
                path: session.catalog.path.iter().map(|schema| schema.id).collect(),
                temporary: session.catalog.temporary,
                compatibility: session.catalog.compatibility,
                formats: (*session.format).clone(),
                planner: session.shared.change_settings(|settings| settings.cached().planner),
                settings: reads.settings,
                is_audited: session.shared.is_audited(),
            })
        })
    }

    fn fit_session(&self, catalog: &SessionCatalog, rights: &Rights) -> bool {
        let has_path = self.path.iter().eq(catalog.path.iter().map(|schema| &schema.id))
            && self.temporary == catalog.temporary;
        let has_memberships = self.memberships.iter().eq(rights.user.roles.iter().skip(1));
        (self.role == role_of(rights) || planted::on(Bug::PlanIgnoresRole))
            && (has_memberships || planted::on(Bug::PlanIgnoresMemberships))
            && (has_path || planted::on(Bug::PlanIgnoresPath))
            && self.compatibility == catalog.compatibility
    }

    fn fit_settings(&self, settings: &Settings) -> bool {
        let has_values = self.planner == settings.cached().planner
            && self.settings.iter().all(|(name, value)| settings.get(name) == *value);
        (has_values || planted::on(Bug::PlanIgnoresSettings))
            && (are_alike(&self.formats, settings.format()) || planted::on(Bug::PlanIgnoresFormats))
    }

    /// Whether the plan holds in this catalog. The next comparison then begins there.
    fn advance_to(&self, catalog: &SessionCatalog) -> bool {
        let mut known = self.snapshot.lock();
        let holds = Arc::ptr_eq(&known, &catalog.snapshot)
            || self.catalog.hold_across(&known, &catalog.snapshot, catalog.database);
        if holds {
            *known = catalog.snapshot.clone();
        }
        holds
    }
}

impl Session {
    /// Whether a statement would be bound to the same plan at these versions, which are the present ones.
    pub(super) fn still_holds(&mut self, bound: &Bound, versions: BoundVersions) -> bool {
        // The option `audit_log` counts at once, also in a transaction with an older catalog.
        let lags = |tx: &Tx| {
            !tx.is_as_of() && tx.catalog.shared_version != self.node.catalog.latest().shared_version
        };
        if self.node.catalog.has_audited_tables() && self.tx.as_ref().is_some_and(lags) {
            return false;
        }
        let known = bound.versions();
        if known == versions {
            return true;
        }
        let is_comparable = versions.is_committed_present() && known.cluster == versions.cluster;
        let Some(inputs) = bound.inputs.as_ref().filter(|_| is_comparable) else { return false };
        let (catalog, rights) = self.catalog_and_rights();
        let holds = inputs.is_audited == self.shared.is_audited()
            && inputs.fit_session(&catalog, &rights)
            && self.shared.change_settings(|settings| inputs.fit_settings(settings))
            && inputs.advance_to(&catalog);
        if holds {
            *bound.versions.lock() = versions;
        }
        holds
    }
}

fn role_of(rights: &Rights) -> (DescriptorId, bool) {
    (rights.user.role.id, rights.enforced)
}

/// Whether literals are read and constants are folded alike.
fn are_alike(a: &FormatSettings, b: &FormatSettings) -> bool {
    // No `..` here: a new field must not compile until it is decided whether plans depend on it.
    let FormatSettings {
        timezone,
        date_style,
        date_order,
        interval_style,
        extra_float_digits,
        bytea_output,
        // PC3 covers these two.
        now: _,
        tid_numbers: _,
    } = a;
    timezone.name() == b.timezone.name()
        && (*date_style, *date_order, *interval_style) == (b.date_style, b.date_order, b.interval_style)
        && (*extra_float_digits, *bytea_output) == (b.extra_float_digits, b.bytea_output)
}
