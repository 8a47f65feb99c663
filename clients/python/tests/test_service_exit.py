"""A service in a program that no framework stops."""

import time

from server import run_program
from services import ServiceTest

#: The job outlasts the main thread's own work, and then needs a lock.
START = """
import asyncio, os, signal, sys, threading, time, tenure
service = tenure.Service(sys.argv[1])
began = threading.Event()

def terminate():
    os.kill(os.getpid(), signal.SIGTERM)

@service.leader("leader", every=0.01, ttl=300)
def lead(guard):
    pass

@service.job("job", cron="17 4 9 7 *", zone="UTC", ttl=300)
def job(guard):
    began.set()
    while service._replica().tasks[0].is_running:
        time.sleep(0.01)
    with service.lock("inner", timeout=5):
        print("job")

def await_work():
    began.wait()
    while not service.health().leading:
        time.sleep(0.01)
"""
LOCKS = """
import os, signal, sys, threading, time, tenure
service = tenure.Service(sys.argv[1])

def work():
    with service.lock("lock", timeout=5, ttl=300):
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(0.5)
        print("lock")
"""


class Exit(ServiceTest):
    def check(self, code, end, output="job\n"):
        self.server.wait_until_serving()
        job = {"name": self.lease("job"), "cron": "17 4 9 7 *", "zone": "UTC"}
        self.server.http("POST", "/v1/jobs/register", job | {"now_ms": int(time.time() * 1_000)})
        self.request_run("job")
        self.assertEqual(self.run_program(START + end), (code, output))
        self.assertEqual(self.attempts("job"), ["succeeded"])
        self.assertEqual(self.ends("leader"), ["released"])

    def run_program(self, program):
        return run_program("-c", program, self.name[:64], TENURE_ENDPOINTS=self.server.address)

    def test_end_of_the_main_thread_stops_the_service(self):
        self.check(0, "service.start(); await_work()")

    def test_sigterm_waits_for_the_service(self):
        self.check(143, "service.start(); await_work(); terminate(); time.sleep(300)")

    def test_run_returns_after_sigterm(self):
        end = "threading.Thread(target=lambda: await_work() or terminate()).start()\n"
        self.check(0, end + "service.run(); time.sleep(0.3); print('end')", "job\nend\n")

    def test_sigterm_waits_for_the_service_under_asyncio(self):
        end = """
async def main():
    async with service:
        await asyncio.to_thread(await_work)
        terminate()
        await asyncio.Future()
asyncio.run(main())
"""
        self.check(143, end)

    def test_handler_of_the_program_stays(self):
        end = "signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))\n"
        self.check(7, end + "service.start(); await_work(); terminate(); time.sleep(300)")

    def test_forked_child_runs_nothing_and_stops_nothing(self):
        end = """
import warnings; warnings.simplefilter("ignore")
service.start(); await_work()
if not os.fork():
    with service.lock("child", timeout=5):
        print(service.health().reason)
    sys.exit()
os.wait()
print(service.health().reason)
"""
        self.check(0, end, "not started\nleading\njob\n")

    def test_sigterm_ends_a_loop_of_locks_between_two_blocks(self):
        end = "try:\n    while True: work()\nfinally:\n    time.sleep(0.5); print('end')"
        self.assertEqual(self.run_program(LOCKS + end), (143, "lock\nend\n"))
        self.assertEqual(self.ends("lock"), ["released"])

    def test_sigterm_waits_for_the_lock_of_another_thread(self):
        end = "service.start(); threading.Thread(target=work, daemon=True).start(); time.sleep(300)"
        self.assertEqual(self.run_program(LOCKS + end), (143, "lock\n"))
        self.assertEqual(self.ends("lock"), ["released"])

    def test_no_thread_outlives_sigterm(self):
        end = """
threading.Thread(target=time.sleep, args=[300]).start()
threading.Timer(0.5, work).start()
service.run()
"""
        self.assertEqual(self.run_program(LOCKS + end), (143, "lock\n"))

    def test_gevent_refuses_async_work_and_leads_in_no_child(self):
        end = """
import logging, warnings; warnings.simplefilter("ignore"); logging.disable(logging.WARNING)
parent = os.getpid()
service.leader("leader", every=0.01)(lambda _: os.getpid() == parent or os._exit(1))
service.job("job", cron="17 4 9 7 *", zone="UTC")(lambda _: None)
service.start()
while not service.health().leading:
    time.sleep(0.01)
if not os.fork():
    time.sleep(2)
    os._exit(0)
service.stop()
print(os.wait()[1])
async def lead(guard): pass
service.leader("async")(lead)
try:
    service.start()
except RuntimeError as error:
    print("gevent" in str(error))
"""
        patch = "from gevent import monkey; monkey.patch_all()"
        self.assertEqual(self.run_program(patch + LOCKS + end), (0, "0\nTrue\n"))

    def test_second_sigterm_interrupts_a_lock(self):
        end = """
with service.lock("lock", timeout=5, ttl=300):
    for _ in range(2):
        os.kill(os.getpid(), signal.SIGTERM)
        time.sleep(0.2)
        print("lock")
"""
        self.assertEqual(self.run_program(LOCKS + end), (143, "lock\n"))
        self.assertEqual(self.ends("lock"), ["released"])
