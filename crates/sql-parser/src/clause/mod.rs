//! Parts of statements that binding does not change. The syntax tree, bound statements and plans share these types.

mod alter;
mod extension;
mod job;
mod locking;
mod publication;
mod region;
mod role;
mod session;
mod subscription;
mod trigger;

pub use alter::{AlterDatabase, NameChange, ZoneChange};
pub use extension::ExtensionChange;
pub use job::{
    Argument, ClusterAction, Control, FeedChanges, IfExists, JobCommand, PromoteOption, TableTarget, Targets,
};
pub use locking::{LockWaitPolicy, RowLock};
pub use publication::{IdentityChoice, PublicationAction, PublicationOptions};
pub use region::{RegionChange, ShowRegions};
pub use role::{GrantChange, MembershipOptions, PolicyAction, RoleOptions};
pub use session::{
    Discard, FetchDirection, IsolationLevel, REQUESTED_ISOLATION, TableLockMode, TransactionModes,
};
pub use subscription::{ConnectionText, SubscriptionAction, SubscriptionChange};
pub use trigger::{TriggerAction, Triggers};
