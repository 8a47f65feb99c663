//! Process, disk and clock faults.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use super::ActiveFault;
use crate::rig::RunError;
use crate::rig::schedule::Kind;
use crate::rig::world::World;

/// How long a process with failing syncs may take to exit. While any lease is held, a tick causes a
/// sync at least every 250 ms.
const FAIL_STOP: Duration = Duration::from_secs(3);

impl World {
    /// Injects the fault, or returns false if it is a network fault.
    pub(super) fn inject_process(&mut self, active: &mut ActiveFault) -> Result<bool, RunError> {
        let (kind, random) = (active.planned.kind, active.planned.random);
        for number in active.hit.clone() {
            match kind {
                Kind::Kill => self.member(number)?.kill()?,
                Kind::Stop => self.member(number)?.signal(Signal::SIGSTOP)?,
                Kind::SlowDisk => {
                    let ms = [50, 300, 1_500, 4_000][random as usize % 4];
                    self.member(number)?.set_disk(&format!("slow {ms}"))?;
                }
                Kind::FullDisk => {
                    let member = self.member(number)?;
                    member.disk.fill()?;
                    member.set_disk("full")?;
                }
                Kind::FailedSync => self.member(number)?.set_disk("fail")?,
                // `Clock` stays within rho. `WildClock` is off by 50%.
                Kind::Clock => self.restart(number, 992 + random % 17)?,
                Kind::WildClock => self.restart(number, [500, 1_500][random as usize % 2])?,
                // Cut all disks before killing any process, so that no member can react in between.
                Kind::PowerCut => {
                    let tool = self.setup.tools.power_cut.clone();
                    self.member(number)?.disk.cut(&tool)?;
                }
                Kind::Pause => {
                    self.foreign.signal(Signal::SIGSTOP)?;
                    self.clients_of(number)?.signal(Signal::SIGSTOP)?;
                }
                Kind::Crash => self.crash(number)?,
                Kind::Partition | Kind::OneWay | Kind::Bridge | Kind::Flap | Kind::Loss => return Ok(false),
            }
        }
        if kind == Kind::PowerCut {
            for number in active.hit.clone() {
                let member = self.member(number)?;
                member.kill()?;
                member.disk.back()?;
            }
        }
        Ok(true)
    }

    /// Heals the fault, or returns false if it is a network fault.
    pub(super) fn heal_process(&mut self, active: &ActiveFault) -> Result<bool, RunError> {
        for number in active.hit.clone() {
            match active.planned.kind {
                Kind::Kill | Kind::PowerCut => self.member(number)?.start()?,
                Kind::Stop => self.member(number)?.signal(Signal::SIGCONT)?,
                Kind::SlowDisk => self.member(number)?.set_disk("")?,
                Kind::FullDisk => {
                    let member = self.member(number)?;
                    member.disk.free()?;
                    member.set_disk("")?;
                }
                Kind::FailedSync => self.fail_stopped(number)?,
                Kind::Clock | Kind::Crash => {}
                Kind::WildClock => self.restart(number, 1_000)?,
                Kind::Pause => {
                    self.foreign.signal(Signal::SIGCONT)?;
                    // The process may have crashed meanwhile.
                    self.clients_of(number).map_or(Ok(()), |clients| clients.signal(Signal::SIGCONT))?;
                }
                Kind::Partition | Kind::OneWay | Kind::Bridge | Kind::Flap | Kind::Loss => return Ok(false),
            }
        }
        Ok(true)
    }

    fn restart(&mut self, number: u64, rate: u64) -> Result<(), RunError> {
        let member = self.member(number)?;
        member.kill()?;
        member.set_rate(rate);
        Ok(member.start()?)
    }

    /// Checks that a member with failing syncs has exited, and restarts it on a working disk.
    fn fail_stopped(&mut self, number: u64) -> Result<(), RunError> {
        let until = Instant::now() + FAIL_STOP;
        while self.member(number)?.is_running() {
            if Instant::now() > until {
                // During another fault it may have had nothing to sync.
                if !self.network.is_whole() || self.busy.len() > 1 {
                    self.member(number)?.kill()?;
                    break;
                }
                return Err(RunError::Broken(format!(
                    "member {number} kept running although its syncs had failed for seconds: it may \
                     have acknowledged lost writes"
                )));
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        let member = self.member(number)?;
        member.set_disk("")?;
        Ok(member.start()?)
    }
}
