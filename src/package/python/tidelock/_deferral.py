"""Defers the cancellation of a task until its requests are answered, because only the answers tell what there is to clean up."""
import asyncio
from typing import Any, Coroutine, TypeVar

T = TypeVar('T')


class _Completion(asyncio.Future[None]):
    """Done when `request` is. It refuses to be cancelled, so a task that waits for it gets its CancelledError only then."""

    def __init__(self, request: asyncio.Task[Any], timeout: float):
        super().__init__()
        self._request, self._timeout = request, timeout
        self._limit: asyncio.TimerHandle | None = None
        request.add_done_callback(self._complete)

    def _complete(self, request: asyncio.Task[Any]) -> None:
        if self._limit:
            self._limit.cancel()
        self.set_result(None)

    def cancel(self, msg: Any = None) -> bool:
        self._limit = self._limit or self.get_loop().call_later(self._timeout, self._request.cancel)
        return False


class Deferral:
    """A cancellation during `finish` is raised at the end of each `with` block. It leaves the request `timeout` more seconds."""

    def __init__(self, timeout: float):
        self._timeout = timeout
        self._cancellation: asyncio.CancelledError | None = None

    def __enter__(self) -> 'Deferral':
        return self

    def __exit__(self, *error: object) -> None:
        if self._cancellation:
            raise self._cancellation

    async def finish(self, work: Coroutine[Any, Any, T]) -> T:
        request = asyncio.create_task(work)
        try:
            await _Completion(request, self._timeout)
        except asyncio.CancelledError as cancellation:
            if not self._cancellation or not cancellation.args:  # a scope of anyio swallows its own, which has a message
                self._cancellation = cancellation
        return request.result()
