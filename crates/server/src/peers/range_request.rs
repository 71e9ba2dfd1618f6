//! [`RangeRequest`]: one of the requests in a call that has several.

use base::GroupId;
use proto::{Guard, Request};
use serde::{Deserialize, Serialize};

/// A request to one replica, with the guards that its own encoding lacks.
#[derive(Serialize, Deserialize)]
pub struct RangeRequest {
    range: GroupId,
    request: Request,
    guards: Option<Vec<Guard>>,
}

impl RangeRequest {
    pub(super) fn new((group, mut request): (GroupId, Request)) -> RangeRequest {
        let guards = request.guards_mut().and_then(Option::take);
        RangeRequest { range: group, request, guards }
    }

    /// The inverse of [`RangeRequest::new`].
    pub(super) fn into_parts(self) -> (GroupId, Request) {
        let RangeRequest { range, mut request, guards } = self;
        if let Some(place) = request.guards_mut() {
            *place = guards;
        }
        (range, request)
    }
}
