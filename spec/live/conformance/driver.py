"""Drives the blocking Python client, which wraps the one for asyncio, or another worker; see README.md.

driver.py blocking | asyncio | command BINARY SOCKET
"""
import asyncio
import atexit
import contextlib
import json
import os
import re
import select
import socketserver
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
import tidelock


def described(error):
    return {'code': error.code, 'definite': error.definite, 'data': error.data}


def until(condition, pause=0.005, seconds=30):
    end = time.monotonic() + seconds
    while not condition() and time.monotonic() < end:
        time.sleep(pause)
    return condition()


class Driver:
    db = None
    changed = threading.Condition()

    def connect(self, addresses, timeout, ttl, token, ca=None, worker=False, discover=True, login=None, **pin):
        self.connected = addresses, timeout, ttl, token, ca
        if self.db:
            self.db.close()
        self.live, self.streams, self.held = None, {}, []
        if login:
            def token(_):
                return subprocess.check_output(login, shell=True, text=True)
        options = pin | ({'token': token} if token else {})
        self.db = tidelock.connect(addresses, ca=ca, timeout=timeout / 1000, session_ttl=ttl / 1000, discover=discover, **options)

    def consume(self, items, stream):
        try:
            for item in items:
                with self.changed:
                    stream['items'].append(item)
                    self.changed.notify()
        except tidelock.Error as error:
            with self.changed:
                stream['error'] = described(error)
                self.changed.notify()

    def follow(self, key):
        self.live, events = self.db.live('c.count', key), self.db.watch('c.added', prefix=key)
        self.streams = {'live': {'items': [self.live.next()]}, 'watch': {'items': []}}
        for name, items in ('live', self.live), ('watch', (event.data for event in events)):
            threading.Thread(target=self.consume, args=(items, self.streams[name]), daemon=True).start()

    def lives(self, key, count, close=False):
        errors = []

        def start(i):
            try:
                live = self.db.live('c.count', f'{key}_{"closed" if close else i}')
                live.close() if close else self.held.append(live)
            except tidelock.Error as error:
                errors.append(described(error))

        with ThreadPoolExecutor(16) as pool:
            list(pool.map(start, range(count)))
        errors += [{'code': 'ENDED'} for live in self.held if live.closed]
        return {'errors': errors}

    def call(self, name, args, count, width=4):
        def once(_):
            try:
                value = self.db.call(name, *args)
            except tidelock.Error as error:
                return {'error': described(error)}
            return {'value': value, 'live': self.live and self.live.value}

        with ThreadPoolExecutor(width) as pool:
            return {'results': list(pool.map(once, range(count)))}

    def collect(self, last, timeout):
        with self.changed:
            self.changed.wait_for(lambda: all('error' in one or one['items'][-1:] == [last] for one in self.streams.values()), timeout / 1000)
        return self.streams

    def handle(self, input, task):
        seen = self.seen
        with self.changed:
            seen['attempts'].append({'n': input['n'], 'key': task.key, 'attempt': task.attempt})
            seen['running'] += 1
            seen['peak'] = max(seen['peak'], seen['running'])
        if 'crash' in input:
            self.crash()
            self.start_worker()
            seen[f'crashed{task.attempt}'] = True
        for value in range(input.get('count', 0)):
            task.progress(value + 1)
        if 'progress_bytes' in input:
            task.progress('x' * input['progress_bytes'])
        until(lambda: 'hang' not in input or seen.get(input['hang']), 0.05)
        until(lambda: 'wait' not in input or task.signal.is_set() or seen.get(input['wait']))
        with self.changed:
            seen['running'] -= 1
            seen['finished'] += 1
        if 'wait' in input and task.signal.is_set():
            return seen.setdefault('aborted', 'aborted')
        if 'last' in input:
            task.progress(input['last'])
        seen[f'returned{input["n"]}'] = True
        if 'data_bytes' in input:
            input['fail']['data'] = 'x' * input['data_bytes']
        if 'fail' in input:
            raise tidelock.TaskError(message='no' * 2_000_000, **input['fail'])
        if 'raise' in input:
            raise tidelock.Error('DENIED', 'it broke', definite=True)
        if 'nested' in input:
            return json.loads('[' * input['nested'] + '1' + ']' * input['nested'])
        return set() if 'unencodable' in input else 'x' * input['bytes'] if 'bytes' in input else input.get('result')

    def worker_options(self):
        errors = self.seen['errors']
        if self.seen['prints']:
            return {'concurrency': self.seen['concurrency']}
        return {'concurrency': self.seen['concurrency'],
                'on_error': lambda error, task: errors.append({'code': getattr(error, 'code', None), 'message': str(error)})}

    def start_worker(self):
        self.worker = self.db.work(self.seen['name'], self.handle, **self.worker_options())

    def crash(self):
        self.connect(*self.connected)

    def work(self, name, concurrency, prints=False):
        self.seen = {'name': name, 'concurrency': concurrency, 'attempts': [], 'errors': [], 'running': 0, 'finished': 0, 'peak': 0,
                     'prints': prints}
        self.start_worker()

    def progress(self, attempts=0, finished=0, errors=0, code=None, open=False, flag=None, forget=False, timeout=30000):
        seen = self.seen
        seen['open'] = seen.get('open') or open
        if forget:
            seen['errors'].clear()
        reached = until(lambda: len(seen['attempts']) >= attempts and seen['finished'] >= finished and (not flag or flag in seen)
                        and sum(code in (None, error['code']) for error in seen['errors']) >= errors, seconds=timeout / 1000)
        return {'late': not reached, 'errors': seen['errors']}

    def stop(self):
        with ThreadPoolExecutor(1) as pool:
            stopped = pool.submit(self.worker.stop)
            until(lambda: self.worker._worker._stopping)
            self.seen['open'] = True
            stopped.result()
        return self.seen


