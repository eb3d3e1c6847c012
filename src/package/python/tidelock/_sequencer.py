"""Sends commands in the order in which they were issued, and opens and renews the session that numbers them.

An ordered session refuses a command whose predecessor has not run. So after any failure the sequencer waits for the attempts in flight,
and then starts again from the oldest unanswered command.
"""
import asyncio
import collections
import contextlib
from time import monotonic
from typing import Any, Callable, Iterator

from ._connection import Connection, Signal, back_off
from ._link import Link
from ._session import Moment, Session, moment
from ._values import TEMPORARY, Error, encode

WINDOW = 256  # commands in flight; a session stores 1,000 results by default


class Place:
    """A call's place in the order. `unsure`: an attempt may have run."""

    def __init__(self) -> None:
        self.turn, self.seq, self.unsure = Signal(), 0, False
        self.session: Session | None = None

    def unnumber(self) -> None:
        """The command will never run after a later one, because `done_below` passes its number."""
        if self.session:
            self.session._pending.discard(self.seq)
        self.session = None


class Sequencer:
    def __init__(self, link: Link, ttl: float, on_lost: Callable[[], object] | None):
        self._link, self._ttl, self._on_lost = link, ttl, on_lost
        self._queue: dict[Place, None] = {}  # unanswered, oldest first
        self._unsent: collections.OrderedDict[Place, None] = collections.OrderedDict()  # its end, not sent since the last stall
        self._in_flight: set[Place] = set()
        self._window = WINDOW  # after a stall it grows from 1 with each answer, so that refused attempts do not use up a user's rate
        self._stalled, self._must_pause, self._closed = False, False, False
        self._stalls = 0  # since the last answer
        self._session: Session | None = None  # a lost one stays until the cluster has ended it
        self._keeper: asyncio.Task[None] | None = None
        self._renewal: asyncio.Task[None] | None = None

    @contextlib.contextmanager
    def place(self) -> Iterator[Place]:
        """Later commands wait until this place is used or left."""
        place = Place()
        self._queue[place] = self._unsent[place] = None
        try:
            yield place
        finally:
            self.leave(place)

    def leave(self, place: Place) -> None:
        self._queue.pop(place, None)
        self._unsent.pop(place, None)
        self._in_flight.discard(place)
        place.unnumber()
        self._advance()

    async def run(self, place: Place, name: str, args: str, options: dict[str, Any], deadline: float) -> tuple[Any, int]:
        """Tries until there is an answer or the deadline has passed."""
        # With less time left, each command of a backlog could reach the front just too late, and stall the rest again.
        too_late = deadline - (deadline - monotonic()) / 10
        error = Error('BUSY', 'the command was not sent, because earlier ones have not finished in time')
        while True:
            try:
                connection, session = await self._await_turn(place, deadline, error)
            except Error as refusal:
                error = refusal
                break
            if monotonic() >= (too_late if len(self._queue) > 1 else deadline):
                break
            if place.unsure and place.session is not session:
                error = Error('SESSION_EXPIRED', 'the session was lost')
                break
            try:
                return await self._attempt(place, session, connection, name, args, options, deadline)
            except Error as refusal:
                error = refusal
            if error.code == 'SESSION_EXPIRED':
                self._lose(session)
            elif error.code not in TEMPORARY:
                self._widen()
                if error.index:  # the result that the log stored for all attempts
                    raise error
                break
            place.unsure |= not error.definite
            self._stalled = True
            self._advance()
        if place.unsure and error.definite:
            raise Error('LOST', f'an attempt was lost, and the next one ended with {error}; the outcome is unknown', False)
        raise error

    async def current(self, deadline: float) -> Session:
        """Returns the session, once the commands that were issued before have been sent."""
        with self.place() as place:
            return (await self._await_turn(place, deadline, Error('BUSY', 'earlier commands have not finished in time')))[1]

    async def close(self) -> None:
        session, self._on_lost = None if self._closed else self._session, None
        self._closed = True
        if session:
            self._lose(session)
            with contextlib.suppress(Error):  # the session then expires by itself
                await self._ask('end', [session.id], monotonic() + 0.5)

    def _advance(self) -> None:
        if self._stalled and not self._in_flight:
            self._stalled, self._must_pause, self._stalls, self._window = False, True, self._stalls + 1, 1
            self._unsent = collections.OrderedDict(self._queue)
        if self._unsent:
            next(iter(self._unsent)).turn.notify()

    async def _await_turn(self, place: Place, deadline: float, late: Error) -> tuple[Connection, Session]:
        def has_turn() -> bool:
            return not self._stalled and len(self._in_flight) < self._window and next(iter(self._unsent), None) is place

        while await place.turn.until(has_turn, deadline):
            if self._must_pause:
                self._must_pause = False
                await back_off(self._stalls - 1, deadline)
            if monotonic() >= deadline:
                break
            connection = await self._link.connected(deadline)
            session = self._session
            if self._closed:
                raise Error('CLOSED', 'the client is closed')
            if not has_turn():
                continue
            if session and session.alive:
                if not self._renewal or self._renewal.done() or session._age() < self._ttl / 2:
                    return connection, session
                await asyncio.wait([self._renewal], timeout=deadline - monotonic())  # commands must not use up the rate that it needs
                continue
            if self._in_flight:  # they may have to be sent again, and then come first
                self._stalled = True
            else:
                await self._open(deadline)
        await self._link.connected(deadline)  # its error says more
        raise late

    async def _attempt(self, place: Place, session: Session, connection: Connection, name: str, args: str, options: dict[str, Any],
                       deadline: float) -> tuple[Any, int]:
        if place.session is not session:
            session._seq += 1
            place.session, place.seq = session, session._seq
            session._pending.add(place.seq)
        del self._unsent[place]
        self._in_flight.add(place)
        self._advance()
        ticket = {'session': session.id, 'seq': place.seq, 'done_below': min(session._pending)}
        try:
            result = await connection.ask(name, args, {**options, **ticket}, deadline)
        finally:
            self._in_flight.discard(place)
        self._widen()
        return result

    def _widen(self) -> None:
        self._window, self._stalls = min(WINDOW, self._window + 1), 0

    async def _ask(self, verb: str, args: list[Any], deadline: float) -> tuple[Any, Moment]:
        """Returns the result, and a moment before the attempt that gave it."""
        sent_at: list[Moment] = []
        value, _ = await self._link.request(f'tidelock.session_{verb}', encode(args), {}, deadline, on_send=lambda: sent_at.append(moment()))
        return value, sent_at[-1]

    async def _open(self, deadline: float) -> None:
        if old := self._session:  # otherwise a delayed command of the old session could run after those of the new one
            self._lose(old)
            try:
                await self._ask('end', [old.id], deadline)
            except Error as error:
                if error.code != 'SESSION_EXPIRED':
                    raise
        id, sent_at = await self._ask('open', [int(self._ttl * 1000), 'ordered'], deadline)
        self._session = Session(id, self._ttl, sent_at)
        self._keeper = self._link.spawn(self._keep(self._session))

    async def _keep(self, session: Session) -> None:
        """Commands renew the session too, but do not count: a deploy may have turned one into a query, which renews nothing."""
        async def renew() -> None:
            try:
                _, session._renewed_at = await self._ask('keep', [session.id], monotonic() + self._ttl)
            except Error as error:
                if error.code == 'SESSION_EXPIRED':
                    self._lose(session)

        renewal: asyncio.Task[None] | None = None
        try:
            while session.alive:
                if session._age() >= self._ttl / 4 and (not renewal or renewal.done()):
                    renewal = self._renewal = asyncio.create_task(renew())
                await asyncio.sleep(min(0.25, self._ttl / 20))
        finally:
            if renewal:
                renewal.cancel()
            self._lose(session)

    def _lose(self, session: Session) -> None:
        """Gives a session up for good. The next command opens another."""
        session.lost.set()
        session._changed.notify()
        if self._keeper and session is self._session:
            self._keeper.cancel()
            self._keeper = None
            if self._on_lost:
                asyncio.get_running_loop().call_soon(self._on_lost)
