"""Takes tasks while there are free slots, and reports their outcomes.

An attempt keeps its slot until its report is answered, which bounds the memory. At most one take and one report are in progress, so
whatever accumulates meanwhile forms the next batch. The calls are idempotent, so they need no session.
"""
import asyncio
import contextlib
import dataclasses
import functools
import itertools
import logging
import math
import secrets
import threading
from time import monotonic
from typing import Any, Awaitable, Callable, Coroutine, Iterator, NamedTuple, Sequence

from ._connection import Signal, back_off
from ._link import Link
from ._options import check_options
from ._streams import Live
from ._values import TEMPORARY, Error, encode

REPORT_LENGTH = 256 * 1024  # characters in a batch of outcomes; the arguments of a call may have 1 MiB
HUNG_SECONDS = 1  # after its timeout, a handler has this long to end
HUNG_MAX = 100  # hung handlers that take no slot
OUTAGE_SECONDS = 2  # longer than a failover
QUIET_SECONDS = 10  # without on_error, a worker logs each code of a failed attempt once in this time
NO_EXCHANGE_SECONDS = 60  # a cluster that lacks `exchange` may be upgraded meanwhile
PROGRESS_SECONDS = 0.25  # between two calls of `progress`
PROGRESS_REPORTS_MAX = 100  # in one call
PROGRESS_BYTES_MAX = 20_000  # of a report as JSON, so that a call stays below 2 MiB; the node checks the packed size
OUTAGE = {'NO_LEADER', 'TIMEOUT', 'LOST'}
UNACCEPTABLE = {'BAD_ARGS', 'BAD_REQUEST', 'TOO_LARGE', 'BUDGET'}  # a report would be refused again because of its contents


class Task(NamedTuple):
    """An attempt, from 1. `key` is the same in every attempt, so that the other side can drop duplicates.

    `signal` is set when the attempt has timed out, was cancelled or has lost its lease, or the client is closed.
    `progress(value)` tells the service how far the attempt is. It returns at once, in any thread, and only the latest value counts.
    """
    id: int
    key: str
    attempt: int
    signal: threading.Event
    traceparent: str | None = None  # of the command that ordered the task
    progress: Callable[[Any], None] = lambda value: None


class TaskError(Exception):
    """Raised by a task's handler. `definite`: this attempt had no effect. Any other exception is an unknown outcome, and is retried."""

    def __init__(self, code: str, message: str = '', *, definite: bool = False, retry: bool = True, data: Any = None):
        super().__init__(code, message)
        check_options('TaskError', definite=definite, retry=retry)
        self.code, self.message, self.definite, self.retry, self.data = code, message or code, definite, retry, data

    def __str__(self) -> str:
        return f'{self.code}: {self.message}'


Handler = Callable[[Any, Task], Awaitable[Any]]
OnError = Callable[[BaseException, Task | None], object]


@dataclasses.dataclass
class _Attempt:
    task: Task
    lease: str
    deadline: float
    leased_until: float  # the cluster does not let the lease expire before this time
    runner: asyncio.Task[None] | None = None  # while the handler runs, if it can be cancelled
    outcome: str = ''  # as JSON
    error: dict[str, Any] | None = None  # of the outcome
    progress: str = ''  # its latest report, as JSON; only the handler's thread writes it
    answered_progress: str = ''
    hung: bool = False
    rejected: bool = False
    repeated: bool = False  # a report whose answer was lost may have counted
    pause: float = 0  # seconds before its last report, while the state is full


class _Take(NamedTuple):
    lease: str
    began: float
    ready: object


