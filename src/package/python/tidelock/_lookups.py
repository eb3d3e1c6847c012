"""Name lookups, which may outlast the attempt to connect that began them."""
import asyncio
import contextlib
import ipaddress
from socket import NI_NUMERICHOST, NI_NUMERICSERV, SOCK_STREAM, getnameinfo
from time import monotonic
from typing import Any, NamedTuple
from urllib.parse import urlsplit


class Found(NamedTuple):
    hosts: list[str]  # numeric
    seconds: float = 0  # that the lookup took


async def _look_up(name: str, port: int) -> Found:
    began = monotonic()
    entries: list[Any] = await asyncio.get_running_loop().getaddrinfo(name, port, type=SOCK_STREAM)
    return Found([getnameinfo(address, NI_NUMERICHOST | NI_NUMERICSERV)[0] for *_, address in entries], monotonic() - began)


class Lookups:
    """A slow lookup must neither hold up the other addresses nor begin again, so the next attempt at its address continues with it."""

    def __init__(self) -> None:
        self._kept: dict[str, asyncio.Task[Found]] = {}  # by URL

    async def find(self, url: str, timeout: float | None = None) -> Found:
        parts = urlsplit(url)
        name, port = parts.hostname or '', parts.port or (443 if parts.scheme == 'wss' else 80)
        with contextlib.suppress(ValueError):
            return Found([str(ipaddress.ip_address(name))])
        if url not in self._kept:
            self._kept[url] = asyncio.create_task(_look_up(name, port))
            self._kept[url].add_done_callback(lambda task: task.cancelled() or task.exception())  # or asyncio logs an unused failure
        lookup = self._kept[url]
        await asyncio.wait([lookup], timeout=timeout)
        if not lookup.done():
            raise TimeoutError('the name server has not answered yet')
        self._kept.pop(url, None)
        return lookup.result()

    def clear(self) -> None:
        for lookup in self._kept.values():
            lookup.cancel()
        self._kept.clear()
