"""Ten occurrences of a job that is due at midnight, and what goes wrong in each night.

The same steps apply with `--at-most-once`. There, a night's later steps find no job to end.
"""

import time
from collections.abc import Callable
from datetime import UTC, date, datetime, timedelta

from .machines import ZONE
from .schedule import CRASH, FAILURE, SUCCESS, Schedule

DAY = timedelta(days=1)
#: Longer than `tenure run` waits for the cluster without a job's flags.
OUTAGE_SECONDS = 7

Night = Callable[[Schedule, date], None]


def at(day: date, hour: int = 0, minute: int = 0, fold: int = 0) -> datetime:
    """The instant of a local time. With `fold=1`, that of its repetition after a change of clocks."""
    local = datetime(day.year, day.month, day.day, hour, minute, tzinfo=ZONE, fold=fold)
    return local.astimezone(UTC)


def clocks_a_minute_apart(schedule: Schedule, day: date) -> None:
    """The job is over before the other machines' date changes."""
    for machine in schedule.machines.all:
        schedule.call(machine, at(day), str(day))
        schedule.end_all_jobs(SUCCESS)


def late_retry(schedule: Schedule, day: date) -> None:
    """Every machine fails. The crontab's command succeeds late in the evening: in UTC, a day later."""
    schedule.fire(at(day), str(day))
    schedule.end_all_jobs(FAILURE)
    schedule.call(schedule.machines.all[1], at(day, 22), str(day))
    schedule.end_all_jobs(SUCCESS)


def manual_repeat(schedule: Schedule, day: date) -> None:
    """Every machine fails. An operator repeats the run after the next midnight, and then again."""
    first = len(schedule.callers)
    schedule.fire(at(day), str(day))
    schedule.end_all_jobs(FAILURE)
    advice = schedule.callers[first].log.read_text()
    assert schedule.journal.at_most_once or f"--once-for {day}" in advice, advice
    for _ in range(2):
        schedule.call(schedule.machines.all[0], at(day + DAY), str(day), "--once-for", str(day))
        schedule.end_all_jobs(SUCCESS)


def outage_between_runs(schedule: Schedule, day: date) -> None:
    """All members are killed after the success. The cluster still knows of it in the evening."""
    schedule.fire(at(day), str(day))
    schedule.end_all_jobs(SUCCESS)
    schedule.cluster.kill()
    schedule.machines.advance(schedule.machines.all[1], at(day, 12))
    schedule.cluster.start()
    schedule.fire(at(day, 23), str(day))
    schedule.end_all_jobs(SUCCESS)


def summer_time_begins(schedule: Schedule, day: date) -> None:
    """Midnight does not exist, so cron fires at 01:00. The next midnight is only 23 hours later."""
    assert at(day + DAY) - at(day, 1) == timedelta(hours=23) and at(day) == at(day, 1)
    schedule.fire(at(day, 1), str(day))
    schedule.end_all_jobs(SUCCESS)


def crash_in_the_job(schedule: Schedule, day: date) -> None:
    """The first machine crashes, a signal kills the second one's job, and the third succeeds."""
    schedule.fire(at(day), str(day))
    schedule.crash_machine()
    schedule.end_job(CRASH)
    schedule.end_all_jobs(SUCCESS)


def outage_at_the_cron_time(schedule: Schedule, day: date) -> None:
    """The cluster is down when the callers start."""
    schedule.cluster.kill()
    for machine in schedule.machines.all:
        schedule.launch(machine, at(day), str(day))
    time.sleep(OUTAGE_SECONDS)
    schedule.cluster.start()
    schedule.settle()
    schedule.end_all_jobs(SUCCESS)


def job_longer_than_a_day(schedule: Schedule, day: date) -> None:
    """Two occurrences: the job still runs, and still has its waiters, when the next one is due."""
    for due in (day, day + DAY):
        schedule.fire(at(due), str(due))
    schedule.end_all_jobs(SUCCESS)


def summer_time_ends(schedule: Schedule, day: date) -> None:
    """Midnight comes twice, and a simple scheduler fires both times. The day has a 25th hour."""
    assert at(day, 23, 30) - at(day) > DAY and at(day, fold=1) > at(day)
    for instant in (at(day), at(day, fold=1), at(day, 23, 30)):
        schedule.fire(instant, str(day))
        schedule.end_all_jobs(SUCCESS)


#: The dates are in the past, so that no new rule of the zone can move its changes.
NIGHTS: dict[Night, date] = {
    late_retry: date(2024, 3, 7),
    manual_repeat: date(2024, 3, 8),
    outage_between_runs: date(2024, 3, 9),
    summer_time_begins: date(2024, 3, 10),
    crash_in_the_job: date(2024, 3, 11),
    outage_at_the_cron_time: date(2024, 10, 31),
    job_longer_than_a_day: date(2024, 11, 1),
    summer_time_ends: date(2024, 11, 3),
    clocks_a_minute_apart: date(2024, 11, 4),
}
BEFORE_THE_FIRST_NIGHT = at(date(2024, 3, 1))