class AsyncioDriver(Driver):
    """Its handler outlives a cancellation for as long as the blocking one runs."""

    async def handle_async(self, input, task):
        running = asyncio.ensure_future(tidelock._blocking._in_thread(lambda: self.handle(input, task)))
        while not running.done():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.wait([running])
        return running.result()

    def start_worker(self):
        async def start():
            return self.db._client.work(self.seen['name'], self.handle_async, **self.worker_options())

        self.worker = tidelock._blocking.Worker(self.db._loop, self.db._loop.run(start))


class CommandDriver(Driver):
    """Runs `tidelock work`. Its command, attempt.py, passes each attempt to the handler here."""
    process = None

    def __init__(self, binary, socket_path):
        self.binary, self.socket_path = binary, socket_path
        server = socketserver.ThreadingUnixStreamServer(socket_path, lambda connection, *_: self.serve(connection))
        server.daemon_threads = True
        server.socket.listen(100)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        atexit.register(self.crash)

    def serve(self, connection):
        input, key, attempt = json.loads(connection.makefile().readline())
        killed = SimpleNamespace(is_set=lambda: bool(select.select([connection], [], [], 0)[0]))
        task = SimpleNamespace(key=key, attempt=attempt, signal=killed,
                               progress=lambda value: connection.sendall(f'>{json.dumps(value)}\n'.encode()))
        try:
            status, output = 0, json.dumps(self.handle(input, task))
        except tidelock.TaskError as error:  # a command that writes over 1 MiB is killed before it can exit
            data = error.data[:1_000_000] if error.data else None
            status, output = 75 if error.retry else 65, json.dumps({'code': error.code, 'data': data})
        except Exception as error:
            status, output = int(not isinstance(error, TypeError)), 'not JSON'
        with contextlib.suppress(OSError):
            connection.sendall(f'{status}\n{output}'.encode())

    def connect(self, addresses, token, **_):
        self.crash()
        self.environment = {**os.environ, 'TIDELOCK_TO': ','.join(addresses), 'TIDELOCK_TOKEN': token}

    def crash(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def start_worker(self):
        def listen(lines, errors):
            for line in lines:
                errors.append({'code': (re.findall(r'([A-Z_]+): ', line) or [None])[0], 'message': line})

        command = [sys.executable, '-SI', os.path.join(os.path.dirname(__file__), 'attempt.py'), self.socket_path]
        self.process = subprocess.Popen([self.binary, 'work', self.seen['name'], f'--concurrency={self.seen["concurrency"]}', '--', *command],
                                        env=self.environment, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        self.listener = threading.Thread(target=listen, args=(self.process.stderr, self.seen['errors']), daemon=True)
        self.listener.start()

    def stop(self):
        self.process.terminate()
        self.seen['open'] = True
        self.process.wait()
        self.listener.join()
        until(lambda: not self.seen['running'])
        return self.seen


driver = {'blocking': Driver, 'asyncio': AsyncioDriver, 'command': CommandDriver}[sys.argv[1]](*sys.argv[2:])
for line in sys.stdin:
    request = json.loads(line)
    print(json.dumps(getattr(driver, request.pop('op'))(**request) or {}), flush=True)
