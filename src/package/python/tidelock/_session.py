"""A session, and the client's own estimate of how long the cluster will keep it."""
import threading
import time

from ._connection import Signal

# The client relies on this share of the ttl. Cluster time may run a tenth fast, and the application needs time to stop.
TRUSTED_SHARE = 0.8
Moment = tuple[float, float]  # by both clocks, because the monotonic one may stop while the machine sleeps


def moment() -> Moment:
    return time.monotonic(), time.time()


class Session:
    """What `current_session` returns. `lost` is set once the cluster may end the session, or has ended it."""

    def __init__(self, id: str, ttl: float, sent_at: Moment):
        self.id, self.lost = id, threading.Event()
        self._ttl, self._renewed_at, self._changed = ttl, sent_at, Signal()
        self._seq = 0
        self._pending: set[int] = set()

    @property
    def alive(self) -> bool:
        """Reads the clocks, so it is right in any thread, even while the event loop is blocked. Once false, it stays false."""
        if self._age() >= self._ttl * TRUSTED_SHARE:
            self.lost.set()
        return not self.lost.is_set()

    async def wait_lost(self) -> None:
        """The counterpart of `lost.wait()` for asyncio."""
        await self._changed.until(self.lost.is_set)

    def _age(self) -> float:
        """Counts from when the last acknowledged renewal was sent: the ttl began no earlier."""
        steady, wall = self._renewed_at
        return max(time.monotonic() - steady, time.time() - wall)
