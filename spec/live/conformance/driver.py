"""Drives the blocking Python client, which wraps the one for asyncio; see README.md."""
import json
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
import tidelock


def described(error):
    return {'code': error.code, 'definite': error.definite, 'data': error.data}


def until(condition):
    end = time.monotonic() + 30
    while not condition() and time.monotonic() < end:
        time.sleep(0.005)


class Driver:
    db = None
    changed = threading.Condition()

    def connect(self, addresses, timeout, ttl, token, ca=None):
        if self.db:
            self.db.close()
        self.live, self.streams = None, {}
        self.db = tidelock.connect(addresses, token=token, ca=ca, timeout=timeout / 1000, session_ttl=ttl / 1000)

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

    def call(self, name, args, count):
        def once(_):
            try:
                value = self.db.call(name, *args)
            except tidelock.Error as error:
                return {'error': described(error)}
            return {'value': value, 'live': self.live and self.live.value}

        with ThreadPoolExecutor(4) as pool:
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
        until(lambda: 'wait' not in input or task.signal.is_set() or seen.get(input['wait']))
        with self.changed:
            seen['running'] -= 1
        if task.signal.is_set():
            return seen.setdefault('aborted', 'aborted')
        if 'fail' in input:
            raise tidelock.TaskError(message='no' * 2_000_000, **input['fail'])
        if 'raise' in input:
            raise tidelock.Error('DENIED', 'it broke', definite=True)
        if 'nested' in input:
            return json.loads('[' * input['nested'] + '1' + ']' * input['nested'])
        return set() if 'unencodable' in input else 'x' * input['bytes'] if 'bytes' in input else input.get('result')

    def work(self, name, concurrency):
        self.seen, self.errors = {'attempts': [], 'running': 0, 'peak': 0}, []
        self.worker = self.db.work(name, self.handle, concurrency=concurrency, on_error=lambda error, task: self.errors.append(error))

    def progress(self, attempts=0, errors=0, open=False, aborted=False):
        self.seen['open'] = self.seen.get('open') or open
        until(lambda: len(self.seen['attempts']) >= attempts and len(self.errors) >= errors and (not aborted or 'aborted' in self.seen))

    def stop(self):
        with ThreadPoolExecutor(1) as pool:
            stopped = pool.submit(self.worker.stop)
            until(lambda: self.worker._worker._stopping)
            self.seen['open'] = True
            stopped.result()
        return self.seen


driver = Driver()
for line in sys.stdin:
    request = json.loads(line)
    print(json.dumps(getattr(driver, request.pop('op'))(**request) or {}), flush=True)
