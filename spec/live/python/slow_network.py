"""What keeps the client from taking a slow network for a hung node. For ../python_client_spec.lua; needs no node."""
import asyncio

import uvloop
import websockets
from tidelock._connection import dial
from tidelock._lookups import Found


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


for library in asyncio, uvloop:
    with asyncio.Runner(loop_factory=library.new_event_loop) as runner:
        runner.run(notices_part_of_an_answer())
