//! Reports a refused reload or an undelivered mail to the cluster's list of problems. The lines keep
//! running, so nothing else would tell it.

use std::time::Duration;

use api::wire::ReportCrontab;
use command::connect::NamespaceArgs;
use command::exit::Failure;
use command::output::json_line;
use tenure_client::Session;
use tokio::sync::watch;
use tokio::time::timeout;

/// A member forgets a report after a minute.
const REPORT_EVERY: Duration = Duration::from_secs(20);

/// What is wrong with this machine's crontab.
#[derive(Default)]
pub(super) struct Troubles {
    /// Why the latest content of the file is not in force.
    pub(super) refusal: Option<String>,
    /// Why mail is not delivered.
    pub(super) mail: Option<String>,
}

impl Troubles {
    /// Returns whether that is news.
    pub(super) fn set_mail(&mut self, cause: Option<String>) -> bool {
        std::mem::replace(&mut self.mail, cause) != self.mail
    }
}

/// Returns when all senders are dropped. `name` is that of a line, which the credential allows.
pub(super) async fn report(
    session: Session,
    cluster: NamespaceArgs,
    name: String,
    mut troubles: watch::Receiver<Troubles>,
) {
    let mut has_reported = false;
    while troubles.has_changed().is_ok() {
        let report = {
            let latest = troubles.borrow_and_update();
            ReportCrontab {
                namespace: cluster.namespace.clone(),
                name: name.clone(),
                holder: String::new(),
                refusal: latest.refusal.as_deref().map(reason),
                undelivered_mail: latest.mail.clone(),
            }
        };
        let is_troubled = report.refusal.is_some() || report.undelivered_mail.is_some();
        if is_troubled || has_reported {
            // The next report repeats it, and a missing end only delays the problem's.
            drop(send(&session, &cluster, report).await);
        }
        has_reported = is_troubled;
        let _ = timeout(if is_troubled { REPORT_EVERY } else { Duration::MAX }, troubles.changed()).await;
    }
}

async fn send(session: &Session, cluster: &NamespaceArgs, mut report: ReportCrontab) -> Result<(), Failure> {
    report.holder = session.default_holder().await?;
    cluster.post("/v1/problems/crontab", &json_line(&report)?).await.map(drop)
}

/// Keeps only the numbers of the wrong lines, because their messages can quote a secret.
fn reason(cause: &str) -> String {
    let mut lines = cause.lines();
    let summary = lines.next().unwrap_or_default();
    let faults = lines.filter_map(|line| line.strip_prefix("  line ")?.split([' ', ':']).next());
    let numbers: Vec<_> = faults.collect();
    if numbers.is_empty() {
        return summary.to_owned();
    }
    format!("{summary} check line {} with `tenure crontab FILE --check`, or read the log", numbers.join(", "))
}
