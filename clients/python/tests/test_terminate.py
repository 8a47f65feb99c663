"""SIGTERM releases leases, unless the program handles it itself."""

import asyncio
import signal
import subprocess
import sys

from server import HERE, FreshServerTest, session, until


class Stops(FreshServerTest):
    def start(self, mode: str) -> subprocess.Popen[str]:
        command = [sys.executable, str(HERE / "stopped.py"), self.server.address, mode]
        program = subprocess.Popen(
            command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
        )
        self.stack.callback(program.__exit__, None, None, None)
        self.stack.callback(program.kill)
        return program

    async def stop(self, mode: str) -> tuple[int, str, str]:
        """Exit code, stdout and stderr of a program that got one SIGTERM."""
        program = self.start(mode)
        assert program.stdout is not None
        self.assertEqual(await asyncio.to_thread(program.stdout.readline), "holding\n")
        program.send_signal(signal.SIGTERM)
        said, errors = await asyncio.to_thread(program.communicate, None, 30)
        return program.returncode, said, errors

    async def end(self) -> str | None:
        """How the last grant ended; None if it is still live."""
        async with session(self.server) as one:
            if "held" in await one.get("job"):
                return None
            return str((await one.history("job"))[0]["end"]["why"])

    async def test_work_is_cancelled_and_then_the_lease_released(self) -> None:
        self.assertEqual(await self.stop("plain"), (143, "cancelled\nclean\n", ""))
        self.assertEqual(await self.end(), "released")

    async def test_lease_is_released_if_the_opening_task_has_ended(self) -> None:
        code, _, errors = await self.stop("hook")
        self.assertEqual((code, errors), (143, ""))
        self.assertEqual(await self.end(), "released")

    async def test_programs_own_handler_stays(self) -> None:
        program = self.start("own")
        assert program.stdout is not None
        self.assertEqual(await asyncio.to_thread(program.stdout.readline), "holding\n")
        program.send_signal(signal.SIGTERM)
        self.assertEqual(await asyncio.to_thread(program.stdout.readline), "mine\n")
        self.assertIsNone(await self.end())

    async def test_second_signal_ends_the_process_at_once(self) -> None:
        program = self.start("stubborn")
        assert program.stdout is not None
        self.assertEqual(await asyncio.to_thread(program.stdout.readline), "holding\n")
        program.send_signal(signal.SIGTERM)
        self.assertEqual(await asyncio.to_thread(program.stdout.readline), "cancelled\n")
        program.send_signal(signal.SIGTERM)
        await until(lambda: program.poll() is not None)
        self.assertEqual(program.returncode, -signal.SIGTERM)

    async def test_forked_child_ends_by_the_signal(self) -> None:
        program = self.start("child")
        said, errors = await asyncio.to_thread(program.communicate, None, 60)
        self.assertEqual((said, errors), (f"{-signal.SIGTERM}\nclean\n", ""))
