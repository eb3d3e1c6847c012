"""For run.sh. TIDELOCK_TOKEN may only read, so a refused write shows that the node has got it."""
import asyncio
import contextlib
import os
import unittest

import tidelock
from tidelock import aio

check = unittest.TestCase()


async def sends(db: aio.Client) -> None:
    with check.assertRaisesRegex(tidelock.Error, 'the token reader'):
        await db.kv.set('a', 1)


async def redirect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer):
        await reader.readuntil(b'\r\n\r\n')
        writer.write(b'HTTP/1.1 302 Found\r\nLocation: ws://192.0.2.1:7301/v1/socket\r\n\r\n')


async def main() -> None:
    for module in tidelock, aio:
        check.assertRaisesRegex(tidelock.Error, 'without TLS.*insecure', module.connect)
    check.assertRaisesRegex(tidelock.Error, 'the token reader', tidelock.connect(insecure=True).kv.set, 'a', 1)
    for insecure in False, True:
        await sends(db := aio.connect('127.0.0.1:7301', insecure=insecure))
        assert len(db._link.urls) == 1 + insecure
    async with await asyncio.start_server(redirect, '127.0.0.1', 7400):
        with check.assertRaisesRegex(tidelock.Error, 'NO_LEADER.*redirect'):
            await aio.connect('127.0.0.1:7400', timeout=2).kv.set('a', 1)
    del os.environ['TIDELOCK_TOKEN']
    await aio.connect().kv.set('a', 1)
    os._exit(0)

asyncio.run(main())
