"""The addresses that were silent a moment ago.

The clients of a process share them, and try them last, so that a server which makes a client for each request does not wait for a hung
node each time. Each access is one atomic operation on a dict. There is no lock, because a fork could inherit it while it is held.
"""
import math
from time import monotonic

REMEMBER_SECONDS = 10
ADDRESSES_MAX = 256
_noted: dict[str, float] = {}  # when each address was found silent


def note(url: str) -> None:
    if url not in _noted and len(_noted) >= ADDRESSES_MAX:
        _noted.clear()
    _noted[url] = monotonic()


def forget(url: str) -> None:
    _noted.pop(url, None)


def next_address(urls: list[str], last: str, tried: set[str]) -> str:
    """Picks an address after `last`. `tried` has those of this round."""
    if tried.issuperset(urls):
        tried.clear()
    start = urls.index(last) + 1 if last in urls else 0
    left = [url for url in urls[start:] + urls[:start] if url not in tried]
    url = min(left, key=lambda one: monotonic() - _noted.get(one, -math.inf) < REMEMBER_SECONDS)
    tried.add(url)
    if url in _noted:  # the other clients leave the test to this one
        note(url)
    return url