class Worker:
    """Runs the tasks of one name until it is stopped. Leaving `async with` stops it."""

    def __init__(self, link: Link, name: str, handler: Handler, concurrency: int, on_error: OnError | None, cancels: bool):
        if name.count('.') != 1:
            raise ValueError('the name must be MOUNT.TASK, such as shop.charge')
        if not isinstance(concurrency, int) or not 1 <= concurrency <= 1000:
            raise ValueError('concurrency must be from 1 to 1,000')
        if link.state == 'closed':
            raise Error('CLOSED', 'the client is closed')
        self._link, self._name, self._handler, self._concurrency = link, name, handler, concurrency
        self._on_error, self._cancels = on_error or self._log, cancels
        self._held: dict[int, _Attempt] = {}  # the attempts whose leases are renewed, by task id
        self._finished: list[_Attempt] = []
        self._runners: set[asyncio.Task[None]] = set()  # the event loop keeps only weak references
        self._busy, self._stopping, self._changed = 0, False, Signal()
        self._hung = 0  # those of the busy attempts whose handlers run on after their timeouts
        self._ready: object = None  # a new object for each announcement of tasks
        self._taking, self._exchange_at = False, 0.0
        self._progressed = Signal()
        self._refusals: set[str] = set()  # the codes with which progress was refused
        self._lease_seconds = math.inf
        self._last_code = ''  # an error that persists is passed to on_error only once
        self._in_outage = False  # likewise, although the codes of an outage vary
        self._has_callback, self._quiet_until = bool(on_error), 0.0
        self._logged_codes: set[str] = set()
        self._main = link.spawn(self._work())

    async def stop(self) -> None:
        """Takes no more tasks, and waits until the running ones are reported."""
        self._stopping = True
        self._changed.notify()
        await self.wait()

    async def wait(self) -> None:
        """Waits until the worker has stopped, or its client is closed."""
        await asyncio.wait([self._main])
        if not self._main.cancelled():
            self._main.result()

    async def __aenter__(self) -> 'Worker':
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.stop()

    async def _work(self) -> None:
        try:
            async with asyncio.TaskGroup() as group:
                loops = [group.create_task(loop()) for loop in
                         (self._follow, self._watch_link, self._renew, self._report_finished, self._pace_progress)]
                while await self._changed.until(lambda: self._stopping or self._ready and not self._taking and self._free_slots() > 0):
                    if self._stopping:
                        break
                    await self._take(self._begin_take())
                await self._changed.until(lambda: self._busy == self._hung and not self._taking)
                for loop in loops:
                    loop.cancel()
        finally:
            for attempt in list(self._held.values()):
                self._abort(attempt)

    def _free_slots(self) -> int:
        return self._concurrency - self._busy + min(self._hung, HUNG_MAX)

    def _spawn(self, work: Coroutine[Any, Any, None]) -> None:
        runner = asyncio.create_task(work)
        self._runners.add(runner)
        runner.add_done_callback(self._runners.discard)

    async def _watch_link(self) -> None:
        """An idle worker makes no request that could fail."""
        link = self._link
        while await link.changed.until(lambda: link.state != 'connected'):
            if not await link.changed.until(lambda: link.state == 'connected', monotonic() + min(link.timeout, OUTAGE_SECONDS)):
                self._warn(Error('NO_LEADER', 'no node with a leader is reachable'))
                await link.changed.until(lambda: link.state == 'connected')
            self._in_outage = False

    async def _follow(self) -> None:
        failures = 0
        while True:
            live = Live(self._link, f'{self._name}.ready', ())
            try:
                while True:
                    await live.wait(math.inf)
                    self._ready, self._last_code, failures = object() if live.take()[0] else None, '', 0
                    self._changed.notify()
            except Error as error:  # as while the service is not deployed
                self._ready, failures = None, failures + 1
                self._warn(error)
            finally:
                live.close()
            await back_off(failures)

    def _begin_take(self) -> _Take:
        self._taking = True
        return _Take(secrets.token_urlsafe(16), monotonic(), self._ready)

    async def _take(self, take: _Take) -> None:
        answer = {}
        with contextlib.suppress(Error):  # after a lost answer, the tasks are no longer ready, and only the same lease gets them
            answer = await self._repeat('take', encode([take.lease, max(1, self._free_slots())]),
                                        lambda code: self._stopping or not self._ready and code not in TEMPORARY)
        self._end_take(take, answer)

    def _end_take(self, take: _Take, answer: dict[str, Any]) -> None:
        self._taking = False
        self._changed.notify()
        if not answer.get('tasks'):
            self._ready = None if self._ready is take.ready else self._ready
            return
        self._lease_seconds, timeout = answer['lease_ms'] / 1000, answer['timeout_ms'] / 1000
        for taken in answer['tasks']:
            if older := self._held.get(taken['id']):
                self._abort(older)
            task = Task(taken['id'], taken['key'], taken['attempt'], threading.Event(), taken.get('traceparent'))
            attempt = self._held[task.id] = _Attempt(task, take.lease, take.began + timeout, take.began + self._lease_seconds)
            attempt.task = task._replace(progress=functools.partial(self._note_progress, attempt, itertools.count(1)))
            self._spawn(self._run(attempt, taken.get('input'), timeout))
            self._busy += 1

    def _note_progress(self, attempt: _Attempt, numbers: Iterator[int], value: Any) -> None:
        """Runs in the handler's thread."""
        if attempt.outcome:
            return
        task, call_soon = attempt.task, self._link.loop.call_soon_threadsafe
        with contextlib.suppress(RuntimeError):  # the loop is closed
            try:
                report = encode({'id': task.id, 'key': task.key, 'attempt': task.attempt, 'number': next(numbers), 'value': value})
                if len(report.encode()) > PROGRESS_BYTES_MAX:
                    raise Error('TOO_LARGE', 'the value is larger than 4,096 bytes')
            except Error as error:
                call_soon(self._progress_refused, attempt, error.code, error.message)
                return
            previous, attempt.progress = attempt.progress, report
            if previous == attempt.answered_progress:  # otherwise the loop looks again anyway
                call_soon(self._progressed.notify)

    async def _pace_progress(self) -> None:
        def unsent() -> list[_Attempt]:
            return [one for one in self._held.values() if one.progress != one.answered_progress and not one.outcome]

        while await self._progressed.until(unsent):
            attempts = unsent()
            await self._send_progress(attempts)
            await asyncio.sleep(PROGRESS_SECONDS * math.ceil(len(attempts) / PROGRESS_REPORTS_MAX))

    async def _send_progress(self, attempts: list[_Attempt]) -> None:
        unsent = [(one, one.progress) for one in attempts if one.progress != one.answered_progress]
        while batch := unsent[:PROGRESS_REPORTS_MAX]:
            del unsent[:PROGRESS_REPORTS_MAX]
            try:
                answers = await self._repeat('progress', f'[[{",".join(report for _, report in batch)}]]', lambda code: code not in TEMPORARY)
            except Error as error:
                if error.code in UNACCEPTABLE and len(batch) > 1:
                    await asyncio.gather(*(self._send_progress([one]) for one, _ in batch))
                    continue
                answers = [error.code != 'CLOSED' and {'code': error.code, 'message': error.message}] * len(batch)
            for (one, report), answer in zip(batch, answers):
                one.answered_progress = report
                if isinstance(answer, dict):
                    self._progress_refused(one, answer['code'], answer['message'])

    def _progress_refused(self, attempt: _Attempt, code: str, message: str) -> None:
        if code not in self._refusals:
            self._refusals.add(code)
            self._tell(attempt, code, f'its progress was refused: {message}')

    async def _run(self, attempt: _Attempt, input: Any, timeout: float) -> None:
        timer: asyncio.TimerHandle

        def time_out() -> None:
            nonlocal timer
            timer = asyncio.get_running_loop().call_later(HUNG_SECONDS, self._give_up, attempt)
            self._abort(attempt)

        timer = asyncio.get_running_loop().call_later(timeout, time_out)
        attempt.runner = asyncio.current_task() if self._cancels else None
        try:
            outcome = {'result': await self._handler(input, attempt.task)}
        except TaskError as error:
            self._failed(error, attempt.task)
            outcome = {'error': {'code': error.code, 'message': _message_of(error), 'data': error.data, 'definite': error.definite,
                                 'retry': error.retry}}
        except (Exception, asyncio.CancelledError) as error:
            self._failed(error, attempt.task)
            outcome = {'error': {'code': 'WORKER_ERROR', 'message': _message_of(error)}}
        timer.cancel()
        attempt.runner = None
        self._end(attempt, **outcome)
        if attempt.hung:  # the worker may have stopped meanwhile
            self._hung -= 1
            return await self._report([attempt])
        self._finished.append(attempt)
        self._changed.notify()

    def _failed(self, error: BaseException, task: Task) -> None:
        if self._has_callback:
            return None if isinstance(error, TaskError) else self._notify(error, task)
        if monotonic() >= self._quiet_until:
            self._quiet_until, self._logged_codes = monotonic() + QUIET_SECONDS, set()
        code, trace = (str(error.code), None) if isinstance(error, TaskError) else ('WORKER_ERROR', error)
        if code not in self._logged_codes:
            self._logged_codes.add(code)
            logging.getLogger('tidelock').warning('worker of %s: task %d, attempt %d: %s: %s', self._name, task.id, task.attempt, code,
                                                  _message_of(error), exc_info=trace)

    def _end(self, attempt: _Attempt, **outcome: Any) -> None:
        attempt.error = outcome.get('error')
        try:
            attempt.outcome = encode({'id': attempt.task.id, 'key': attempt.task.key, 'attempt': attempt.task.attempt, **outcome})
        except Error as error:
            self._reject(attempt, error)

    def _give_up(self, attempt: _Attempt) -> None:
        attempt.hung, self._hung = True, self._hung + 1
        slot = f'and keeps its slot because {HUNG_MAX} others hang; restart the worker' if self._hung > HUNG_MAX else 'so its slot is freed'
        self._tell(attempt, 'HANDLER_HUNG', f'the handler still runs after its timeout, {slot}')
        self._changed.notify()

    def _abort(self, attempt: _Attempt) -> None:
        if self._held.get(attempt.task.id) is attempt:
            del self._held[attempt.task.id]
            if not attempt.outcome:  # otherwise its own report may have ended the lease
                attempt.leased_until = 0
                attempt.task.signal.set()
            if attempt.runner:
                attempt.runner.cancel('the attempt has timed out, was cancelled or has lost its lease')

    def _reject(self, attempt: _Attempt, cause: Error) -> None:
        """Replaces an outcome that cannot be sent or stored. An error only loses its data.

        A result ends the task, because another attempt would repeat the effect and fail in the same way.
        """
        if attempt.error and attempt.error.get('data') is not None:
            return self._end(attempt, error={**attempt.error, 'data': None, 'message': f'(its data was dropped) {attempt.error["message"]}'})
        self._end(attempt, error={'code': 'BAD_RESULT', 'message': cause.message, 'retry': False})
        attempt.rejected = True
        self._notify(TaskError('BAD_RESULT', cause.message, retry=False), attempt.task)

    async def _report_finished(self) -> None:
        while await self._changed.until(lambda: self._finished):
            count = max(1, sum(length <= REPORT_LENGTH for length in itertools.accumulate(len(one.outcome) for one in self._finished)))
            batch, self._finished = self._finished[:count], self._finished[count:]
            await self._send_progress(batch)
            most = min(self._free_slots() + len(batch), self._concurrency)
            may_take = not (self._taking or self._stopping) and most > 0 and monotonic() >= self._exchange_at
            await (self._exchange(batch, most) if may_take else self._report(batch))

    async def _exchange(self, batch: list[_Attempt], most: int) -> None:
        """Reports outcomes, and fills their slots in the same log entry. Even if no task is ready, that saves the entry of `done`."""
        take, outcomes = self._begin_take(), ','.join(one.outcome for one in batch)
        try:
            counted, taken = await self._repeat('exchange', f'[[{outcomes}],"{take.lease}",{most}]', lambda code: True, batch)
        except Error as error:
            if error.code == 'UNKNOWN_COMMAND':
                self._exchange_at = monotonic() + NO_EXCHANGE_SECONDS
            self._taking = batch[0].repeated
            if self._taking:
                self._link.spawn(self._take(take))
            self._changed.notify()
            return await self._report(batch)
        self._check_counted(batch, counted)
        self._release(batch)
        self._end_take(take, taken)

    def _check_counted(self, batch: list[_Attempt], answer: list[bool]) -> None:
        for one, counted in zip(batch, answer):
            # While the lease holds, the answer false to a repetition means that the first report has counted.
            if not (counted or one.error or one.repeated and monotonic() < min(one.leased_until, one.deadline)):
                verdict = 'may not have counted' if one.repeated else 'did not count'
                self._tell(one, 'NOT_COUNTED', f'the task had already ended, so its result {verdict}')

    async def _report(self, batch: list[_Attempt]) -> None:
        def is_final(code: str) -> bool:
            return code in UNACCEPTABLE or code in ('QUOTA', 'CLOSED') or self._stopping and code in ('DENIED', 'UNKNOWN_COMMAND')

        try:
            self._check_counted(batch, await self._repeat('report', f'[[{",".join(one.outcome for one in batch)}]]', is_final, batch))
        except Error as error:
            if (error.code in UNACCEPTABLE or error.code == 'QUOTA') and len(batch) > 1:
                await asyncio.gather(*(self._report([one]) for one in batch))
                return
            if error.code == 'QUOTA':
                self._link.spawn(self._postpone(batch[0], error))
                return
            if error.code in UNACCEPTABLE and not batch[0].rejected:
                self._reject(batch[0], error)
                return await self._report(batch)
            for one in batch:
                self._tell(one, error.code, f'the outcome was not reported: {error.message}')
        self._release(batch)

    def _release(self, batch: list[_Attempt]) -> None:
        for one in batch:
            self._abort(one)  # its handler has ended, so this only ends the renewals
        self._busy -= len(batch)
        self._changed.notify()

    async def _postpone(self, attempt: _Attempt, error: Error) -> None:
        """Reports an outcome that a full state has refused again later, and alone, so that smaller ones pass."""
        if not attempt.pause:
            self._tell(attempt, 'QUOTA', f'the worker keeps the outcome until there is room: {error.message}')
        attempt.pause = min(2 * attempt.pause or 0.1, 5)
        await asyncio.sleep(attempt.pause)
        await self._report([attempt])

    async def _renew(self) -> None:
        began = monotonic()
        while await self._changed.until(lambda: self._held):
            seconds, interval = self._lease_seconds, min(self._lease_seconds / 3, 60)
            await self._changed.until(lambda: self._lease_seconds != seconds, began + interval)  # a deploy may change it
            began, attempts = monotonic(), list(self._held.values())
            if not attempts:
                continue
            try:
                leases = encode([list({one.lease for one in attempts})])
                ids = set((await self._link.request(f'{self._name}.renew', leases, {}, began + max(interval, 1)))[0])
            except Error as error:
                self._warn(error)
                continue
            for attempt in attempts:
                if attempt.task.id in ids:
                    attempt.leased_until = began + seconds
                else:
                    self._abort(attempt)

    async def _repeat(self, action: str, args: str, is_final: Callable[[str], bool], batch: Sequence[_Attempt] = ()) -> Any:
        def note(unsure: bool) -> dict[str, Any]:
            for one in batch:
                one.repeated |= unsure
            return {}

        failures = 0
        while True:
            try:
                answer, _ = await self._link.request(f'{self._name}.{action}', args, {}, monotonic() + self._link.timeout, ticket=note)
                self._in_outage = False
                return answer
            except Error as error:
                note(not error.definite)
                if is_final(error.code):
                    raise
                self._warn(error)
            failures += 1
            await back_off(failures)

    def _warn(self, error: Error) -> None:
        if not self._in_outage if error.code in OUTAGE else error.code != self._last_code:
            self._notify(error, None)
        if error.code in OUTAGE:
            self._in_outage = True
        else:
            self._last_code = error.code

    def _tell(self, attempt: _Attempt, code: str, message: str) -> None:
        self._notify(Error(code, f'task {attempt.task.id} (key {attempt.task.key}): {message}', False), attempt.task)

    def _notify(self, error: BaseException, task: Task | None) -> None:
        asyncio.get_running_loop().call_soon(self._on_error, error, task)  # its exception must not end the worker

    def _log(self, error: BaseException, task: Task | None) -> None:
        is_missing = not task and getattr(error, 'code', None) == 'UNKNOWN_COMMAND'
        text = f'the cluster has no task {self._name}; waiting for a deploy that declares it' if is_missing else error
        logging.getLogger('tidelock').warning('worker of %s: %s', self._name, text)


def _message_of(error: BaseException) -> str:
    """Describes an exception in a string that a node accepts: short, and without unpaired surrogates."""
    message = error.message if isinstance(error, TaskError) else f'{type(error).__name__}: {error}'
    return str(message).encode(errors='replace')[:1024].decode(errors='ignore')
