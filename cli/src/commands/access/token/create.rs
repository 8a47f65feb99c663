//! Creates a token, with given rights or with those of another token.

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use api::rules::Quoted;
use api::wire::{CreateToken, TokenChange, TokenView};
use auth::identity::Secret;
use command::connect::AdminArgs;
use command::exit::{Exit, Failure};
use command::output::{print, say};
use command::usage::is_given;
use input::access::AccessFile;

use super::{call_tokens, endpoints};

/// Where a new token goes instead of stdout.
#[derive(Debug, clap::Args)]
pub(super) struct OutputArgs {
    /// Write the token to this new file, with mode 0600, and print only its id.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Like --out, but add this command's endpoints and CA, and the token's namespace. A client
    /// then needs only TENURE_ACCESS_FILE. Without --endpoints, the file lists the name and all running
    /// members of a managed cluster.
    #[arg(long, value_name = "FILE", conflicts_with = "out")]
    access_file: Option<PathBuf>,
}

impl OutputArgs {
    fn path(&self) -> Option<&Path> {
        self.out.as_deref().or(self.access_file.as_deref())
    }
}

/// The `--json` output of `token create`.
#[derive(serde::Serialize)]
struct CreateOutput<'a> {
    id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<&'a str>,
}

/// Creates a token with these rights, and a new id and secret.
pub(super) fn create(rights: CreateToken, out: &OutputArgs, admin: &AdminArgs) -> Result<Exit, Failure> {
    let id = register(rights, out, admin)?;
    say(format!("revoke it with `tenure token revoke {id}`"));
    Ok(Exit::Done)
}

/// Creates a token with the rights of the token `old`.
pub(super) fn rotate(
    old: TokenView,
    expires: Option<Duration>,
    out: &OutputArgs,
    admin: &AdminArgs,
) -> Result<Exit, Failure> {
    let valid_for_ms = expires.map(|lifetime| lifetime.as_millis() as u64).or(old.valid_for_ms);
    if valid_for_ms.is_none() && old.expires_in_ms.is_some() {
        return Err(Failure::usage(format!(
            "the lifetime of token {} was not recorded; give --expires",
            old.id
        )));
    }
    let is_valid = is_valid(&old);
    let TokenView { id, principal, role, namespace, lease, leases, claims_per_second, .. } = old;
    let rights = CreateToken {
        principal,
        role,
        namespace,
        lease,
        leases,
        valid_for_ms,
        claims_per_second,
        ..CreateToken::default()
    };
    register(rights, out, admin)?;
    if is_valid {
        say(format!(
            "the old token stays valid; when all clients have the new one, run `tenure token revoke {id}`"
        ));
    } else {
        say(format!("the old token {id} is revoked or has expired"));
    }
    Ok(Exit::Done)
}

/// Registers and prints a new token, and returns its id.
fn register(rights: CreateToken, out: &OutputArgs, admin: &AdminArgs) -> Result<String, Failure> {
    let secret = Secret::draw();
    let id = secret.id().to_string();
    let mut endpoints = Vec::new();
    // Save the secret first, so that a write error does not leave a valid but unusable token.
    if let Some(path) = &out.access_file {
        let mut access = admin.cluster.access_file(rights.namespace.clone(), secret.reveal())?;
        if access.ca.is_some() && !is_given("--endpoints") {
            access.endpoints = endpoints::choose(access.endpoints, &admin.cluster)?;
        }
        save(path, &access.to_json())?;
        endpoints = access.endpoints;
    } else if let Some(path) = &out.out {
        save(path, &format!("{}\n", secret.reveal()))?;
    }
    let create = CreateToken { id: id.clone(), hash: secret.hash_hex(), ..rights };
    let made = call_tokens(admin, Some(TokenChange::Create(create)));
    if let (Err(failure), Some(path)) = (&made, out.path())
        && failure.exit != Exit::Unknown
    {
        // We just created this file, and its token was never registered.
        let _ = std::fs::remove_file(path);
    }
    warn_of_other_namespace(&made?.tokens, &id);
    print_token(&secret, &endpoints, out, admin)?;
    Ok(id)
}

