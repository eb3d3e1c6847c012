"""The application's live queries: identical ones share a subscription, and all show one state of the cluster."""
import asyncio
import pickle
from collections import deque
from typing import Any

from ._connection import Connection, Signal
from ._link import Link
from ._streams import Live, Subscription
from ._values import Error, encode, naming, read_error


class _View(Subscription):
    """What one consumer has of a shared query."""

    async def _follow(self) -> None:
        await asyncio.Event().wait()

    def show(self, result: bytes) -> None:
        if not self.closed:
            fields = pickle.loads(result)  # a copy, which the consumer may change
            self.started, self.latest = True, read_error(fields['error']) if 'error' in fields else fields.get('value')
            self._items.append(self.latest)
            self.changed.notify()


class _Shared(Live):
    def __init__(self, queries: 'LiveQueries', name: str, args: tuple[Any, ...]):
        super().__init__(queries.link, name, args)
        self._queries, self.shown = queries, b''
        self.views: set[_View] = set()

    def settled_on(self, connection: Connection) -> bool:
        """False while the query is worth waiting for at this connection."""
        return self.accepted_by is connection or self.closed or self.refused

    def _arguments(self, connection: Connection) -> list[Any]:
        connection.on_step = self._queries.step
        return [*super()._arguments(connection), {'steps': True}]

    def _deliver(self, result: dict[str, Any]) -> None:
        if not result.get('known'):
            self._queries.held[self] = pickle.dumps(result)
        self._queries.agreed_on = None

    def _refused(self) -> None:
        self.changed.notify()
        self._queries.advance()

    def _over_limit(self, error: Error) -> None:
        if self._after:
            self._after = None  # the error replaces the value, so the node must send that again
            self._queries.held.pop(self, None)
            self.shown = pickle.dumps({'error': {'code': error.code, 'message': error.message, 'definite': True}})
            for view in self.views:
                view.show(self.shown)
            self._queries.advance()


class LiveQueries:
    def __init__(self, link: Link):
        self.link, self._advanced, self._advances = link, Signal(), 0
        self.shared: dict[str, _Shared] = {}
        self.held: dict[_Shared, bytes] = {}  # results that wait for a step
        self.agreed_on: Connection | None = None  # whose step has followed the last result

    def subscribe(self, name: str, args: tuple[Any, ...]) -> Subscription:
        key = encode([name, args, naming(args)])
        if key not in self.shared or self.shared[key].closed:
            self.shared[key] = _Shared(self, name, args)
            self.shared[key].task.add_done_callback(lambda _: self._forget(key, query))
        query: _Shared = self.shared[key]
        view = _View(self.link, [], None, deque(maxlen=1))
        view.task.add_done_callback(lambda _: self._leave(query, view))
        query.views.add(view)
        if query.shown:
            view.show(query.shown)
        return view

    def step(self, connection: Connection) -> None:
        self.agreed_on = connection
        self.advance()

    def advance(self) -> None:
        """Shows the held results, if the node has said that they agree and no query on display is missing there."""
        if self.held and self.agreed_on and all(query.settled_on(self.agreed_on) for query in self.shared.values() if query.started):
            for query, result in self.held.items():
                query.shown = result
                for view in query.views:
                    view.show(result)
            self.held.clear()
        if not self.held:
            self._advances += 1
            self._advanced.notify()

    async def shown(self, deadline: float) -> None:
        """Waits until the consumers have the results that have arrived. Newer ones may be held again before the caller wakes."""
        advances = self._advances
        await self._advanced.until(lambda: not self.held or self._advances > advances, deadline)
        await asyncio.sleep(0)  # a result that arrived just behind the command's answer woke its consumer later than the caller

    def _leave(self, query: _Shared, view: _View) -> None:
        query.views.discard(view)
        if not query.views:
            query.close()

    def _forget(self, key: str, query: _Shared) -> None:
        if self.shared.get(key) is query:
            del self.shared[key]
        self.held.pop(query, None)
        for view in query.views:
            view.close(query.failure)
        self.advance()
