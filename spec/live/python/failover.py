"""What must not delay a failover. For ../python_survival_spec.lua: failover.py NODE_PORT ADVERTISED_PORT"""
import asyncio
import concurrent.futures
import contextlib
import functools
import socket
import sys
import threading
import time
import unittest
from unittest.mock import patch

import tidelock

node_port, advertised_port = map(int, sys.argv[1:])
SLOW_SECONDS = 2  # more than twice the client's first patience


class Forwarder:
    """Is 'open', 'slow', 'silent' or 'dropping' for new connections."""

    def __init__(self, mode):
        self.mode, self.readers, self.writers, self.dropped = mode, [], [], asyncio.Semaphore(0)
        self.is_frozen, self.ignored = False, 0  # the requests that have arrived on frozen connections

    async def accept(self, reader, writer):
        self.readers.append(reader)
        self.writers.append(writer)
        if self.mode == 'dropping':
            writer.close()
            self.dropped.release()
        elif self.mode != 'silent':
            await asyncio.sleep(SLOW_SECONDS if self.mode == 'slow' else 0)
            node_reader, node_writer = await asyncio.open_connection('127.0.0.1', node_port)
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.gather(self.pump(reader, node_writer), self.pump(node_reader, writer))

    async def pump(self, reader, writer):
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while data := await reader.read(65536):
                if self.is_frozen:
                    self.ignored += reader in self.readers
                else:
                    writer.write(data)

    def drop(self, mode):
        self.mode = mode
        for writer in self.writers:
            writer.close()


class Failover(unittest.IsolatedAsyncioTestCase):
    async def forwarder(self, mode, port=0):
        forwarder = Forwarder(mode)
        server = await asyncio.start_server(forwarder.accept, '127.0.0.1', port)
        forwarder.port = server.sockets[0].getsockname()[1]
        self.addCleanup(server.close)
        self.addCleanup(forwarder.drop, 'dropping')
        return forwarder

    async def connect(self, address):
        """A call fails if this client waits for a silent address."""
        self.enterContext(patch('tidelock._link.PATIENCE_SECONDS', 600))
        db = await self.enterAsyncContext(tidelock.aio.connect(address, timeout=20))
        self.assertEqual(0, await db.c.count('none'))
        return db

    async def test_a_silent_member_address_does_not_delay_a_balancer(self):
        await self.forwarder('silent', advertised_port)
        balancer = await self.forwarder('open')
        db = await self.connect(f'127.0.0.1:{balancer.port}')
        balancer.drop('dropping')
        for _ in range(3):
            await asyncio.wait_for(balancer.dropped.acquire(), 20)
        balancer.mode = 'open'
        self.assertEqual(0, await db.c.count('none'))

    async def test_a_silent_given_address_does_not_delay_a_member(self):
        await self.forwarder('open', advertised_port)
        given = await self.forwarder('open')
        db = await self.connect(f'127.0.0.1:{given.port}')
        given.drop('silent')
        self.assertEqual(0, await db.c.count('none'))

    async def test_a_frozen_given_address_is_pinged_only_once(self):
        await self.forwarder('open', advertised_port)
        given, states = await self.forwarder('open'), asyncio.Queue()
        self.enterContext(patch('tidelock._link.PATIENCE_SECONDS', 3))
        await self.enterAsyncContext(tidelock.aio.connect(f'127.0.0.1:{given.port}', on_state=states.put_nowait))
        self.assertEqual('connected', await states.get())
        given.mode, given.is_frozen = 'silent', True
        self.assertEqual(['connecting', 'connected'], [await states.get(), await states.get()])
        self.assertEqual(1, given.ignored)

    async def test_a_slow_member_replaces_a_dead_given_address(self):
        await self.forwarder('slow', advertised_port)
        given = await self.forwarder('open')
        db = await self.enterAsyncContext(tidelock.aio.connect(f'127.0.0.1:{given.port}', timeout=60))
        self.assertEqual(0, await db.c.count('none'))
        given.drop('dropping')
        self.assertEqual(0, await db.c.count('none'))

    async def test_a_replaced_getaddrinfo_gets_the_arguments_that_asyncio_passes(self):
        original, hosts = socket.getaddrinfo, {('db.invalid', node_port): '127.0.0.1'}
        with patch.object(socket, 'getaddrinfo', lambda *args: original(hosts[args[:2]], *args[1:])):
            await self.connect(f'db.invalid:{node_port}')

    async def test_a_replaced_resolver_of_the_event_loop_is_used(self):
        async def resolve(name, port, **options):
            return socket.getaddrinfo('127.0.0.1', port, **options)

        with patch.object(asyncio.get_running_loop(), 'getaddrinfo', resolve):
            await self.connect(f'db.invalid:{node_port}')

    async def test_a_wrapper_around_the_resolver_of_the_event_loop_is_used(self):
        loop = asyncio.get_running_loop()
        original = loop.getaddrinfo

        @functools.wraps(original)
        async def resolve(name, port, **options):
            return await original('127.0.0.1', port, **options)

        with patch.object(loop, 'getaddrinfo', resolve):
            await self.connect(f'db.invalid:{node_port}')

    async def test_a_busy_executor_does_not_delay_a_lookup(self):
        loop, finish = asyncio.get_running_loop(), threading.Event()
        self.addCleanup(finish.set)
        loop.set_default_executor(concurrent.futures.ThreadPoolExecutor(1))
        loop.run_in_executor(None, finish.wait)
        await self.connect(f'localhost:{node_port}')

    async def test_hung_lookups_share_a_bounded_number_of_threads(self):
        finish = threading.Event()
        self.addCleanup(finish.set)
        with patch.object(socket, 'getaddrinfo', lambda *_, **__: finish.wait() and []):
            for names, expected in (['one'] * 100, 1), (range(100), 64):
                for name in names:
                    async with tidelock.aio.connect(f'{name}.invalid:1'):
                        for _ in range(3):  # the turns in which the client begins its lookup
                            await asyncio.sleep(0)
                threads = [thread for thread in threading.enumerate() if thread.name == 'tidelock lookup']
                self.assertEqual(expected, len(threads))
            finish.set()
            for thread in threads:
                thread.join()
        await self.connect(f'localhost:{node_port}')


class Threads(unittest.TestCase):
    def test_a_replaced_getaddrinfo_gets_keywords_from_the_blocking_client(self):
        original = socket.getaddrinfo
        with patch.object(socket, 'getaddrinfo', lambda name, port, **options: original('127.0.0.1', port, **options)):
            with tidelock.connect(f'db.invalid:{node_port}', timeout=20) as db:
                self.assertEqual(0, db.c.count('none'))

    def test_racing_threads_start_one_loop(self):
        start, before = tidelock._blocking._Loop, threading.enumerate()
        self.enterContext(patch.dict(tidelock._blocking._loops, clear=True))
        with patch('tidelock._blocking._Loop', lambda: time.sleep(0.05) or start()), concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda _: tidelock.connect(f'127.0.0.1:{node_port}').close(), range(8)))
        self.assertEqual(1, [thread.name for thread in threading.enumerate() if thread not in before].count('tidelock'))


unittest.main(argv=sys.argv[:1])
