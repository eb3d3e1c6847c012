"""What is particular to Python. spec/live/conformance covers the behaviour under faults, which all clients share."""
import asyncio
import concurrent.futures
import gc
import logging
import os
import pickle
import signal
import socket
import subprocess
import sys
import threading
import time
import unittest
import unittest.mock

import tidelock

# unittest runs asyncio in debug mode, which reports every step that a busy machine delays.
logging.getLogger('asyncio').addFilter(lambda record: not record.getMessage().startswith('Executing '))


def program(source):
    return subprocess.Popen([sys.executable, '-W', 'error', '-c', 'import tidelock\n' + source], text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)


class Blocking(unittest.TestCase):
    def setUp(self):
        self.db = self.enterContext(tidelock.connect(timeout=60))

    def refused(self, code, call, *args):
        with self.assertRaises(tidelock.Error) as caught:
            call(*args)
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((code, True), (error.code, error.definite), error)

    def test_values_come_back_unchanged(self):
        value = [b'\xff\0', 'é"\n', 2 ** 53, 0.1, {'$base64': 'AA=='}, {'$map': [1]}, {b'\xfe': {'a': b'\xfd'}}]
        self.assertEqual(value, self.db.box.echo(value))

    def test_keywords_name_declared_arguments(self):
        self.db.kv.set('named', 'first')
        self.refused('EXISTS', lambda: self.db.kv.set('named', value='second', nx=True))
        self.assertEqual({'id': 1, 'title': 'x'}, self.db.box.bind(1, title='x'))
        self.assertEqual({'id': 1, 'title': 'x', 'more': 2}, self.db.box.bind(1, None, 'x', more=2))
        self.assertEqual({'id': 1, 'meta': {'title': 'x'}}, self.db.box.bind(1, {'title': 'x'}))
        with self.db.box.bind.live(1, title='x') as named, self.db.box.bind.live(1, {'title': 'x'}) as placed:
            self.assertEqual(({'id': 1, 'title': 'x'}, {'id': 1, 'meta': {'title': 'x'}}), (named.next(60), placed.next(60)))
        self.refused('BAD_ARGS', lambda: self.db.box.rest(1, title='x'))
        self.assertEqual({'a': 1}, self.db.box.echo(a=1))

    def test_bad_arguments_fail_definitely(self):
        for value in (float('nan'), {1}, {1: 2}, '\ud800', 2 ** 53 + 1):
            with self.subTest(value=value):
                self.refused('BAD_ARGS', self.db.kv.set, 'a', value)
        self.refused('TOO_LARGE', self.db.kv.set, 'a', 'é' * 2 ** 20)
        self.assertRaisesRegex(tidelock.Error, 'larger than 2 MiB as JSON', self.db.call, 'tidelock.deploy', {}, 'x' * 2 ** 21)
        self.assertRaisesRegex(tidelock.Error, 'UNKNOWN_COMMAND: there is no command or query', self.db.kv.nothing)
        self.refused('UNKNOWN_COMMAND', self.db.nothing.get)
        self.refused('UNKNOWN_COMMAND', self.db.live, 'kv.nothing')

    def test_a_worker_keeps_its_client_and_survives_any_exception_or_result(self):
        def handle(name, task):
            if name == 'exit':
                sys.exit()
            if name == 'status':
                raise tidelock.TaskError(503, 'unavailable')
            return next(iter(())) if name == 'stop' else {'huge': 2 ** 64, 'surrogate': '\ud800'}.get(name, 'fine')

        wanted = {'exit': 'WORKER_ERROR', 'stop': 'WORKER_ERROR', 'huge': 'BAD_RESULT', 'surrogate': 'BAD_RESULT', 'status': 'BAD_RESULT',
                  'last': 'fine'}
        with self.db.watch('box.done') as done, tidelock.connect().work('box.job', handle) as worker, self.assertLogs('tidelock'):
            gc.collect()
            for name in wanted:
                self.db.box.order('job', name)
            self.assertEqual(wanted, dict(done.next(60)[2:] for _ in wanted))
        worker.wait()

    def test_a_service_with_its_own_dispatch_gets_commands(self):
        self.assertEqual(('command', 'query'), (self.db.open.any(), self.db.call('open.any', read='linearizable')))

    def test_threads_share_a_client(self):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            self.assertEqual(list(range(1, 101)), sorted(pool.map(lambda _: self.db.kv.incr(key='threads'), range(100))))

    def test_a_live_query_keeps_the_latest_result_and_survives_a_service_error(self):
        live = self.db.kv.get.live(key='latest')
        self.refused('NOT_FOUND', live.next, None)
        for n in range(3):
            self.db.kv.set('latest', n)
            self.assertEqual(n, live.value)
        self.assertEqual(2, live.next(0))
        self.assertRaises(TimeoutError, live.next, 0)
        self.db.close()
        self.assertEqual([], list(live))
        self.refused('CLOSED', self.db.kv.get, 'latest')

    def test_a_slow_watch_is_bounded_and_loses_nothing(self):
        watch = self.db.watch('box.item')
        with self.db.watch('box.item', prefix='59') as last:
            for first in range(0, 60, 20):
                self.db.box.emit(first, 20, 100_000)
            last.next(60)
        self.assertLess(int(watch.value.key), 45)
        self.assertEqual(list(range(60)), [int(watch.next(60).key) for _ in range(60)])

    def test_an_unreadable_authority_is_named(self):
        with self.assertRaises(FileNotFoundError) as caught:
            tidelock.connect(ca='missing.crt')
        self.assertRegex(caught.exception.__notes__[0], "'missing.crt': set ca")

    def test_tls_is_verified_and_never_downgraded(self):
        self.assertRaises(ValueError, tidelock.connect, 'http://' + os.environ['TIDELOCK_TO'])
        with tidelock.connect(ca='system') as db, self.assertRaises(tidelock.Error) as caught:
            for _ in range(600):
                try:
                    db.call('kv.get', 'a', timeout=0.1)
                except tidelock.Error as error:
                    if 'CERTIFICATE_VERIFY_FAILED' in error.message:
                        raise
        self.assertTrue(caught.exception.definite)

    def test_an_empty_variable_is_refused(self):
        for name in 'TIDELOCK_TO', 'TIDELOCK_TLS_CA':
            with unittest.mock.patch.dict(os.environ, {name: ''}):
                self.assertRaisesRegex(ValueError, name + ' is empty', tidelock.connect)

    def test_a_missing_ca_is_explained(self):
        without_ca = {name: value for name, value in os.environ.items() if name != 'TIDELOCK_TLS_CA'}
        with unittest.mock.patch.dict(os.environ, without_ca, clear=True), tidelock.connect() as db:
            def errors():
                for _ in range(600):
                    try:
                        db.call('kv.get', 'a', timeout=0.1)
                    except tidelock.Error as error:
                        yield error.message
            self.assertTrue(any('connect with TLS' in message for message in errors()))

    def test_the_proxy_of_the_environment_is_not_used(self):
        with socket.socket() as closed:
            closed.bind(('127.0.0.1', 0))
            with unittest.mock.patch.dict(os.environ, https_proxy='http://127.0.0.1:%d' % closed.getsockname()[1], no_proxy=''):
                self.assertEqual(1, tidelock.connect(timeout=60).box.echo(1))

    def test_ctrl_c_interrupts_a_wait_and_the_exit_ends_the_session(self):
        child = program('import signal\nsignal.signal(signal.SIGINT, signal.default_int_handler)\n'
                        'db = tidelock.connect(timeout=60, session_ttl=3600)\nwatch = db.watch("kv")\n'
                        'try:\n print(db.box.session(), flush=True)\n next(watch)\nexcept KeyboardInterrupt:\n print(db.box.echo("on"))')
        session = child.stdout.readline().strip()
        child.send_signal(signal.SIGINT)
        self.assertEqual(('on\n', ''), child.communicate(timeout=60))
        self.assertIn(True, self.db.box.ended.live(session))

    def test_an_interrupted_call_is_cancelled(self):
        cancelled = threading.Event()

        def interrupt(*_):
            signal.signal(signal.SIGUSR1, signal.SIG_IGN)
            raise KeyboardInterrupt

        async def hang(*args, **options):
            try:
                while True:  # Python misses a signal that comes just before a thread blocks
                    signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
                    await asyncio.sleep(0.01)
            finally:
                cancelled.set()

        signal.signal(signal.SIGUSR1, interrupt)
        with unittest.mock.patch.object(self.db._client, 'call', hang):
            self.assertRaises(KeyboardInterrupt, self.db.box.echo, 1)
        self.assertTrue(cancelled.wait(60))

    def test_a_cancelled_call_raises_an_ordinary_exception(self):
        with unittest.mock.patch.object(self.db._client, 'call', side_effect=asyncio.CancelledError):
            self.assertRaises(concurrent.futures.CancelledError, self.db.box.echo, 1)

    def test_close_returns_after_on_state(self):
        states = []
        tidelock.connect(on_state=lambda state: (time.sleep(0.01), states.append(state))).close()
        self.assertEqual(['closed'], states[-1:])

    def test_a_thread_connects_after_the_main_thread_has_ended(self):
        child = program('import os, threading\ndef work():\n threading.main_thread().join()\n'
                        ' print(tidelock.connect(os.environ["TIDELOCK_TO"].replace("127.0.0.1", "localhost"), timeout=60).box.echo(1))\n'
                        'threading.Thread(target=work).start()')
        self.assertEqual(('1\n', ''), child.communicate(timeout=90))


