"""Closes or cancels clients at random moments, and counts what they leave. closing.py ADDRESS NODE_PID FIRST_SEED LAST_SEED

It freezes the node, and kills it in the end.
"""
import asyncio
import contextlib
import gc
import os
import random
import signal
import sys
import time

import tidelock

address, pid, first_seed, last_seed = sys.argv[1], *map(int, sys.argv[2:])
CLIENTS = 24
SETTLE_SECONDS = 20
OPTIONS = {'timeout': 600, 'session_ttl': 600}  # so that nothing ends by itself


async def turns(count):
    """The pause lets the node answer between two turns of the loop, so that each step of a handshake gets its own turn."""
    for _ in range(count):
        time.sleep(0.0003)
        await asyncio.sleep(0)


async def stubborn_token(old):
    with contextlib.suppress(asyncio.CancelledError):
        await turns(5)
    return os.environ.get('TIDELOCK_TOKEN', '')


async def use(db):
    with contextlib.suppress(tidelock.Error):
        db.live('c.count', 'key')
        db.watch('c.added')
        while True:
            await db.c.add('key')


async def work_late(db, delay):
    await turns(delay)
    with contextlib.suppress(tidelock.Error):
        db.work('jobs.asyncio', print, on_error=lambda *_: None)


async def asyncio_life(rng):
    token = rng.choice([{}, {}, {'token': stubborn_token}])
    addresses = rng.choice([[address], [address.replace('127.0.0.1', 'localhost'), address]])
    moment, cancellations = rng.randrange(rng.choice([30, 150])), rng.randrange(3)
    db = tidelock.aio.connect(addresses, **token, **OPTIONS)

    async def own():
        async with db:
            await use(db)

    owner = asyncio.create_task(own())
    worker = asyncio.create_task(work_late(db, rng.choice([0, moment + 2])))
    await turns(1 + moment)
    for _ in range(cancellations):  # the second one interrupts close()
        owner.cancel()
        await turns(1)
    if not cancellations:
        await db.close()
    await asyncio.wait([owner, worker])
    assert db.state == 'closed'
    return db  # so that the garbage collector does not tidy up


def blocking_life(seconds):
    with tidelock.connect(address, **OPTIONS) as db:
        db.work('jobs.python', print, on_error=lambda *_: None)
        with contextlib.suppress(tidelock.Error):
            db.call('c.add', 'key', timeout=seconds)
    return db


def census(loops):
    return {'descriptors': len(os.listdir('/proc/self/fd')),
            'tasks': sorted(task.get_coro().__qualname__ for loop in loops for task in asyncio.all_tasks(loop)),
            'timers': [repr(timer) for loop in loops for timer in list(loop._scheduled) if not timer.cancelled()]}


async def trial(seed, fault, loops):
    rng, before = random.Random(f'{seed} {fault}'), census(loops)
    lives = [asyncio_life(random.Random(rng.random())) for _ in range(CLIENTS)]
    lives += [asyncio.to_thread(blocking_life, rng.uniform(0.001, 0.05)) for _ in range(2)]
    ended = asyncio.gather(*lives)
    await turns(rng.randrange(60))
    os.kill(pid, fault)
    clients, gives_up = await ended, time.monotonic() + SETTLE_SECONDS
    while (after := census(loops)) != before:
        if time.monotonic() > gives_up:
            print(f'seed {seed}, {fault.name}: {len(clients)} closed clients turned {before} into {after}', flush=True)
            os._exit(1)
        await asyncio.sleep(0.01)


async def main():
    with tidelock.connect(address, timeout=60) as db:  # starts the shared loop, which stays
        db.c.count('key')
    loops = [asyncio.get_running_loop(), db._loop]
    while asyncio.all_tasks(db._loop):
        await asyncio.sleep(0.01)
    db._loop.run(lambda: turns(3))
    gc.disable()
    for seed in range(first_seed, last_seed + 1):
        for fault in signal.SIGCONT, signal.SIGSTOP:
            await trial(seed, fault, loops)
        os.kill(pid, signal.SIGCONT)
    await trial(last_seed, signal.SIGKILL, loops)
    print('nothing is left')


asyncio.run(main())
