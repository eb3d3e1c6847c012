"""For client_identity_spec.lua: identity.py CASE PORT_A PORT_B PORT_C READ_TOKEN_OF_A. A and B are clusters of dev."""
import asyncio
import contextlib
import os
import ssl
import sys
import unittest

import tidelock
from tidelock import aio
from tidelock._connection import Connection

name, A, B, C, token = sys.argv[1:6]
check = unittest.TestCase()


class Relay:
    """An address that leads to the given port. Without one it hangs, and with 'dead' it closes each connection."""

    async def start(self, port):
        self.port, self.writers = port, []
        self.server = await asyncio.start_server(self.serve, '127.0.0.1', 0)
        self.address = f'127.0.0.1:{self.server.sockets[0].getsockname()[1]}'
        return self

    async def serve(self, reader, writer):
        async def pump(source, target):
            with contextlib.suppress(OSError), contextlib.closing(target):
                while data := await source.read(65536):
                    target.write(data)

        self.writers.append(writer)
        if self.port == 'dead':
            writer.close()
        elif self.port:
            far_reader, far_writer = await asyncio.open_connection('127.0.0.1', self.port)
            await asyncio.gather(pump(reader, far_writer), pump(far_reader, writer))

    def lead_to(self, port):
        self.port = port
        for writer in self.writers:
            writer.transport.abort()


async def relays(*ports):
    return [await Relay().start(port) for port in ports]


def connect(given, **options):
    return aio.connect([one.address for one in given], timeout=30, discover=False, **options)


async def id_of(db, **options):
    return (await db.call('tidelock.ping', read='stale', **options))['cluster']


def fails(pattern):
    return check.assertRaisesRegex(tidelock.Error, pattern)


async def pinned(a, b):
    (other, own), sent, send = await relays(B, A), set(), Connection.send
    Connection.send = lambda self, *args: (f'{other.address}/' in self.url and sent.add(args[0]), send(self, *args))[1]
    assert await id_of(connect([other, own], cluster_id=a, token=token)) == a
    assert sent == {'tidelock.ping'}, sent
    os.environ['TIDELOCK_CLUSTER_ID'] = a
    with fails(f'WRONG_CLUSTER.*{a}.*{other.address}.*{b}'):
        await connect([other]).kv.set('k', 1)
    os.environ['TIDELOCK_CLUSTER_ID'] = ''
    check.assertRaisesRegex(ValueError, '16 hex', tidelock.connect, other.address)
    del os.environ['TIDELOCK_CLUSTER_ID']
    assert await id_of(connect([other])) == b
    for wrong in '', 'abc', '0' * 16:
        check.assertRaisesRegex(ValueError, '16 hex', tidelock.connect, own.address, cluster_id=wrong)


async def majority(a, b):
    assert await id_of(connect(await relays(B, A, None, A))) == a
    with fails('WRONG_CLUSTER'):
        await connect(await relays(A, B)).kv.set('k', 1)


async def keeps(a, b):
    first, second = await relays(A, A)
    db = connect([first, second])
    assert await id_of(db) == a
    first.lead_to(B)
    assert await id_of(db) == a
    second.lead_to('dead')
    while True:
        with fails('') as caught:
            await id_of(db, timeout=0.3)
        if caught.exception.code == 'WRONG_CLUSTER':
            break
    assert 'connect again' in caught.exception.message
    second.lead_to(A)
    assert await id_of(db) == a


async def replaced(a, b):
    both = await relays(A, A)
    db, fixed = connect(both), connect(both, cluster_id=a)
    assert [await id_of(db), await id_of(fixed)] == [a, a]
    for one in both:
        one.lead_to(B)
    assert await id_of(db) == b
    with fails('WRONG_CLUSTER'):
        await id_of(fixed)
    for old, new in (A, C), (C, A):
        only = await Relay().start(old)
        await id_of(stays := connect([only]))
        only.lead_to(new)
        with fails('WRONG_CLUSTER'):
            await id_of(stays)


async def visitor(a, b):
    address = f'127.0.0.1:{A}'
    with fails('DENIED.*the token reader'):
        tidelock.connect_visitor(address, token).kv.set('k', 1)
    with fails('DENIED.*the token reader'):
        await aio.connect_visitor(address, token).kv.set('k', 1)
    os.environ['TIDELOCK_TOKEN'] = token
    for module in tidelock, aio:
        for none in None, '', ' \n':
            with fails('DENIED'):
                module.connect_visitor(address, none)
            check.assertRaisesRegex(ValueError, 'token is empty', module.connect, address, token=none)
        for none in '', []:
            check.assertRaisesRegex(ValueError, 'addresses is empty', module.connect, none)
        check.assertRaises(TypeError, module.connect_visitor, address, token, ca=ssl.create_default_context())


async def main():
    await globals()[name](*[await id_of(aio.connect(f'127.0.0.1:{port}')) for port in (A, B)])
    os._exit(0)

asyncio.run(main())
