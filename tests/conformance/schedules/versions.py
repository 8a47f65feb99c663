"""A cluster that has no records of jobs yet."""

from rig import eventually

from ..capabilities.failures import overdue_cron
from ..rules.jobs import RECORDS_VERSION
from .fleet import Fleet, scenario
from .replica import JOB, Run

#: A running client learns of a higher cluster version within a minute.
NOTICE_SECONDS = 90


async def fail_without_a_retry(fleet: Fleet) -> Run:
    [replica] = fleet.replicas
    replica.schedule(await overdue_cron(fleet.api, JOB), attempts=3, retry_after_ms=100)
    run = await replica.run()
    await run.fail()
    assert await fleet.outcome(run) == "failed"
    await replica.expect_idle(runs=1)
    warnings = await eventually(lambda: replica.logged(f"version {RECORDS_VERSION}"))
    assert len(warnings) == 1, warnings
    # This member answers `plan` and `may_start`, but an older one would not.
    assert not replica.count_received(b'"register"')
    assert not replica.count_received(b'"verdict"')
    return run


@scenario(version=RECORDS_VERSION - 1)
async def older_cluster_runs_a_job_once_with_a_warning(fleet: Fleet) -> None:
    await fail_without_a_retry(fleet)


@scenario(version=RECORDS_VERSION - 1, is_slow=True)
async def running_scheduler_retries_after_an_upgrade(fleet: Fleet) -> None:
    first = await fail_without_a_retry(fleet)
    await fleet.api.ask("upgrade", to=RECORDS_VERSION)
    welcome = f'"cluster_version":{RECORDS_VERSION}'.encode()
    await eventually(lambda: fleet.replicas[0].count_received(welcome), NOTICE_SECONDS)
    # The upgrade repeats no attempt of the older cluster by itself.
    await fleet.expect_idle(runs=1)
    await fleet.operate("run", key=first.key)
    second = await fleet.run(2)
    assert second.key == first.key
    await second.fail()
    assert await fleet.reason(second, "failed")
    await fleet.complete(await fleet.run(3))
