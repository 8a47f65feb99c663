//! The holder name for a program that chooses none.

use std::time::Duration;

use api::calls::{Call, Reply};
use api::wire;

use crate::mailbox::CallMode;
use crate::retry::Retry;
use crate::session::unexpected;
use crate::{Error, Session, environment};

impl Session {
    /// Returns a handle to the same session with this [default holder](Session::default_holder).
    pub fn with_holder(&self, holder: impl Into<String>) -> Session {
        Session { holder: Some(holder.into().into()), ..self.clone() }
    }

    /// The holder name for a program that has none of its own. It is the first of:
    ///
    /// 1. the name given to [`Session::with_holder`];
    /// 2. `TENURE_HOLDER`;
    /// 3. the [name that the credential requires](Session::credential_holder);
    /// 4. `HOST:PID:RANDOM`, which is generated once for each session.
    ///
    /// Without the first two, the first call waits for the cluster without a limit.
    ///
    /// # Errors
    /// `bad_name` if `TENURE_HOLDER` is empty or invalid, `unauthenticated` if every endpoint
    /// rejects the credential, and [another cluster](Error::is_other_cluster).
    pub async fn default_holder(&self) -> Result<String, Error> {
        self.default_holder_within(CallMode::Waiting, None).await
    }

    pub(crate) async fn default_holder_within(
        &self,
        mode: CallMode,
        within: Option<Duration>,
    ) -> Result<String, Error> {
        if let Some(holder) = &self.holder {
            return Ok(holder.to_string());
        }
        if let Some(holder) = environment::holder().map_err(|error| error.refusal())? {
            return Ok(holder);
        }
        let required = self.read_credential_holder(mode, within).await?;
        Ok(required.unwrap_or_else(|| self.shared.generated_holder.get_or_init(generate).to_string()))
    }

    /// The only holder name that the session's credential may use, as with the role `unit`. `None`
    /// if it may use several. The first call asks a member, within the session's deadline.
    pub async fn credential_holder(&self) -> Result<Option<String>, Error> {
        self.read_credential_holder(CallMode::Immediate, Some(self.deadline)).await
    }

    /// The name of one worker of shards. Calls with the same name would count as one worker, but
    /// some credentials allow no other. Waits through any outage.
    pub(crate) async fn worker_holder(&self, given: Option<&str>) -> Result<String, Error> {
        let mut retry = Retry::default();
        let is_fixed = loop {
            match self.read_credential_holder(CallMode::Waiting, None).await {
                Ok(required) => break required.is_some(),
                Err(error) => retry.pause(error).await?,
            }
        };
        let holder = match given {
            Some(holder) => holder.to_owned(),
            None => self.default_holder().await?,
        };
        Ok(if is_fixed { holder } else { format!("{holder}:{:06x}", rand::random::<u32>() >> 8) })
    }

    async fn read_credential_holder(
        &self,
        mode: CallMode,
        within: Option<Duration>,
    ) -> Result<Option<String>, Error> {
        self.shared.mailbox.origin.check()?;
        if let Some(known) = self.shared.credential_holder.get() {
            return Ok(known.as_deref().map(str::to_owned));
        }
        // The state machine fills in the field `agent`.
        let hello = wire::Hello { version: api::VERSION, agent: String::new(), needs: None };
        let reply = self.reply(mode, Call::Hello(hello), within).await?;
        let Reply::Welcome(welcome) = reply else { return Err(unexpected()) };
        self.shared.credential_holder.get_or_init(|| welcome.holder.as_deref().map(Box::from));
        Ok(welcome.holder)
    }
}

fn generate() -> Box<str> {
    let host = nix::unistd::gethostname().unwrap_or_default();
    let host: String = host.to_string_lossy().chars().filter(char::is_ascii_graphic).take(64).collect();
    let host = if host.is_empty() { "localhost" } else { &host };
    format!("{host}:{}:{:08x}", std::process::id(), rand::random::<u32>()).into()
}
