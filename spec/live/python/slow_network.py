"""What keeps the client right on a slow network. For ../python_client_spec.lua; needs no node."""
import asyncio
import json
import socket as sockets
import unittest.mock

import uvloop
import websockets
from tidelock._connection import dial
from tidelock._lookups import Found

DRAINED = unittest.mock.Mock(is_closing=lambda: False, get_write_buffer_size=lambda: 0)


async def notices_part_of_an_answer():
    async def answer(socket):
        await socket.recv()
        socket.transport.write(b'\x81\x10[1,')  # 3 of a frame's 16 bytes
        socket.transport.close()

    async with websockets.serve(answer, '127.0.0.1', 0) as server:
        connection = await dial('ws://127.0.0.1:%d' % server.sockets[0].getsockname()[1], Found(['127.0.0.1']), None, 60)
        connection.heard_at = 0
        connection.send('tidelock.ping', '[]', {})
        await connection.closed.until(lambda: not connection.open)
        assert connection.heard_at > 0


async def queues_behind_part_of_a_request():
    received = asyncio.Queue()

    async def collect(socket):
        while (message := json.loads(await socket.recv()))[2] != 'end':
            received.put_nowait(message[2:4])
        received.put_nowait(None)
        await socket.wait_closed()

    async with websockets.serve(collect, '127.0.0.1', 0, max_size=None) as server:
        connection = await dial('ws://127.0.0.1:%d' % server.sockets[0].getsockname()[1], Found(['127.0.0.1']), None, 60)
        connection._socket.transport.get_extra_info('socket').setsockopt(sockets.SOL_SOCKET, sockets.SO_SNDBUF, 2 ** 16)
        large = 'é' * 2 ** 20
        assert connection.forget(connection.send('large', f'["{large}"]', {})), 'an idle connection writes at once'
        assert not connection.forget(connection.send('withdrawn', '[]', {}))
        connection.send('queued', '[]', {})
        with unittest.mock.patch.object(connection._socket, 'transport', DRAINED):
            connection.send('later', '[]', {})
        connection.send('end', '[]', {})
        assert [await received.get() for _ in range(4)] == [['large', [large]], ['queued', []], ['later', []], None]
        connection.close()
        assert not connection.forget(connection.send('closed', '[]', {}))


for library in asyncio, uvloop:
    with asyncio.Runner(loop_factory=library.new_event_loop) as runner:
        runner.run(notices_part_of_an_answer())
        runner.run(queues_behind_part_of_a_request())
