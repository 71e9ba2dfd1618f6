//! A leaseholder refuses a command that would violate an invariant, writes nothing, and goes on serving.

use proto::KvError;
use range::planted::{Bug, plant};

use crate::support::*;

#[tokio::test]
async fn a_command_that_violates_an_invariant_is_not_proposed() {
    base::invariant::enforce();
    for (bug, invariant) in [
        (Bug::IgnoreClosedTs, "T1"),
        (Bug::IgnoreNewestVersion, "T1"),
        (Bug::SkipValidation, "T2"),
        (Bug::SkipFirstLook, "T9"),
    ] {
        let w = world();
        w.put(1, "secret", "old", 950).await.unwrap();
        if bug == Bug::IgnoreClosedTs {
            w.kv.range(&key("secret")).close_timestamp(ts(1000)).await.unwrap();
        }
        let mut request = commit(2, &[("secret", "new")], 900);
        request.reads = reads(&["a"], 890);

        let planted = plant(bug);
        let answer = w.commit(request.clone()).await;
        drop(planted);
        let Err(KvError::Corrupt(why)) = &answer else { panic!("{bug:?}: {answer:?}") };
        assert!(why.starts_with(&format!("invariant violated: {invariant}:")), "{why}");
        assert!(!why.contains("secret"), "{why}");
        assert_eq!(w.get("secret", 1010).await, Ok(Some("old".into())));

        w.commit(request).await.unwrap();
        assert_eq!(w.get("secret", 1050).await, Ok(Some("new".into())));
    }
}