async def collect(live, seen):
    async for value in live:
        seen.append(value)


class Asyncio(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(tidelock.aio.connect(timeout=60))

    async def test_more_commands_at_once_than_a_session_stores(self):
        self.assertEqual(list(range(1, 1201)), sorted(await asyncio.gather(*(self.db.kv.incr('many') for _ in range(1200)))))

    async def test_more_bytes_of_results_at_once_than_a_session_stores(self):
        results = await asyncio.gather(*(self.db.call('box.large', 10 ** 6, timeout=30) for _ in range(12)))
        self.assertEqual([10 ** 6] * 12, [len(result) for result in results])

    async def test_cancelling_at_any_step_harms_no_other_task(self):
        watch = await self.db.watch('box.item')
        received = []
        for steps in range(30):
            tasks = [asyncio.create_task(work) for work in (self.db.kv.incr('cancelled'), watch.next())]
            emit = asyncio.create_task(self.db.box.emit(steps, 1, 1))
            for _ in range(steps * steps):
                await asyncio.sleep(0)
            for task in tasks:
                task.cancel()
            await emit
            received += [one for one in await asyncio.gather(*tasks, return_exceptions=True) if isinstance(one, tidelock.Event)]
        while len(received) < 30:
            received.append(await watch.next(60))
        self.assertEqual(list(range(30)), [int(event.key) for event in received])

    async def test_a_consumer_sees_a_write_before_its_caller_continues(self):
        seen = []
        await self.db.kv.set('own', 0)
        consumer = asyncio.create_task(collect(self.db.live('kv.get', 'own'), seen))
        for _ in range(5):
            self.assertEqual(await self.db.kv.incr('own'), seen[-1])
        await self.db.close()
        await consumer

    async def test_a_consumer_runs_first_when_its_result_has_arrived_behind_the_answer(self):
        seen = []
        await self.db.kv.set('behind', 0)
        consumer = asyncio.create_task(collect(await self.db.live('kv.get', 'behind'), seen))
        connection = await self.db._link.connected(float('inf'))
        connection.on_step, step = lambda _: None, connection.on_step
        run = self.db._sequencer.run

        async def answered_with_the_step(*args):
            result, index = await run(*args)
            await connection.ask('tidelock.live_sync', f'[{index}]', {}, time.monotonic() + 60)
            connection.synced = index
            step(connection)
            return result, index

        with unittest.mock.patch.object(self.db._sequencer, 'run', answered_with_the_step):
            self.assertEqual(await self.db.kv.incr('behind'), seen[-1])
        await self.db.close()
        await consumer

    async def test_a_handler_is_cancelled_at_its_timeout_and_when_the_client_closes(self):
        started = asyncio.Queue()

        async def handle(name, task):
            started.put_nowait(task)
            try:
                await asyncio.Future()
            except asyncio.CancelledError:
                return task.signal.is_set()

        async with self.db.watch('box.done') as done, self.db.work('box.brief', handle):
            await self.db.box.order('brief', 'late')
            self.assertEqual(('late', True), (await done.next(None))[2:])
        worker = self.db.work('box.job', handle)
        await self.db.box.order('job', 'abandoned')
        _, task = await started.get(), await started.get()
        await self.db.close()
        await worker.wait()
        self.assertTrue(task.signal.is_set())
        async with tidelock.aio.connect(timeout=60) as db, db.watch('box.done') as done:
            await db.box.tasks.cancel(task.id)
            self.assertEqual(('abandoned', 'CANCELLED'), (await done.next(60))[2:])

    async def test_leaving_a_loop_ends_its_stream(self):
        async for _ in self.db.live('box.echo', 1):
            break
        await self.db.box.echo(1)
        self.assertEqual(set(), self.db._subscriptions)


unittest.main()
