//! Recognizes a member that is older than the calls of jobs.

use api::calls::{Call, Reply};
use api::wire::{Code, Hello, Problem};

use crate::{Error, Session};

/// The cluster version that has the calls `subscribe` and `start`.
const JOBS_VERSION: u32 = 14;

/// An old member refuses those calls as `bad_request`. This turns that into `version`, which an
/// upgrade cures.
pub(super) async fn explain_outdated(session: &Session, error: Error) -> Error {
    if !matches!(&error, Error::Refused(problem) if problem.code == Code::BadRequest) {
        return error;
    }
    let hello = Call::Hello(Hello { version: api::VERSION, ..Hello::default() });
    match session.execute(hello, session.deadline).await {
        Ok(Reply::Welcome(welcome)) if welcome.cluster_version_max < Some(JOBS_VERSION) => {
            let message = format!(
                "jobs need cluster version {JOBS_VERSION}, which this member ({}) lacks. Nothing was done; upgrade \
                 the program on every member",
                welcome.server
            );
            Error::Refused(Problem::new(Code::Version, message))
        }
        Ok(_) => error,
        Err(outage) => outage,
    }
}
