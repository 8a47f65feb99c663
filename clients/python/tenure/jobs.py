"""The calls of a session for jobs that every machine starts, and that only one may run."""

import time
from collections.abc import Awaitable, Callable
from dataclasses import replace

from .arguments import Duration, cooldown_ms, limit_seconds, margin_seconds, seconds
from .call import DEADLINE_SECONDS
from .clock import MS
from .guard import Guard
from .job_guard import JobGuard
from .mistakes import warn_once
from .occurrence import REMEMBER_KEY_SECONDS, Occurrence, Unit
from .once import check_version, once
from .once_for import once_for
from .outcome import Done
from .period import Period
from .report import check_unit
from .request import Request
from .takes import TTL_SECONDS, Takes, with_slack
from .taking import taking
from .zone import check_zone


class Jobs(Takes):
    """A base class of `Session`."""

    @taking
    async def once_each(
        self,
        name: str,
        unit: str | Duration,
        *,
        holder: str | None = None,
        ttl: Duration = TTL_SECONDS,
        value: str | None = None,
        namespace: str | None = None,
        timeout: Duration | None = None,
        remember: Duration | None = None,
        at_most_once: bool = False,
        count_failures: bool = False,
        stop_margin: Duration = 0,
        max_time: Duration | None = None,
    ) -> Guard:
        """An older call: use `schedule` instead.

        Like `once_for`, with the key of the current "day", "week" or "month" in local time.
        `unit` can also be "hour", "minute" or another duration that divides 24 hours. These count
        from midnight UTC.

        `timeout` is one unit by default. `remember` is ten units, and at least an hour.
        """
        interval = Unit.of(unit)
        key = interval.key(time.time_ns() // MS)
        if interval.calendar_format is not None:
            check_zone(at_most_once)
        if remember is not None and (short := seconds("remember", remember)) < interval.seconds:
            warn_once(
                f"remember is {short:.12g} s, but the unit of the job {name!r} is "
                f"{interval.seconds} s, so an occurrence can run again: give at least the unit"
            )
        timeout = interval.seconds if timeout is None else timeout
        remember = interval.remember_seconds if remember is None else remember
        request = self._request(namespace, name, ttl, value)
        occurrence = Occurrence.of(request.name, key, remember, at_most_once, count_failures)
        occurrence = replace(occurrence, max_time=limit_seconds(max_time), is_once_each=True)
        try:
            return await self._take_occurrence(request, occurrence, holder, timeout, stop_margin)
        except Done:
            if interval.calendar_format is None:
                lease = {"namespace": self._namespace(namespace), "name": name}
                await check_unit(self._channel, lease, interval, key)
            raise

    @taking
    async def once_for(
        self,
        name: str,
        key: str,
        *,
        holder: str | None = None,
        ttl: Duration = TTL_SECONDS,
        value: str | None = None,
        namespace: str | None = None,
        timeout: Duration | None = None,
        remember: Duration = REMEMBER_KEY_SECONDS,
        at_most_once: bool = False,
        count_failures: bool = False,
        stop_margin: Duration = 0,
        max_time: Duration | None = None,
    ) -> Guard:
        """Takes the lease of a job, to run the occurrence that `key` names. Raises Done if that
        occurrence has already run. It waits up to `timeout` for other runs and for the cluster.
        If the key is a time, use `schedule` instead.

        If the guard's block ends normally, the occurrence counts as done for `remember` seconds.
        After an exception, the next waiter runs it, unless `count_failures` is set. With
        `at_most_once`, it counts as done before the job starts, so not even a crash repeats it.
        If no extend succeeds, `guard.run` cancels the job `stop_margin` before the lease is lost.
        It also cancels a job that has run for `max_time`, and then raises Interrupted.

        Raises BadCall if `remember` exceeds the namespace's limit for the cooldown of a release.
        """
        request = self._request(namespace, name, ttl, value)
        occurrence = Occurrence.of(request.name, key, remember, at_most_once, count_failures)
        occurrence = replace(occurrence, max_time=limit_seconds(max_time))
        return await self._take_occurrence(request, occurrence, holder, timeout, stop_margin)

    @taking
    async def once(
        self,
        name: str,
        *,
        per: Duration,
        holder: str | None = None,
        ttl: Duration = TTL_SECONDS,
        value: str | None = None,
        namespace: str | None = None,
        timeout: Duration | None = None,
        count_failures: bool = False,
        stop_margin: Duration = 0,
    ) -> Guard:
        """An older call: use `schedule` instead.

        Takes the lease for a job whose successful runs start at least 0.9 * `per` seconds apart.
        Raises Done if the last one is more recent, or ends during this call. It waits for that long
        at most, for another run and for the cluster.

        The run counts if the guard's block ends normally. After an exception, the next waiter runs
        the job, unless `count_failures` is set.

        Raises BadCall if `per` exceeds the namespace's limit for the cooldown of a release.
        """
        period = Period(cooldown_ms("per", per), count_failures)
        if not period.ms:
            raise ValueError(f"per is {per!r}: give the interval in seconds, such as per=86_400")
        request = replace(self._request(namespace, name, ttl, value), period=period)
        began, timeout_at = self.clock.now(), self._timeout_at(timeout)
        wait_end = began + period.run_counts_ms * MS
        return await self._take_job(
            request,
            holder,
            stop_margin,
            wait_end if timeout_at is None else min(wait_end, timeout_at),
            lambda named: once(self._claimer, named, began, timeout_at),
        )

    async def _take_occurrence(
        self,
        request: Request,
        occurrence: Occurrence,
        holder: str | None,
        timeout: Duration | None,
        stop_margin: Duration,
    ) -> JobGuard:
        timeout_at = self._timeout_at(timeout)
        guard = await self._take_job(
            request,
            holder,
            stop_margin,
            timeout_at,
            lambda named: once_for(self._claimer, named, occurrence, timeout_at),
        )
        if occurrence.max_time is not None:
            guard._limit_time(occurrence.max_time)
        return guard

    async def _take_job(
        self,
        request: Request,
        holder: str | None,
        stop_margin: Duration,
        wait_end: int | None,
        take: Callable[[Request], Awaitable[JobGuard]],
    ) -> JobGuard:
        """Waits for the cluster until `wait_end`, checks its version, and calls `take`."""
        await self._state.turns.pace()
        margin = margin_seconds(stop_margin, request.ttl_ms / 1_000)
        ends = with_slack(wait_end)
        if ends is not None and self._connects_first:
            ends = max(ends, self._channel.after(DEADLINE_SECONDS))
        with self._taking(is_job=True), self._channel.waiting():
            request = request.by(await self._holder(holder, ends))
            await check_version(self._channel, ends)
            guard = await take(request)
        self._state.add_job(guard)
        for grant in guard._grants:
            grant.begin_work(margin)
        return guard
