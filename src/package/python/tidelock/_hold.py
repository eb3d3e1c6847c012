"""Holds a lock or the lead for a function. `tidelock help clients` describes what a service must offer for it."""
import asyncio
import contextlib
import inspect
import math
from time import monotonic
from typing import TYPE_CHECKING, Any, Awaitable, Callable, Sequence

from ._connection import Signal
from ._deferral import Deferral
from ._options import check_options
from ._session import Moment, Session, moment
from ._values import TEMPORARY, Error, encode

if TYPE_CHECKING:
    from .aio import Client

Holder = tuple[str] | tuple[str, Sequence[Any]]
Step = Callable[..., Awaitable[Any]]
TRANSIENT = TEMPORARY | {'SESSION_EXPIRED'}
GONE = ('NOT_FOUND', 'CONFLICT')  # a service says that the lease is no longer the caller's
QUERY_LAG = 1  # seconds for the query of the holder to show the effect of `acquire`


def _token_in(value: Any, field: str) -> Any:
    return value.get(field) if isinstance(value, dict) else value


class Held(Session):
    """What the function of `while_holding` gets. `lost` is set once another client may become the holder."""

    def __init__(self, token: Any, session: Session, ttl: float, sent_at: Moment):
        super().__init__(session.id, ttl, sent_at)
        self.token, self._session = token, session

    @property
    def alive(self) -> bool:
        if not self._session.alive:
            self.lost.set()
        return super().alive

    def _end(self) -> None:
        self.lost.set()
        self._changed.notify()


class Turn(asyncio.Lock):
    """A service gives all claims of one session the same token, so those of one client take turns."""

    caller: object = None  # the task or thread whose turn it is


