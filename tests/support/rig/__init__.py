"""The rig of all Python tests: real servers on loopback, each of which ends with an `ExitStack`.

Importing it removes the shell's settings from this process: see `environment`.
"""

from .cluster import Cluster, Tenure
from .delay import delayed
from .environment import PROXIES, ROOT, TENURE_BIN, attempt_tenure, run, run_tenure
from .member import Member, request
from .postgres import Database, Postgres
from .process import Process, cpu_of, new_folder, reserve_address, start_server
from .relay import Relay
from .starts import Starting, time_limit
from .waiting import WAIT_SECONDS_MAX, eventually, until

__all__ = [
    "PROXIES",
    "ROOT",
    "TENURE_BIN",
    "WAIT_SECONDS_MAX",
    "Cluster",
    "Database",
    "Member",
    "Postgres",
    "Process",
    "Relay",
    "Starting",
    "Tenure",
    "attempt_tenure",
    "cpu_of",
    "delayed",
    "eventually",
    "new_folder",
    "request",
    "reserve_address",
    "run",
    "run_tenure",
    "start_server",
    "time_limit",
    "until",
]
