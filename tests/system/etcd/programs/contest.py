"""Several programs contend for one lock. The test tells each when to acquire and to release."""

import enum
import math
import queue
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from rig import Member

from .judge import Dropout, Judge, Stall, Turn
from .process import Output, Process, Setting
from .programs import Program

#: A short turn lasts this long, so that a waiter has time to enter wrongly.
TURN_SECONDS = 0.1
#: After an error, a key may block the lock for its TTL. A handover may take this much longer.
MARGIN_SECONDS = 30


class State(enum.Enum):
    IDLE = enum.auto()
    WAITING = enum.auto()
    HOLDING = enum.auto()
    RELEASING = enum.auto()


@dataclass
class Contender:
    program: Program
    members: Sequence[Member]
    #: The name of the lock.
    name: str
    #: What the contender proclaims if it leads. Unique in its contest.
    value: str
    state: State = State.IDLE
    #: None until it acquires, and after an exit. etcdctl has a new process for each turn.
    process: Process | None = None


class Contest:
    """Only one thread at a time may use a contest. Each step fails if the judge objects."""

    def __init__(self, setting: Setting, label: str, contenders: list[Contender]) -> None:
        self.label, self.contenders, self.judge = label, contenders, Judge()
        #: The longest TTL of a contender.
        self.ttl = max(each.program.ttl(setting.ttl) for each in contenders)
        #: How often a contender exited after a fault, and was started again as a supervisor would.
        self.restarts = 0
        self._setting = setting
        self._outputs: queue.Queue[Output] = queue.Queue()
        self._fault_at = math.inf
        self._must_stay: Callable[[Contender], bool] = lambda _: True

    def expect_fault(self, must_stay: Callable[[Contender], bool]) -> None:
        """From now on a contender may exit, unless it holds the lock or `must_stay` accepts it.

        Another thread may call this during a step.
        """
        self._must_stay, self._fault_at = must_stay, time.monotonic()

    def line_up(self) -> None:
        """Tells all idle contenders to acquire, and waits until one holds the lock."""
        for contender in self.contenders:
            if contender.state is State.IDLE:
                self._acquire(contender)
        self.await_holder()

    def admit(self, contender: Contender) -> Contender:
        """Tells one contender to acquire, and returns the holder."""
        self._acquire(contender)
        return self.await_holder()

    def await_holder(self, seconds: float | None = None) -> Contender:
        self._await("a holder", lambda: self._any(State.HOLDING), seconds)
        return next(each for each in self.contenders if each.state is State.HOLDING)

    def hold(self, seconds: float) -> None:
        """Leaves the lock with its holder. Fails if another enters, or if the holder gives up."""
        deadline = time.monotonic() + seconds
        while self._step(deadline):
            pass

    def finish_round(self, in_turn: Callable[[Contender], None] = lambda _: None) -> None:
        """Gives the holder and each waiter a short turn, in the order that the lock chooses."""
        while self._any(State.HOLDING) or self._any(State.WAITING):
            holder = self.await_holder()
            in_turn(holder)
            self.hold(TURN_SECONDS)
            self._release(holder)
        self._await("a release", lambda: not self._any(State.RELEASING))

    def play_round(self) -> None:
        self.line_up()
        self.finish_round()

    def kill_holder(self) -> Contender:
        holder = self.await_holder()
        assert holder.process
        self.judge.end_turn(time.monotonic())
        holder.process.kill()
        holder.process, holder.state = None, State.IDLE
        return holder

    def _any(self, state: State) -> bool:
        return any(each.state is state for each in self.contenders)

    def _acquire(self, contender: Contender) -> None:
        contender.state = State.WAITING
        contender.process = contender.process or Process(
            self._setting,
            contender.program,
            contender.members,
            contender.name,
            contender.value,
            self._outputs,
        )
        contender.process.request()

    def _release(self, holder: Contender) -> None:
        assert holder.process
        self.judge.end_turn(time.monotonic())
        holder.state = State.RELEASING
        if holder.program.is_etcdctl:
            holder.process.interrupt()
        else:
            holder.process.request()

    def _await(self, what: str, is_done: Callable[[], bool], seconds: float | None = None) -> None:
        seconds = seconds or self.ttl + MARGIN_SECONDS
        deadline = time.monotonic() + seconds
        while not is_done():
            if time.monotonic() > deadline or not self._step(deadline):
                states = [
                    each.process.describe(f"is {each.state.name.lower()}")
                    for each in self.contenders
                    if each.process
                ]
                raise Stall("\n".join([f"waited {seconds:.0f} s for {what}", *states]))

    def _step(self, deadline: float) -> bool:
        """Handles one output. Returns False if there is none until the deadline."""
        try:
            output = self._outputs.get(timeout=max(0, deadline - time.monotonic()))
        except queue.Empty:
            return False
        # A holder that the test has killed belongs to no contender.
        for contender in self.contenders:
            if contender.process is output.process:
                self._handle(contender, output)
        return True

    def _handle(self, contender: Contender, output: Output) -> None:
        match contender.state, None if output.line is None else output.line.split():
            case State.WAITING, ["holds", *token]:
                holder = f"{contender.program.label} {contender.value}"
                self.judge.start_turn(Turn(holder, int(token[0]) if token else None, output.at))
                contender.state = State.HOLDING
            case State.RELEASING, ["released"]:
                contender.state = State.IDLE
            case State.RELEASING, None if output.process.has_succeeded:
                contender.process, contender.state = None, State.IDLE
            case _, None:
                self._handle_failure(contender, output)
            case _:
                raise AssertionError(output.process.describe(f"printed {output.line!r}"))

    def _handle_failure(self, contender: Contender, output: Output) -> None:
        state = contender.state
        if state is State.HOLDING or output.at < self._fault_at or self._must_stay(contender):
            raise Dropout(output.process.describe(f"exited while {state.name.lower()}"))
        self.restarts += 1
        contender.process, contender.state = None, State.IDLE
        if state is State.WAITING:
            self._acquire(contender)