class Tenure:
    """One turn as the holder. `leave` must follow `enter`, even if that has failed."""

    def __init__(self, db: 'Client', caller: object, acquire: Step, holder: Holder, field: str, renew: Step | None,
                 release: Step | None, ticket: bool, timeout: float | None):
        check_options('while_holding', ticket=ticket, timeout=timeout)
        args = holder[-1] if len(holder) > 1 else []
        if not isinstance(args, (list, tuple)):
            raise TypeError('holder must be (name, a list of arguments)')
        self._query = holder[0], args
        self._db, self._acquire, self._field, self._renew, self._release = db, acquire, field, renew, release
        self._turn, self._has_turn, self._caller = db._turns.setdefault(encode(self._query), Turn()), False, caller
        self._changed = Signal()
        self._tasks: list[asyncio.Task[None]] = []
        self._by_ticket, self._timeout = ticket, timeout
        self._deadline = math.inf if timeout is None else monotonic() + timeout
        self._gave_up = False
        self._token: Any = None  # what `release` gets: the token, or until then the ticket
        self._shown: Any = None  # the last result of the query of the holder
        self._holder: Any = None  # the token that the service shows as the holder's
        self._changes, self._unanswered = 0, False
        self._error: Exception | None = None  # has ended the query of the holder
        self._session: Session | None = None
        self._held: Held | None = None
        self._deferral = Deferral(db._link.timeout)

    async def enter(self) -> Held:
        if self._turn.locked() and self._turn.caller is self._caller:
            raise RuntimeError(f'while_holding is nested with the same holder, {self._query[0]}, and would wait for itself: '
                               'pass `held` to the inner code instead')
        self._tasks.append(asyncio.create_task(self._take_turn()))
        await asyncio.wait(self._tasks, timeout=self._timeout)  # wait_for can swallow a cancellation before Python 3.12
        if not self._has_turn:
            raise self._give_up()
        self._tasks.append(asyncio.create_task(self._follow()))
        while not self._held:
            self._check_limit()
            try:
                await self._attempt()
            except Error as error:
                if self._gave_up or error.code not in TRANSIENT:
                    raise
                await asyncio.sleep(0.1)
        self._tasks.append(asyncio.create_task(self._keep(self._held)))
        return self._held

    def is_interruption(self, error: Error) -> bool:
        if self._gave_up:
            return False
        return error.code in TRANSIENT or self._db._is_closed() or bool(self._held and not self._held.alive)

    async def leave(self) -> None:
        for task in self._tasks:
            task.cancel()
        if self._held:
            self._held._end()
        with self._deferral:
            await self._withdraw()

    def _protect(self, step: Awaitable[Any]) -> Awaitable[Any]:
        """Only a call of the client can move to another task. The program's own code may rely on its task, and on being cancelled."""
        if inspect.iscoroutine(step) and step.cr_code is self._db._CALL_CODE:
            return self._deferral.finish(step)
        return step

    async def _withdraw(self) -> None:
        if self._by_ticket and self._unanswered:  # the lost answer may have had a newer ticket
            self._token = None
        session, remains = self._session, self._token is not None or self._unanswered
        try:
            if session and self._token is not None and self._release and (session.alive or self._renew or self._by_ticket):
                await self._protect(self._release(self._token))
                remains = False
        except Error as error:
            remains = error.code not in GONE
            if remains and error.code not in TRANSIENT and not self._db._is_closed():
                raise
        finally:
            abandons = remains and session and session.alive
            if session and abandons:  # otherwise the claim would last as long as the client
                self._db._sequencer._lose(session)
            if self._has_turn:
                self._turn.release()
            if session and abandons:
                with contextlib.suppress(Error):  # the session then expires by itself
                    await self._deferral.finish(self._db._sequencer._ask('end', [session.id], monotonic() + 1))

    async def _take_turn(self) -> None:
        self._has_turn = await self._turn.acquire()
        self._turn.caller = self._caller

    def _give_up(self) -> Error:
        self._gave_up = True
        return Error('TIMEOUT', f'the turn did not come within {self._timeout} s')

    def _check_limit(self) -> None:
        """It is not called during a request, because only the answer tells what there is to withdraw."""
        if monotonic() >= self._deadline:
            raise self._give_up()

    async def _until(self, session: Session, condition: Callable[[], object], end: float = math.inf) -> None:
        """Also returns at `end`, or if the session is lost."""
        while not condition() and monotonic() < end and session.alive:
            self._check_limit()
            await self._changed.until(condition, min(end, self._deadline, monotonic() + 0.25))

    async def _await_ticket(self, session: Session, answer: Any) -> dict[str, Any] | None:
        """Waits until the answer's ticket is served. Returns the grant, or None if the place may be lost."""
        ticket = _token_in(answer, 'ticket')
        if not isinstance(ticket, int):
            raise TypeError("with ticket, acquire must return a number, alone or in the field 'ticket'")
        field = 'ticket' if isinstance(answer, dict) else self._field

        def served() -> float:
            if self._error:
                raise self._error
            if self._holder is None:
                return math.inf
            number = _token_in(self._shown, field)
            if not isinstance(number, int):
                raise TypeError(f'with ticket, the result of {self._query[0]} must have a number in the field {field!r}')
            return number

        await self._until(session, lambda: served() <= ticket, monotonic() + QUERY_LAG)
        await self._until(session, lambda: served() >= ticket)
        if served() != ticket:
            return None
        ttl = self._shown.get('ttl') if isinstance(self._shown, dict) else None
        return {'token': self._holder, 'ttl': ttl}

    async def _claim(self) -> Any:
        """Calls `acquire`, and notes what there is to withdraw."""
        was_unanswered, self._unanswered = self._unanswered, True
        try:
            answer = await self._protect(self._acquire())
        except Error as error:
            self._unanswered = was_unanswered or not error.definite
            raise
        self._unanswered = False
        ticket = _token_in(answer, 'ticket')
        self._token = ticket if self._by_ticket and isinstance(ticket, int) else _token_in(answer, 'token')
        return answer

    async def _attempt(self) -> None:
        """Sets `_held`, or returns when another attempt makes sense."""
        session = self._session = await self._db.current_session()
        changes = self._changes
        with self._deferral:
            grant = await self._claim()
        if self._by_ticket:
            grant = await self._await_ticket(session, grant)
            if not grant:
                return
        self._token, sent_at = _token_in(grant, 'token'), moment()
        if self._error:
            raise self._error
        ticket = grant.get('ticket') if isinstance(grant, dict) else None
        shown_ticket = self._shown.get('ticket') if isinstance(self._shown, dict) else None
        is_served = self._changes == changes and ticket is not None and ticket == shown_ticket
        if self._token is None and is_served:  # it holds the lock, and would never learn that
            self._token = ticket
            raise TypeError('acquire returns a ticket and no token; give while_holding ticket=True, too')
        if self._token is None or self._token != self._holder:
            return await self._until(session, lambda: self._changes != changes)
        if self._renew:
            if not isinstance(grant, dict) or not grant.get('ttl'):
                source = 'the query of the holder' if self._by_ticket else 'acquire'
                raise TypeError(f'with renew, {source} must return a dict with token and ttl')
            try:
                await self._renew(self._token)  # the lease may have been granted long before
            except Error as error:
                if error.code in GONE:
                    return
                raise
        held = Held(self._token, session, grant['ttl'] / 1000 if self._renew else math.inf, sent_at)
        if held.alive and self._token == self._holder:
            self._held = held

    async def _follow(self) -> None:
        stream = self._db.live(self._query[0], *self._query[1])
        try:
            while not self._error:
                try:
                    value = self._shown = await stream.next()
                    if isinstance(value, dict) and self._field not in value:
                        return self._see(None, TypeError(
                            f'the result of {self._query[0]} has no field {self._field!r}; set field to the one with the token'))
                    self._see(_token_in(value, self._field))
                except EOFError:
                    self._see(None, Error('CLOSED', 'the client is closed'))
                except Error as error:
                    if error.code not in TRANSIENT:
                        self._see(None, None if error.code == 'NOT_FOUND' else error)
                    elif stream.closed:
                        await asyncio.sleep(0.25)
                        stream = self._db.live(self._query[0], *self._query[1])
        finally:
            stream.close()

    def _see(self, holder: Any, error: Exception | None = None) -> None:
        if holder != self._holder or error:
            self._holder, self._error, self._changes = holder, error, self._changes + 1
            self._changed.notify()
            if self._held:
                self._held._end()

    async def _keep(self, held: Held) -> None:
        async def renew(step: Step) -> None:
            while True:
                await asyncio.sleep(max(0.01, held._ttl / 4 - held._age()))
                sent_at = moment()
                try:
                    await step(held.token)
                    held._renewed_at = sent_at
                except Error as error:
                    if error.code not in TRANSIENT:
                        return held._end()

        if self._renew:
            self._tasks.append(asyncio.create_task(renew(self._renew)))
        while held.alive:
            await held._session._changed.until(held._session.lost.is_set, monotonic() + min(0.25, held._ttl / 20))
        held._end()
