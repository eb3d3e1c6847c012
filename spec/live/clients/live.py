"""The cases of live_clients_spec.lua: python3 live.py CASE ADDRESS."""
import asyncio
import contextlib
import json
import sys
import urllib.request

import tidelock

case, address = sys.argv[1:]


def guest_token():
    request = urllib.request.Request(f'http://{address}/v1/guest', b'[]', {'Content-Type': 'application/json'})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
        return json.load(response)['token']


def guest(token=None):
    return tidelock.aio.connect(address, token=token or guest_token(), timeout=60)


async def sharing():
    async with guest() as db:
        same = [await db.live('board.count', 'key') for _ in range(70)]
        others = await asyncio.gather(*(db.live('board.count', f'key {i}') for i in range(69)), return_exceptions=True)
        assert [one.code for one in others if isinstance(one, tidelock.Error)] == ['BUSY'] * 6
        same.pop().close()
        [count] = await db.batch([('board.add', ['key'])])
        assert [one.value for one in same] == [count] * 69
    async with tidelock.aio.connect(address, timeout=60) as db:
        first = await db.live('board.cards')
        first.value.clear()
        assert len((await db.live('board.cards')).value) == 500


async def room():
    tidelock._streams.REFUSALS_MAX, tidelock._streams.ROOM_SECONDS, token = 1, 0.05, guest_token()
    async with guest(token) as db, guest(token) as other:
        live = await db.live('board.count', 'room')
        count, reconnect, connected = await live.next(), asyncio.Event(), db._link.connected

        async def held_back(deadline):
            await reconnect.wait()
            return await connected(deadline)

        db._link.connected = held_back
        db._link.move()
        places = []
        while len(places) < 64:
            with contextlib.suppress(tidelock.Error):  # the node may still count the query of the closed connection
                places.append(await other.live('board.count', f'other {len(places)}'))
        reconnect.set()
        [error] = await asyncio.gather(live.next(60), return_exceptions=True)
        assert error.code == 'BUSY' and not live.closed
        await db.board.add('any')
        places.pop().close()
        assert await live.next(60) == count


async def held():
    """A node that stalls answers before the query shows the command, so this repeats until one command needs no second request."""
    async with tidelock.aio.connect(address, timeout=60) as db:
        live, commands = await db.live('board.count', 'held in Python'), 0
        connection, names = await db._link.connected(float('inf')), []
        send = connection.send
        connection.send = lambda name, *rest: (names.append(name), send(name, *rest))[1]
        while names.count('tidelock.live_sync') == commands:
            assert await db.board.add('held in Python') == live.value
            commands += 1


async def together():
    async def write():
        while writing:
            await writer.call('board.raise')

    async with tidelock.aio.connect(address, timeout=60) as db, tidelock.aio.connect(address, timeout=60) as writer:
        lives, writing = [await db.live('board.slow' if key == 2 else 'board.count', key) for key in range(1, 6)], True
        writers = asyncio.gather(*(write() for _ in range(8)))
        for step in range(12):
            await lives[0].next(60)
            assert len({one.value for one in lives}) == 1, [one.value for one in lives]
            if step % 4 == 0:
                db._link.move()
                before = await writer.board.count(1)
                await db.call('board.raise')
                assert all(one.value > before for one in lives)
        writing = False
        await writers


asyncio.run(globals()[case]())
