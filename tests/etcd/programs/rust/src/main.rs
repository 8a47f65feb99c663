//! Uses the services `v3lock` and `v3election` through the crate `etcd-client`, as an application
//! would. ../../programs.py describes the arguments, the variables and the lines of input and output.

use std::time::Duration;
use std::{env, fs, process};

use etcd_client::{
    Certificate, Client, ConnectOptions, LockOptions, ProclaimOptions, ResignOptions, TlsOptions,
};
use tokio::io::{AsyncBufReadExt, BufReader, Lines, Stdin, stdin};
use tokio::time::sleep;

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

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

/// Grants a lease, and keeps it alive. The program exits when the lease ends.
async fn new_session(client: &mut Client) -> Result<i64> {
    let ttl: u32 = env::var("LEASE_TTL")?.parse()?;
    let lease = client.lease_grant(ttl.into(), None).await?.id();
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
        let lock = client.lock(name, Some(LockOptions::new().with_lease(lease))).await?;
        let own = client.get(lock.key(), None).await?;
        println!("holds {}", own.kvs().first().ok_or("the lock's key is missing")?.create_revision());
        input.next_line().await?;
        client.unlock(lock.key()).await?;
        println!("released");
    }
    Ok(())
}

async fn elect(mut client: Client, name: &str, value: &str) -> Result {
    let (lease, mut input) = (new_session(&mut client).await?, input());
    while input.next_line().await?.is_some() {
        let key = client.campaign(name, "candidate", lease).await?.take_leader().ok_or("no leader key")?;
        client.proclaim(value, Some(ProclaimOptions::new().with_leader(key.clone()))).await?;
        let leader = client.leader(name).await?.take_kv().ok_or("no leader")?;
        if leader.value() != value.as_bytes() {
            return Err(format!("elected, but the leader is {leader:?}").into());
        }
        println!("holds {}", key.rev());
        input.next_line().await?;
        client.resign(Some(ResignOptions::new().with_leader(key))).await?;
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
