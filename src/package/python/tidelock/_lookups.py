"""Name lookups, which may outlast the attempt to connect that began them."""
import asyncio
import concurrent.futures
import contextlib
import ipaddress
import os
import socket
import threading
from time import monotonic
from typing import Any, NamedTuple
from urllib.parse import urlsplit

THREADS_MAX = 64


class Found(NamedTuple):
    hosts: list[str]  # numeric
    seconds: float = 0  # that the lookup took


_running: dict[tuple[str, int], concurrent.futures.Future[Any]] = {}  # by name and port, for all clients; like _silence, it has no lock
if hasattr(os, 'register_at_fork'):
    os.register_at_fork(after_in_child=_running.clear)


def _resolve(lookup: concurrent.futures.Future[Any], name: str, port: int, *args: int, **options: int) -> None:
    try:
        lookup.set_result(socket.getaddrinfo(name, port, *args, **options))
    except Exception as error:
        lookup.set_exception(error)
    finally:
        del _running[name, port]


def resolve_in_thread(name: str, port: int, *args: int, **options: int) -> asyncio.Future[Any]:
    """Each address gets one thread, because the application can occupy all threads of the event loop's executor."""
    new: concurrent.futures.Future[Any] = concurrent.futures.Future()
    new.set_running_or_notify_cancel()  # so that one client cannot cancel it for the others
    lookup = _running.setdefault((name, port), new)
    if lookup is new:
        try:
            if len(_running) > THREADS_MAX:
                raise RuntimeError(f'{THREADS_MAX} other names are still being looked up; check the name server')
            threading.Thread(target=_resolve, args=(lookup, name, port, *args), kwargs=options, name='tidelock lookup', daemon=True).start()
        except RuntimeError as error:
            del _running[name, port]
            lookup.set_exception(error)
    return asyncio.wrap_future(lookup)


async def _look_up(name: str, port: int) -> Found:
    began, resolver = monotonic(), asyncio.get_running_loop().getaddrinfo
    module = getattr(resolver, '__module__', None) or 'uvloop'  # older versions of uvloop name none
    is_wrapper = hasattr(resolver, '__wrapped__')  # functools.wraps copies the module's name
    if module.split('.')[0] in ('asyncio', 'uvloop') and not is_wrapper:
        # A replaced socket.getaddrinfo may accept only the arguments that asyncio passes.
        entries = await resolve_in_thread(name, port, 0, socket.SOCK_STREAM, 0, 0)
    else:  # the blocking client's resolver, or the program's own, which may know other names than the system's
        entries = await resolver(name, port, type=socket.SOCK_STREAM)
    hosts = [socket.getnameinfo(address, socket.NI_NUMERICHOST | socket.NI_NUMERICSERV)[0] for *_, address in entries]
    return Found(hosts, monotonic() - began)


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
            self._kept[url].add_done_callback(lambda done: done.cancelled() or done.exception())  # or asyncio logs an unused failure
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
