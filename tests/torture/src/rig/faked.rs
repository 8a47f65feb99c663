//! Verifies that libfaketime affects a member, because clock faults would otherwise test nothing.
//! With a clock at four times its rate, a lease must expire in about a quarter of its ttl.

use std::fs;
use std::process::{Child, Stdio};
use std::time::Duration;

use super::RunError;
use super::command::run;
use super::member::{faked, in_namespace};
use super::net::CLIENTS;
use super::world::World;
use crate::clock;

const TTL_MS: u64 = 6_000;

/// Runs the check with a separate member, on loopback in the clients' namespace.
pub(crate) fn prove(world: &World) -> Result<(), RunError> {
    let Some(library) = &world.setup.tools.faketime else { return Ok(()) };
    let namespace = world.network.namespace(CLIENTS);
    let data = world.setup.folder.join("faked");
    fs::create_dir_all(&data)?;
    let mut command = in_namespace(&namespace);
    command
        .arg("env")
        .arg(format!("LD_PRELOAD={}", library.display()))
        .arg(format!("FAKETIME={}", faked(4_000)));
    command
        .arg(&world.setup.tenure)
        .args(["serve", "--dev", "--listen", "127.0.0.1:7400", "--data"])
        .arg(data.join("data"));
    let _member = KillOnDrop(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn()?);
    let lasted = lasted(world, &namespace)?;
    println!("a lease of {TTL_MS} ms lasted {} ms at four times the rate", lasted / 1_000_000);
    // Expect a quarter of the ttl, with a wide margin for starting two processes.
    if lasted > 1_000_000 * TTL_MS * 3 / 4 {
        return Err(RunError::Rig("libfaketime does not change a member's clock here".to_owned()));
    }
    Ok(())
}

/// Measures in true time how long a lease lasts without extends.
fn lasted(world: &World, namespace: &str) -> Result<u64, RunError> {
    let ttl = format!("{TTL_MS}ms");
    let tenure = world.setup.tenure.to_string_lossy().into_owned();
    let within = ["nsenter".to_owned(), format!("--net=/run/netns/{namespace}"), tenure];
    let claim = ["claim", "faked", "--holder", "rig", "--ttl", &ttl];
    let mut tries = 0;
    loop {
        let from = clock::now();
        let words: Vec<&str> = within.iter().map(String::as_str).chain(claim).collect();
        match run(&words) {
            Ok(_) => {
                let words: Vec<&str> = within.iter().map(String::as_str).chain(["wait", "faked"]).collect();
                run(&words)?;
                return Ok(clock::now() - from);
            }
            Err(failed) if tries > 50 => return Err(failed.into()),
            Err(_) => tries += 1,
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}

struct KillOnDrop(Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
