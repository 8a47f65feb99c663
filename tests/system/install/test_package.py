"""The Debian package and its unit, in a root that debootstrap has made."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
from rig import ROOT, TENURE_BIN, until

from .hosts import BACKUP_SETTINGS, BACKUPS
from .machine import Machine
from .prepare import WITH_RELEASE, build_debian_root
from .support import Case, released, run

pytestmark = [*WITH_RELEASE, pytest.mark.prepare(call=build_debian_root)]

OPERATOR = ". /etc/tenure/operator.env; "

JOB_UNIT = f"""[Service]
Type=notify
ExecStart=sh -c '{OPERATOR}exec tenure run job -- setpriv --reuid=65534 sh -e /srv/job'
WatchdogSec=5s
LimitCORE=0
"""
JOB = """test "$LISTEN_PID $WATCHDOG_PID" = "$$ $$"
test -S /proc/self/fd/3
systemd-notify --ready --pid=$$ --status="$LISTEN_FDNAMES"
until test -e /srv/hang; do systemd-notify WATCHDOG=1; sleep 0.2; done
exec sleep infinity
"""


class Package(Case):
    def setUp(self) -> None:
        super().setUp()
        self.machine = Machine(self.folder)
        self.addCleanup(self.machine.kill)
        self.install(released("*.deb"))

    def install(self, package: Path) -> None:
        shutil.copy(package, self.machine.root / "srv/tenure.deb")
        self.machine("dpkg --install /srv/tenure.deb")

    def unit(self, name: str) -> str:
        return self.machine(f"systemctl show --value --property {name} tenure")

    def first_lease(self) -> str:
        """Runs the three commands. Returns a command that succeeds while their grant is held."""
        self.machine("tenure init --system")
        self.machine("systemctl enable --now tenure || ! journalctl --unit tenure || exit 1")
        grant = self.machine(
            "tenure claim db/primary --holder me --ttl 1h --endpoints https://localhost:7400"
            " --ca /etc/tenure/ca/client.crt --token-file /etc/tenure/operator/admin.token"
        )
        return f"{OPERATOR}tenure check db/primary {grant.split()[0]} --patience 60s"

    @pytest.mark.first_lease
    def test_lease_survives_reboot_upgrade_and_removal(self) -> None:
        sh = self.machine
        self.assertEqual((self.unit("ActiveState"), sh("dpkg --verify tenure")), ("inactive", ""))
        sh("cd /usr/share; ls man/man1/tenure-doctor.1.gz bash-completion/*/tenure zsh/*/_tenure")
        self.assertNotIn(".symtab", run("readelf", "--sections", sh.root / "usr/bin/tenure"))
        is_held = self.first_lease()
        sh.reboot()
        sh(is_held)

        before = self.unit("InvocationID")
        self.install(
            Path(run("env", f"OUT={self.folder}", ROOT / "deploy/debian/build", TENURE_BIN, "2"))
        )
        self.assertNotEqual(self.unit("InvocationID"), before)
        sh(is_held)

        sh("dpkg --remove tenure; test ! -e /usr/bin/tenure")
        self.assertEqual(self.unit("ActiveState"), "inactive")
        self.install(released("*.deb"))
        sh(f"systemctl start tenure; {is_held}")

        sh("dpkg --purge tenure")
        self.assertEqual(sh("find /etc /usr /var -name '*tenure*'"), "")

    def test_crontab_runs_as_its_user(self) -> None:
        sh = self.machine
        self.first_lease()
        sh(f"{OPERATOR}tenure token create cron --role app -n prod --access-file /srv/cron.json")
        sh("useradd --create-home deploy; echo 'CRON_TZ=UTC\n@yearly pwd; id -un' >/srv/jobs")
        sh("tenure crontab /srv/jobs --add-names cron")
        sh("install -m 600 -o deploy /srv/jobs /etc/tenure-crontab/deploy")
        sh("install -m 600 -o deploy /srv/cron.json /etc/tenure-crontab/deploy.json")
        sh("systemctl enable --now tenure-crontab@deploy")
        sh.until(f"{OPERATOR}tenure jobs cron/pwd -n prod --run")
        log = "journalctl --unit tenure-crontab@deploy --output cat"
        sh.until(f"{log} | grep 'cron/pwd: deploy'")
        self.assertIn("cron/pwd: /home/deploy", sh(log))
        sh("dpkg --remove tenure; ! systemctl is-active tenure-crontab@deploy")

    def test_service_is_confined(self) -> None:
        sh = self.machine
        is_held = self.first_lease()
        print(
            sh("systemd-analyze security --offline=yes --threshold=25 tenure.service").splitlines()[
                -1
            ]
        )
        self.assertEqual(sh("systemd-analyze verify --man=no tenure.service 2>&1"), "")
        process = f"/proc/{self.unit('MainPID')}"
        self.assertRegex(sh(f"cat {process}/status"), r"(?s)CapBnd:\t0+\n.*Seccomp:\t2")
        self.assertEqual(sh(f"stat -c %U {process}"), "tenure")
        self.assertIn("Read-only", sh(f"cd {process}; touch root/etc/x 2>&1", code=1))
        findings = json.loads(sh.attempt(f"{OPERATOR}tenure doctor --json").stdout)["findings"]
        self.assertEqual([it for it in findings if it["severity"] == "unknown"], [])

        # A CA change replaces files that the service must still be able to read.
        sh("tenure ca add /etc/tenure; tenure ca switch /etc/tenure")
        sh(f"systemctl restart tenure; {is_held}")
        find = "runuser -u tenure -- find /etc/tenure"
        self.assertEqual(sh(f"{find} -writable"), "")
        self.assertCountEqual(
            sh(f"{find} -type f -readable ! -name '*.crt' -printf '%P '").split(),
            ["tenure.toml", "node/server.key", "node/peer.key"],
        )

    def test_logs_go_to_the_journal_and_are_rotated(self) -> None:
        sh = self.machine
        self.first_lease()
        sh.until("grep db/primary /var/log/tenure/audit.jsonl")
        sh("logrotate --force /etc/logrotate.d/tenure")
        sh.until("journalctl --unit tenure | grep 'configuration reloaded'")
        sh.until(f"{OPERATOR}tenure claim later-$$; grep later /var/log/tenure/audit.jsonl")
        sh("grep db/primary /var/log/tenure/audit.jsonl.1")

    def test_watchdog_restarts_a_hung_replica(self) -> None:
        sh = self.machine
        sh("cd /etc/systemd/system; mkdir tenure.service.d")
        settings = "[Service]\nWatchdogSec=5s\nTimeoutAbortSec=1s\nLimitCORE=0\n"
        (sh.root / "etc/systemd/system/tenure.service.d/short.conf").write_text(settings)
        is_held = self.first_lease()
        longer = int(self.unit("ActiveEnterTimestampMonotonic")) + 6_000_000
        until(
            "it outlives the timeout", lambda: int(self.unit("WatchdogTimestampMonotonic")) > longer
        )
        self.assertEqual(self.unit("NRestarts"), "0")
        # Freezes only the replica's thread. The threads for clients continue.
        sh(
            f"thread=$(grep -lx replica /proc/{self.unit('MainPID')}/task/*/comm | cut -d/ -f5); "
            "cd /sys/fs/cgroup/system.slice/tenure.service; mkdir hung; cd hung; "
            "echo threaded >cgroup.type; echo $thread >cgroup.threads; echo 1 >cgroup.freeze"
        )
        sh.until("journalctl --unit tenure | grep 'Watchdog timeout'")
        until("it restarts", lambda: self.unit("NRestarts") != "0")
        sh.until("systemctl is-active tenure")
        sh(is_held)

    def test_member_starts_once_its_address_is_assigned(self) -> None:
        sh = self.machine
        sh("tenure init --system --listen 192.0.2.1:7400; systemctl start --no-block tenure")
        until("it restarts", lambda: self.unit("NRestarts") != "0")
        # The machine has a network namespace of its own, but no `ip`.
        network = f"--net={sh.root.parent}/ns/net"
        run("nsenter", network, "ip", "address", "add", "192.0.2.1/32", "dev", "lo")
        sh.until("systemctl is-active tenure")

    def test_member_starts_with_a_dead_backup_mount(self) -> None:
        sh = self.machine
        is_held = self.first_lease()
        settings = f'{BACKUP_SETTINGS}\nevery = "10s"'
        sh(f"systemctl stop tenure; echo '{settings}' >>/etc/tenure/tenure.toml")
        options = "fd=0,rootmode=40000,user_id=0,group_id=0,allow_other"
        mount = ["mount", "--mkdir", "--internal-only", "-t", "fuse", "-o", options, "x", BACKUPS]
        # No server answers this mount. Calls hang while the device is open, and fail afterwards.
        with open("/dev/fuse", "r+b", buffering=0) as device:
            subprocess.run([*sh.prefix, *mount], stdin=device, check=True)
            sh(f"systemctl start tenure; {is_held}")
        self.assertIn("not connected", sh(f"stat {BACKUPS} 2>&1", code=1))
        sh(f"systemctl restart tenure; {is_held}")
        sh.until(f"{OPERATOR}tenure status --json | grep backup_failed")

        sh(f"umount {BACKUPS}; mount -t tmpfs -o uid=tenure none {BACKUPS}")
        sh.until(f"ls {BACKUPS}/*.backup")

    def test_upgrade_keeps_a_linked_backup_folder_writable(self) -> None:
        sh = self.machine
        self.first_lease()
        sh(f"install -d -o tenure /srv/backups; ln -s /srv/backups {BACKUPS}")
        sh(f"echo '{BACKUP_SETTINGS}' >>/etc/tenure/tenure.toml")
        self.install(released("*.deb"))
        sh.until("ls /srv/backups/*.backup")
        sh("dpkg --purge tenure; ls /srv/backups/*.backup")
        self.assertEqual(sh("find /etc -path '*tenure*' ! -type d"), "")

    def test_run_keeps_the_features_of_a_service(self) -> None:
        sh = self.machine
        self.first_lease()
        (sh.root / "srv/job").write_text(JOB)
        (sh.root / "etc/systemd/system/job.service").write_text(JOB_UNIT)
        (sh.root / "etc/systemd/system/job.socket").write_text("[Socket]\nListenStream=/run/job\n")

        def job(name: str) -> str:
            return sh(f"systemctl show --value --property {name} job")

        sh(f"{OPERATOR}tenure claim job --holder other --ttl 1h")
        sh("systemctl start job.socket; systemctl start --no-block job")
        until("it waits", lambda: job("MainPID") != "0")
        main, longer = job("MainPID"), int(job("ExecMainStartTimestampMonotonic")) + 6_000_000
        until("it outlives the timeout", lambda: int(job("WatchdogTimestampMonotonic")) > longer)
        self.assertEqual(job("ActiveState"), "activating")
        sh(f"{OPERATOR}tenure revoke job --now")
        until("it is ready", lambda: job("ActiveState") != "activating")
        self.assertEqual(
            [job(name) for name in ("ActiveState", "MainPID", "StatusText")],
            ["active", main, "job.socket"],
        )
        sh("touch /srv/hang")
        until("it ends", lambda: job("ActiveState") == "failed")
        self.assertEqual(job("Result"), "watchdog")

    def test_removed_member_is_not_restarted(self) -> None:
        sh = self.machine
        sh("tenure init /srv/1 --listen 127.0.0.1:7500 --voters 1=127.0.0.1:7501")
        sh("tenure serve --config /srv/1/tenure.toml >/srv/log 2>&1 &")
        sh(
            "tenure init /srv/2 --from /srv/1 --node 2 --join; tenure init --system --install /srv/2"
        )
        members = ". /srv/1/operator.env; tenure members"
        # A command gives up at once if its connection is refused.
        sh.until("grep -q 'listening on' /srv/log")
        token = sh(f"{members} invite 2 --patience 60s")
        sh(
            "runuser -u tenure -- tenure join --config /etc/tenure/tenure.toml"
            f" --address 127.0.0.1:7401 --token {token}; systemctl start tenure"
        )
        sh.until(f"{members} list --endpoints https://localhost:7400")
        sh(f"{members} remove 2")
        until("it ends", lambda: self.unit("ActiveState") == "failed")
        self.assertEqual((self.unit("ExecMainStatus"), self.unit("NRestarts")), ("1", "0"))

    def test_init_overwrites_nothing(self) -> None:
        sh = self.machine
        files = "find /etc/tenure /var/lib/tenure -type f | sort | xargs md5sum"
        before = sh(files)
        sh("runuser -u tenure -- tenure init --system", code=2)
        sh("tenure init --system --install /srv/missing", code=2)
        for leftover in ("/etc/tenure/operator.env", "/var/lib/tenure/identity.toml"):
            sh(f"touch {leftover}; tenure init --system", code=1)
            self.assertEqual(sh(f"rm {leftover}; {files}"), before)

        sh("tenure init /srv/1 --voters 1=127.0.0.1:7401,2=127.0.0.2:7401,3=127.0.0.3:7401")
        sh("tenure init --system --install /srv/1; test ! -e /srv/1/data/identity.toml")
        installed = sh(files)
        sh("tenure init --system", code=1)
        self.assertEqual(sh(files), installed)
        # The start must not wait for the other voters.
        sh("systemctl start tenure")

    def test_archive_has_a_working_unit(self) -> None:
        sh = self.machine
        shutil.copy(released("*-linux.tar.gz"), sh.root / "srv/archive")
        sh("dpkg --purge tenure; userdel tenure")
        sh("tar -xf /srv/archive --strip-components 1 --no-overwrite-dir -C /usr/local")
        sh("tenure init --system", code=2)
        sh("useradd --system --user-group tenure")
        sh(self.first_lease())

    def test_restored_member_is_installed(self) -> None:
        sh = self.machine
        self.first_lease()
        sh(f"{OPERATOR}tenure backup /srv/backup; systemctl stop tenure")
        sh("tenure restore /srv/backup --from /etc/tenure --folder /srv/new --keep-tokens")
        sh("mv /etc/tenure /etc/tenure.old; mkdir /srv/old; mv /var/lib/tenure/* /srv/old")
        sh("tenure init --system --install /srv/new", code=2)
        sh("mv /srv/new/data/* /var/lib/tenure; chown -R tenure: /var/lib/tenure")
        sh("tenure init --system --install /srv/new; systemctl start tenure")
        sh("cp -an /etc/tenure.old/operator* /etc/tenure")
        self.assertIn("cooldown", sh(f"{OPERATOR}tenure get db/primary --patience 60s"))
