"""Live queries and watches, which resume on each new connection from the last id that they received."""
import asyncio
import math
import random
import re
from collections import deque
from time import monotonic
from typing import Any, NamedTuple

from ._connection import Connection, Signal, back_off
from ._link import Link
from ._values import TEMPORARY, Error, decode, encode, naming, read_error

BUFFER_BYTES = 4 * 2 ** 20
REFUSALS_MAX = 10  # BUSY so many times in a row is no passing state, and other live queries continue without this one
ROOM_SECONDS = 4  # at most, between the attempts of a live query that the user's limit keeps refusing
USER_LIMIT = re.compile(r'this user has \d+ live queries')  # nodes tell this BUSY from others only by its text


class Event(NamedTuple):
    """An event of a service. `watch(..., after=event.id)` continues after it."""
    id: str
    topic: str
    key: str
    data: Any


class Subscription:
    """Only `take` may be called from another thread."""
    request: str

    def __init__(self, link: Link, args: list[Any], after: str | None, items: deque[Any]):
        self._link, self._args, self._after, self._items = link, decode(encode(args)), after, items
        self._options: dict[str, Any] = {}
        self.changed = Signal()
        self.latest: Any = None
        self.started = self.closed = self.refused = self._paused = False
        self.accepted_by: Connection | None = None
        self._ending: Error | None = None  # of the current attempt
        self.failure: Error | None = None  # for the consumer, after the last item
        self.task = asyncio.get_running_loop().create_task(self._follow())

    def close(self, failure: Error | None = None) -> None:
        if not self.closed:
            self.failure, self.closed = failure, True
        if not failure:
            self._items.clear()
        self.task.cancel()
        self.changed.notify()

    async def start(self) -> None:
        await self.changed.until(lambda: self.started or self.closed)
        if self.failure and not self.started:
            self.take()

    async def wait(self, deadline: float) -> None:
        if not self._items:
            self._paused = False
            self.changed.notify()
        if not await self.changed.until(lambda: self._items or self.closed, deadline):
            raise TimeoutError('nothing new has arrived')

    def take(self) -> list[Any]:
        """Returns a list of at most one item. It is separate from `wait` so that a cancelled wait consumes nothing."""
        closed = self.closed  # read first, because the loop's thread may add a last item and then close
        try:
            item = self._items.popleft()
        except IndexError:
            if not closed:
                return []
            item, self.failure = self.failure or EOFError('the stream is closed'), None
        if isinstance(item, Exception):
            raise item
        return [item]

    async def _follow(self) -> None:
        await asyncio.sleep(0)  # an eager task starts before a subclass has set its fields
        deadline, failures, compacted = monotonic() + self._link.timeout, 0, 0
        while True:
            await self.changed.until(lambda: not self._paused)
            after = self._after
            try:
                await self._attempt(await self._link.connected(math.inf if self.started else deadline), deadline)
            except Error as error:
                if self._after != after:
                    failures = compacted = 0
                failures, compacted = failures + 1, compacted + (error.code == 'COMPACTED')
                # One that resumes waits first, because the node may still count those of the previous connection.
                at_limit = USER_LIMIT.match(error.message) and (not self.started or failures >= 3 * REFUSALS_MAX)
                if error.code == 'COMPACTED' and compacted < len(self._link.urls):
                    self._link.move()  # another node may still have the events
                elif error.code not in TEMPORARY or not self.started and (at_limit or monotonic() >= deadline):
                    error.definite = True
                    return self.close(error)
                if error.code == 'BUSY' and failures >= REFUSALS_MAX:
                    self.refused = True
                    self._refused()
                if at_limit:
                    self._over_limit(error)
                await (asyncio.sleep(ROOM_SECONDS * random.uniform(0.5, 1)) if at_limit else back_off(failures))

    async def _attempt(self, connection: Connection, deadline: float) -> None:
        """Receives until the node ends the stream, or the consumer is too far behind."""
        def listen(kind: str, contents: Any, size: int) -> None:
            if self._paused or self._ending or self.closed:
                return
            if kind == 'error':
                self._ending = contents
            else:
                self.started, self.refused, self.accepted_by = True, False, connection
                self._receive(kind, contents, size)
            if self._paused or self._ending:
                self.accepted_by = None
                connection.forget(request)
            self.changed.notify()

        self._ending = None
        timeout_ms = int(min(max(1, self._link.timeout * 1000), 600_000))
        request = connection.send(self.request, encode(self._arguments(connection)), {**self._options, 'timeout_ms': timeout_ms}, listen)
        try:
            if not await self.changed.until(lambda: self.started or self._ending, deadline + 0.25):
                raise Error('TIMEOUT', f'{connection.url} did not answer in time')
            await self.changed.until(lambda: not connection.listens(request))
        finally:
            self.accepted_by = None
            if connection.forget(request):
                connection.send('tidelock.unwatch', f'[{request}]', {})
        if self._ending:
            raise self._ending

    def _arguments(self, connection: Connection) -> list[Any]:
        raise NotImplementedError

    def _receive(self, kind: str, contents: Any, size: int) -> None:
        raise NotImplementedError

    def _refused(self) -> None:
        """Is called when `refused` has become true."""

    def _over_limit(self, error: Error) -> None:
        """Is called each time that the user's limit keeps a started stream from resuming."""


class Live(Subscription):
    """Keeps only the latest result."""
    request = 'tidelock.live'

    def __init__(self, link: Link, name: str, args: tuple[Any, ...]):
        super().__init__(link, [name, args], None, deque(maxlen=1))
        self._options = naming(args)

    def _arguments(self, connection: Connection) -> list[Any]:
        return [*self._args, self._after]

    def _receive(self, kind: str, contents: Any, size: int) -> None:
        result = contents[0]
        if kind == 'tidelock.live_end':
            self._ending = read_error(result['error'])
            return
        self._after = result['id']
        self._deliver(result)

    def _deliver(self, result: dict[str, Any]) -> None:
        if not result.get('known'):
            self.latest = read_error(result['error']) if 'error' in result else result.get('value')
            self._items.append(self.latest)


class Watch(Subscription):
    """Unsubscribes while its buffer is full, because not reading would stall every other request on the connection."""
    request = 'tidelock.watch'
    _buffered = 0  # bytes received since the buffer was last empty

    def __init__(self, link: Link, what: str, prefix: str | bytes | None, after: str | None):
        mount, _, topic = what.partition('.')
        super().__init__(link, [mount, topic or None, prefix], after, deque())

    def _arguments(self, connection: Connection) -> list[Any]:
        return [*self._args, self._after, True, True]

    def _receive(self, kind: str, contents: Any, size: int) -> None:
        if kind == 'result':
            self._after = self._after or contents[0]['from']
        elif kind == 'tidelock.watch_end':
            self._ending = read_error(contents[0])
        else:
            self._after = contents[0]
        if kind == 'tidelock.event':
            self._buffered = size + (self._buffered if self._items else 0)
            self._paused = self._buffered > BUFFER_BYTES
            self.latest = Event(*contents[:4])
            self._items.append(self.latest)
