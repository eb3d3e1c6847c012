"""Holds the lock `door` until its input ends, and fails if it has lost it: holder.py blocking|asyncio ADDRESSES"""
import asyncio
import sys

import tidelock

mode, addresses = sys.argv[1:]


def door(db, ttl):
    return dict(acquire=lambda: db.lock.acquire('door', mode, ttl, wait=True), holder=('lock.holder', ['door']),
                renew=lambda token: db.lock.renew('door', token), release=lambda token: db.lock.release('door', token))


def action(held):
    print(held.token, flush=True)
    sys.stdin.read()
    return held.alive


async def main():
    async with tidelock.aio.connect(addresses, session_ttl=120) as db:
        assert await db.while_holding(lambda held: asyncio.to_thread(action, held), **door(db, 120_000))


if mode == 'asyncio':
    asyncio.run(main())
else:
    with tidelock.connect(addresses) as db:
        assert db.while_holding(action, **door(db, 3000))