/// For `--if-needed`: whether the file exists. It must then have a valid token with these rights.
pub(super) fn exists(rights: &CreateToken, out: &OutputArgs, admin: &AdminArgs) -> Result<bool, Failure> {
    let path = out
        .path()
        .ok_or_else(|| Failure::usage("--if-needed needs the token's file: give --access-file or --out"))?;
    if !path.exists() {
        return Ok(false);
    }
    let refused = |why: &str| {
        let message = format!(
            "{} exists, but {why}. Nothing was changed; remove the file to get a new token",
            path.display()
        );
        Failure::new(Exit::Refused, "bad_request", message)
    };
    let bytes = input::file::read(path).map_err(|error| refused(&format!("cannot be read ({error})")))?;
    let text = if out.access_file.is_some() {
        let file =
            AccessFile::parse(&bytes).map_err(|why| refused(&format!("is not an access file ({why})")))?;
        let cas = |file: &AccessFile| input::pem::certificates(file.ca.as_ref()?.as_bytes()).ok();
        let both = cas(&file).zip(cas(&admin.cluster.access_file(None, String::new())?));
        if both.is_some_and(|(found, own)| !found.iter().any(|ca| own.contains(ca))) {
            return Err(refused("has another CA"));
        }
        file.token
    } else {
        input::text::read(&bytes).unwrap_or_default().trim().to_owned()
    };
    let id = text.parse::<Secret>().map_err(|_| refused("has no token"))?.id().to_string();
    let found = call_tokens(admin, None)?.tokens.into_iter().find(|it| it.id == id && is_valid(it));
    let found = found.ok_or_else(|| refused("its token is unknown, revoked or expired"))?;
    // The cluster stores names in their composed form, and an app's only lease as a list.
    let composed = |text: &String| tenure_client::normalized(text);
    let names = |one: &Option<String>, list: &Option<Vec<String>>| {
        BTreeSet::from_iter(one.iter().chain(list.iter().flatten()).map(composed))
    };
    let options = [
        ("name", composed(&found.principal) == composed(&rights.principal)),
        ("--role", found.role == rights.role),
        ("--namespace", found.namespace.as_ref().map(composed) == rights.namespace.as_ref().map(composed)),
        ("--lease", names(&found.lease, &found.leases) == names(&rights.lease, &rights.leases)),
        ("--expires", found.expires_in_ms.is_some() == rights.valid_for_ms.is_some()),
        ("--claims-per-second", found.claims_per_second == rights.claims_per_second),
    ];
    if let Some((option, _)) = options.iter().find(|(_, agrees)| !agrees) {
        return Err(refused(&format!("its token {id} has another {option}")));
    }
    say(format!("{} has this token already", path.display()));
    Ok(true)
}

fn is_valid(token: &TokenView) -> bool {
    !token.revoked && token.expires_in_ms != Some(0)
}

/// Warns if replicas with the new token `id` may not exclude those with another token of that name.
fn warn_of_other_namespace(tokens: &[TokenView], id: &str) {
    let Some(new) = tokens.iter().find(|token| token.id == id) else { return };
    let differs =
        |it: &&TokenView| is_valid(it) && it.principal == new.principal && it.namespace != new.namespace;
    let Some(other) = tokens.iter().find(differs) else { return };
    let scope = |token: &TokenView| match &token.namespace {
        Some(namespace) => format!("the namespace {}", Quoted(namespace)),
        None => "no namespace".to_owned(),
    };
    say(format!(
        "warning: the new token has {}, but token {} of {} has {}. Clients in different namespaces do not \
         exclude each other. If they must, use `tenure token rotate {1}` instead",
        scope(new),
        other.id,
        Quoted(&new.principal),
        scope(other),
    ));
}

fn print_token(
    secret: &Secret,
    endpoints: &[String],
    out: &OutputArgs,
    admin: &AdminArgs,
) -> Result<(), Failure> {
    let text = secret.reveal();
    let id = secret.id().to_string();
    let (title, shown) = if out.path().is_some() { ("ID", &id) } else { ("TOKEN", &text) };
    let made = CreateOutput { id: id.clone(), token: out.path().is_none().then_some(text.as_str()) };
    print(admin.json.format(), &[title], &[vec![shown.clone()]], &made)?;
    match out.path() {
        Some(path) if out.access_file.is_some() => say(format!(
            "wrote {}, with the endpoints {}; use it with TENURE_ACCESS_FILE",
            path.display(),
            endpoints.join(",")
        )),
        Some(path) => say(format!(
            "wrote the token to {}; use it with --token-file or TENURE_TOKEN_FILE",
            path.display()
        )),
        None => say("this token will not be shown again; save it in a file with mode 0600, and use it with \
             --token-file FILE"),
    }
    Ok(())
}

fn save(path: &Path, text: &str) -> Result<(), Failure> {
    let written =
        OpenOptions::new().write(true).create_new(true).mode(0o600).open(path).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.sync_all()
        });
    written.map_err(|error| {
        Failure::usage(format!(
            "cannot write {}: {error}; choose a new file in an existing folder",
            path.display()
        ))
    })
}
