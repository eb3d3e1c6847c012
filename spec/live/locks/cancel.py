"""Cancels while_holding at each of its steps, for ../locks_spec.lua. asyncio cancels a task once, and anyio at every wait."""
import asyncio
import contextlib
import contextvars
import itertools

import anyio
import tidelock
import uvloop

LONG = 600  # leases and sessions outlast a case, so it hangs if a claim stays


@contextlib.contextmanager
def by_asyncio():
    task = asyncio.current_task()
    with contextlib.suppress(asyncio.CancelledError):
        yield task.cancel
        raise AssertionError('the cancellation was lost')
    task.uncancel()


@contextlib.contextmanager
def by_anyio():
    with anyio.CancelScope() as scope:
        yield scope.cancel
        raise AssertionError('the cancellation was lost')


def connect():
    return tidelock.aio.connect(timeout=60, session_ttl=LONG)


async def hold(db, name, reach=lambda step: asyncio.sleep(0), ticket=True, **changes):
    """Takes a lock and releases it. Awaits `reach` at each step."""
    async def acquire():
        await reach('acquire')
        answer = await db.lock.acquire(name, 'ada', ttl=LONG * 1000, ticket=ticket)
        await reach('answer')
        return answer

    async def release(token):
        await reach('release')
        await db.lock.release(name, token)

    claim = dict(acquire=acquire, release=release, holder=('lock.serving', [name]), ticket=ticket)
    await db.while_holding(lambda _: reach('action'), **claim | changes)


def cancel_at(wanted, cancel):
    async def reach(step):
        if step == wanted:
            cancel()
            await asyncio.Future()

    return reach


async def hold_by_calls(db, name, wanted, cancel, ticket=True, **changes):
    """The form of the manual, in which `acquire` and `release` return calls of the client. Cancels at the wanted step."""
    def call(step, *args, **named):
        if step == wanted:
            asyncio.get_running_loop().call_soon(cancel)
        return getattr(db.lock, step)(name, *args, **named)

    claim = dict(acquire=lambda: call('acquire', 'ada', ttl=LONG * 1000, ticket=ticket), release=lambda token: call('release', token))
    await hold(db, name, cancel_at(wanted, cancel), ticket, **claim | changes)


async def ended(gate, session):
    try:
        while True:
            await gate.call('tidelock.session_keep', session.id)
    except tidelock.Error as error:
        assert error.code == 'SESSION_EXPIRED'


async def keeps_the_session(db, scope, name):
    session = await db.current_session()
    for step, ticket in itertools.product(('acquire', 'action', 'release'), (True, False)):
        with scope() as cancel:
            await hold_by_calls(db, name, step, cancel, ticket)
        assert await db.lock.holder(name) is None, step
        assert session.alive, step


async def is_cancelled_as_its_turn_comes(db, scope, name):
    with scope() as cancel:
        asyncio.get_running_loop().call_soon(cancel)
        await hold(db, name, timeout=60)


async def ends_the_session_if_the_claim_may_stay(gate, scope, name):
    async def lost(_):
        raise tidelock.Error('LOST', 'lost', False)

    def hangs():
        db._link.timeout = 0.01
        db._is_query = lambda *_: asyncio.Future()
        return hold_by_calls(db, f'{name} 5', 'acquire', cancel)

    faults = (lambda: hold_by_calls(db, f'{name} 1', 'acquire', cancel, release=None),
              lambda: hold_by_calls(db, f'{name} 2', 'acquire', cancel, release=lost),
              lambda: hold(db, f'{name} 3', cancel_at('answer', cancel)),
              lambda: hold(db, f'{name} 4', cancel_at('release', cancel)), hangs)
    for fault in faults:
        async with connect() as db:
            session = await db.current_session()
            with scope() as cancel:
                await fault()
            assert not session.alive
            await ended(gate, session)


async def releases_and_closes(gate, scope, name):
    with scope() as cancel:
        async with connect() as db:
            session = await db.current_session()
            await hold_by_calls(db, name, 'action', cancel, ticket=False)  # this lease would outlast the session
    await ended(gate, session)
    assert await gate.lock.holder(name) is None


async def shares_the_context_of_its_caller(db, name):
    last_step, resets = contextvars.ContextVar('last_step', default=None), []

    async def reach(step):
        assert last_step.get() == {'answer': 'acquire', 'action': 'answer', 'release': 'action'}.get(step), step
        resets.append(last_step.set(step))

    await hold(db, name, reach)
    assert last_step.get() == 'release'
    last_step.reset(resets[0])  # fails if `acquire` had a copy of the context


async def runs_in_the_task_of_its_caller(db, name):
    caller, lock = asyncio.current_task(), anyio.Lock()

    async def reach(step):
        assert asyncio.current_task() is caller, step
        if step == 'acquire':
            await lock.acquire()
        elif step == 'release':
            lock.release()  # only the task that took it can

    await hold(db, name, reach)
    assert not lock.locked()


async def lets_release_outlast_the_timeout(db, name):
    async def release(token):
        await asyncio.sleep(0.01)
        db._link.timeout = 60
        await db.lock.release(name, token)

    def shorten_and_cancel():
        db._link.timeout = 0
        cancel()

    session = await db.current_session()
    with by_asyncio() as cancel:
        await hold(db, name, cancel_at('action', shorten_and_cancel), release=release)
    assert session.alive and await db.lock.holder(name) is None


async def interrupts_the_code_of_the_program(db, scope, name):
    own = asyncio.Future()

    async def acquire():
        cancel()
        await own

    with scope() as cancel:
        await hold(db, name, acquire=acquire)
    assert own.cancelled()
    await hold(db, name)


async def keeps_the_session_if_the_lock_is_taken(db, scope, name):
    session = await db.current_session()
    await db.lock.acquire(name, 'bob', ttl=LONG * 1000)
    for ticket in True, False:
        with scope() as cancel:
            await hold_by_calls(db, name, 'acquire', cancel, ticket)
        assert session.alive and await db.lock.waiting(name) == 0


async def main(loop):
    cases = (keeps_the_session, keeps_the_session_if_the_lock_is_taken, interrupts_the_code_of_the_program,
             is_cancelled_as_its_turn_comes, ends_the_session_if_the_claim_may_stay, releases_and_closes)
    async with connect() as db:
        for case in shares_the_context_of_its_caller, runs_in_the_task_of_its_caller, lets_release_outlast_the_timeout:
            await case(db, loop)
        for case, scope in itertools.product(cases, (by_asyncio, by_anyio)):
            await asyncio.create_task(case(db, scope, f'{loop} {case.__name__} {scope.__name__}'))


for library in asyncio, uvloop:
    with asyncio.Runner(loop_factory=library.new_event_loop) as runner:
        runner.run(main(library.__name__))

if hasattr(asyncio, 'eager_task_factory'):  # from Python 3.12 on
    with asyncio.Runner() as runner:
        runner.get_loop().set_task_factory(asyncio.eager_task_factory)
        runner.run(main('eager'))
