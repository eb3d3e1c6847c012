"""Decides which cluster a client belongs to."""
import asyncio
import collections
import contextlib
import os
import re
from time import monotonic
from typing import Awaitable, Callable

from ._connection import Signal
from ._values import Error

NO_CLUSTER = '0' * 16  # of a node that is starting, or whose cluster has not formed
SURVEY_SECONDS = 0.25, 1  # for the other addresses; between these, twice as long as the first one took


class ClusterChoice:
    def __init__(self, pin: str | None, given: list[str], ask: Callable[[str], Awaitable[str]]):
        pin = os.environ.get('TIDELOCK_CLUSTER_ID') if pin is None else pin
        if pin is not None and (not isinstance(pin, str) or not re.fullmatch('[0-9a-fA-F]{16}', pin) or pin == NO_CLUSTER):
            raise ValueError('cluster_id or TIDELOCK_CLUSTER_ID is not the id of a cluster: give the 16 hex digits from tidelock status')
        self.pinned, self.id, self._given, self._ask = bool(pin), (pin or '').lower(), given, ask
        self.answers: dict[str, str] = {}  # the id with which each address has last answered
        self._is_dev = False  # the chosen cluster is one of `tidelock dev`

    async def admit(self, url: str, id: str, urls: list[str], took: float, lookup_seconds: float = 0, is_dev: bool = False) -> None:
        """Raises an error unless the client may use the node at `url`, which has answered with `id`."""
        old, answers, others = self.id, self.answers, [one for one in urls if one != url]
        if id == NO_CLUSTER:  # it may yet form another cluster
            if old:
                raise Error('NO_LEADER', 'the node is starting, or its cluster has not formed')
            return
        answers[url] = id
        if not old:
            await self._survey(others, took, lambda: max(collections.Counter(answers.values()).values()) > len(urls) / 2, lookup_seconds)
            (first, most), *rest = collections.Counter(answers.values()).most_common()
            self.id = '' if rest and rest[0][1] == most else first
        elif id != old and not self.pinned and self._is_dev and is_dev and url in self._given:
            # A program continues in the cluster of a fresh `dev`. Only its addresses tell it from that of another project.
            for one in others:
                answers.pop(one, None)
            await self._survey(others, took, lambda: old in answers.values(), lookup_seconds)
            if old not in answers.values() and all(answers.get(one) == id for one in self._given):
                self.id = id
        if id != self.id:
            raise Error('WRONG_CLUSTER', 'it is not a member of this cluster')
        self._is_dev = is_dev

    async def _survey(self, urls: list[str], took: float, decided: Callable[[], bool], lookup_seconds: float) -> None:
        """The lookups of the other addresses may be as slow as that of the first."""
        left, changed = set(urls), Signal()

        async def ask(url: str) -> None:
            with contextlib.suppress(Exception):
                if (id := await self._ask(url)) != NO_CLUSTER:
                    self.answers[url] = id
            left.remove(url)
            changed.notify()

        tasks = [asyncio.create_task(ask(url)) for url in left]
        wait = 2 * lookup_seconds + min(max(SURVEY_SECONDS[0], 2 * took), SURVEY_SECONDS[1])
        try:
            await changed.until(lambda: not left or decided(), monotonic() + wait)
        finally:
            for task in tasks:
                task.cancel()

    def refusal(self) -> Error | None:
        """Returns WRONG_CLUSTER if only nodes of other clusters answer."""
        if not self.answers or self.id in self.answers.values():
            return None
        found = ', '.join(f'{url} is in cluster {id}' for url, id in self.answers.items())
        if not self.id:
            return Error('WRONG_CLUSTER', f'no cluster has most of the addresses: {found}; correct the addresses or set cluster_id, '
                         'and connect again')
        return Error('WRONG_CLUSTER', f'no node of cluster {self.id} answers: {found}; check the addresses, or connect again if the cluster '
                     'was replaced')
