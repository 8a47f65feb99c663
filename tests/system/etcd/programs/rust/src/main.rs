//! Uses the services `v3lock` and `v3election` through the crate `etcd-client`, as an application
//! would. ../../programs.py describes the arguments, the variables and the lines of input and output.

use std::error::Error;
use std::time::Duration;
use std::{env, fs, io, iter, process};

use etcd_client::{
    Certificate, Client, ConnectOptions, LockOptions, ProclaimOptions, ResignOptions, TlsOptions,
};
use tokio::io::{AsyncBufReadExt, BufReader, Lines, Stdin, stdin};
use tokio::time::sleep;

type Result<T = ()> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

const RECONNECT_DELAY: Duration = Duration::from_millis(200);

async fn connect() -> Result<Client> {
    let mut options = ConnectOptions::new();
    if let Ok(ca) = env::var("ETCDCTL_CACERT") {
        options = options.with_tls(TlsOptions::new().ca_certificate(Certificate::from_pem(fs::read(ca)?)));
    }
    if let Ok(password) = env::var("ETCDCTL_PASSWORD") {
        options = options.with_user(env::var("ETCDCTL_USER")?, password);
    }
    let endpoints = env::var("ETCDCTL_ENDPOINTS")?;
    Ok(Client::connect(endpoints.split(',').collect::<Vec<_>>(), Some(options)).await?)
}

/// Repeats a call while its connection is refused, which means that nothing was sent. The crate keeps
/// choosing an endpoint that is down. An exit after a Lock would block the queue for a whole TTL.
async fn reach<T>(mut call: impl AsyncFnMut() -> std::result::Result<T, etcd_client::Error>) -> Result<T> {
    loop {
        match call().await {
            Err(etcd_client::Error::GRpcStatus(status)) if is_refused(&status) => {
                sleep(RECONNECT_DELAY).await
            }
            result => return Ok(result?),
        }
    }
}

fn is_refused(error: &(dyn Error + 'static)) -> bool {
    iter::successors(Some(error), |&error| error.source())
        .filter_map(|error| error.downcast_ref::<io::Error>())
        .any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

/// Grants a lease, and keeps it alive. The program exits when the lease ends.
async fn new_session(client: &mut Client) -> Result<i64> {
    let ttl: u32 = env::var("LEASE_TTL")?.parse()?;
    let lease = reach(async || client.lease_grant(ttl.into(), None).await).await?.id();
    let mut client = client.clone();
    tokio::spawn(async move {
        // The crate leaves it to the application to open a broken stream again.
        while let Err(error) = keep_alive(&mut client, lease, Duration::from_secs(ttl.into()) / 3).await {
            eprintln!("keep-alive: {error}");
            if client.lease_time_to_live(lease, None).await.is_ok_and(|response| response.ttl() < 0) {
                break;
            }
            sleep(RECONNECT_DELAY).await;
        }
        eprintln!("the lease has ended");
        process::exit(1);
    });
    Ok(lease)
}

/// Returns when the lease has ended, and fails when the stream breaks.
async fn keep_alive(client: &mut Client, lease: i64, interval: Duration) -> Result {
    let (mut keeper, mut responses) = client.lease_keep_alive(lease).await?;
    loop {
        sleep(interval).await;
        keeper.keep_alive().await?;
        if responses.message().await?.ok_or("the stream has ended")?.ttl() <= 0 {
            return Ok(());
        }
    }
}

fn input() -> Lines<BufReader<Stdin>> {
    BufReader::new(stdin()).lines()
}

async fn lock(mut client: Client, name: &str) -> Result {
    let (lease, mut input) = (new_session(&mut client).await?, input());
    while input.next_line().await?.is_some() {
        let lock =
            reach(async || client.lock(name, Some(LockOptions::new().with_lease(lease))).await).await?;
        let own = reach(async || client.get(lock.key(), None).await).await?;
        println!("holds {}", own.kvs().first().ok_or("the lock's key is missing")?.create_revision());
        input.next_line().await?;
        reach(async || client.unlock(lock.key()).await).await?;
        println!("released");
    }
    Ok(())
}

async fn elect(mut client: Client, name: &str, value: &str) -> Result {
    let (lease, mut input) = (new_session(&mut client).await?, input());
    while input.next_line().await?.is_some() {
        let mut elected = reach(async || client.campaign(name, "candidate", lease).await).await?;
        let key = elected.take_leader().ok_or("no leader key")?;
        let options = ProclaimOptions::new().with_leader(key.clone());
        reach(async || client.proclaim(value, Some(options.clone())).await).await?;
        let leader = reach(async || client.leader(name).await).await?.take_kv().ok_or("no leader")?;
        if leader.value() != value.as_bytes() {
            return Err(format!("elected, but the leader is {leader:?}").into());
        }
        println!("holds {}", key.rev());
        input.next_line().await?;
        let options = ResignOptions::new().with_leader(key);
        reach(async || client.resign(Some(options.clone())).await).await?;
        println!("released");
    }
    Ok(())
}

async fn observe(mut client: Client, name: &str) -> Result {
    let mut responses = client.observe(name).await?;
    while let Some(response) = responses.message().await? {
        println!("{}", response.kv().ok_or("no leader")?.value_str()?);
    }
    Err("the observation has ended".into())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [recipe, name, value] = &arguments[..] else { return Err("usage: RECIPE NAME VALUE".into()) };
    let client = connect().await?;
    match recipe.as_str() {
        "lock" => lock(client, name).await,
        "elect" => elect(client, name, value).await,
        "observe" => observe(client, name).await,
        _ => Err(format!("unknown recipe {recipe:?}").into()),
    }
}
