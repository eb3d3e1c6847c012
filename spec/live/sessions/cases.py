"""cases.py CASE DIRECTORY ADDRESSES PID...: the cases of ../sessions_spec.lua."""
import asyncio
import json
import os
import signal
import sys
import time
import unittest.mock

import tidelock
from tidelock._connection import Connection

name, _, addresses, *pids = sys.argv[1:]
real_ask, refusals = Connection.ask, [1, 2]


async def busy_ask(self, name, args, *rest):
    """Refuses the first two attempts of the number 3, and all of the number 0, as a busy node would."""
    if name == 'journal.add' and ((n := json.loads(args)[1]) == 0 or n == 3 and refusals and refusals.pop()):
        await asyncio.sleep(0.001)
        raise tidelock.Error('BUSY', 'busy')
    return await real_ask(self, name, args, *rest)


Connection.ask = busy_ask


async def fails(call):
    try:
        await call
    except tidelock.Error:
        return
    raise AssertionError('the call succeeded')


async def order():
    async with tidelock.aio.connect(addresses, timeout=60) as db:
        def add(first, last):
            return [db.journal.add('py', n) for n in range(first, last + 1)]

        await asyncio.gather(*add(1, 10), db.batch([('journal.add', ['py', 11])]), *add(12, 20))
        await asyncio.gather(fails(db.call('journal.add', 'py', 0, timeout=0.2)), fails(db.journal.unknown()), *add(21, 30))

        session = await db.current_session()
        await db.call('tidelock.session_end', session.id)
        await asyncio.gather(*add(31, 40))
        assert not session.alive

        leader = int(pids[(await db.call('tidelock.ping'))['leader'] - 1])
        os.kill(leader, signal.SIGSTOP)
        try:
            await asyncio.gather(*add(41, 100))
        finally:
            os.kill(leader, signal.SIGCONT)
        assert (seen := await db.journal.all('py')) == list(range(1, 101)), seen


async def burst():
    """The answers exceed what a session keeps."""
    async with tidelock.aio.connect(addresses, timeout=60) as db:
        await asyncio.gather(*(db.journal.add('pyburst', n, 'x' * 2000) for n in range(1, 151)))
        seen = await db.journal.all('pyburst')
        assert (seen if '_' in (await db.current_session()).id else sorted(seen)) == list(range(1, 151)), seen


async def notice():
    losses = asyncio.Queue()
    async with tidelock.aio.connect(addresses, timeout=60, on_session_lost=lambda: losses.put_nowait(1)) as db:
        first = await db.current_session()
        assert first.alive
        with unittest.mock.patch('time.time', return_value=time.time() + 25):  # the machine has slept, and its monotonic clock stood still
            assert not first.alive
        await first.wait_lost()
        await losses.get()
        second = await db.current_session()
        assert second.alive and not first.alive
        await fails(db.call('tidelock.session_keep', first.id))
    assert second.lost.is_set() and losses.empty()


async def hold():
    db, leads = tidelock.aio.connect(addresses, timeout=60), asyncio.Event()
    claim = dict(acquire=lambda: db.election.enter('py', 'a'), holder=('election.leader', ['py']), release=lambda _: db.election.resign('py'))

    async def lead(held):
        leads.set()
        await held.wait_lost()

    for mistake, text in ({'holder': ('election.leader', {'group': 'py'})}, 'list of arguments'), ({'field': 'tokn'}, "no field 'tokn'"):
        with unittest.TestCase().assertRaisesRegex(TypeError, text):
            await db.while_holding(lead, **claim | mistake)
    with unittest.TestCase().assertRaisesRegex(RuntimeError, 'would wait for itself'):
        await db.while_holding(lambda _: db.while_holding(lead, **claim), **claim)
    first, second = await asyncio.gather(*(db.while_holding(lambda held: asyncio.sleep(0, held.token), **claim) for _ in range(2)))
    assert second > first
    assert await db.election.leader('py') is None
    with tidelock.connect(addresses, timeout=60) as blocking:
        other = dict(acquire=lambda: blocking.election.enter('nested', 'a'), holder=('election.leader', ['nested']))
        with unittest.TestCase().assertRaisesRegex(RuntimeError, 'would wait for itself'):
            blocking.while_holding(lambda _: blocking.while_holding(print, **other), **other)
        assert blocking.while_holding(lambda held: held.alive, **other)
    holding = asyncio.create_task(db.while_holding(lead, **claim, repeat=True))
    await leads.wait()
    await db.close()
    assert await holding is None


async def query():
    """A node answers a query without renewing the session that it names."""
    async def deployed_ask(self, name, args, *rest):  # as if the command had become a query
        return await real_ask(self, *(('journal.all', '["none"]') if name == 'journal.add' else (name, args)), *rest)

    Connection.ask, now = deployed_ask, time.time()
    async with tidelock.aio.connect(addresses, timeout=60, session_ttl=600) as db:
        session = await db.current_session()
        with unittest.mock.patch('time.time', return_value=now + 100):
            await db.journal.add('none', 1)
        with unittest.mock.patch('time.time', return_value=now + 560):
            assert not session.alive


asyncio.run(globals()[name]())
