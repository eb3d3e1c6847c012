"""Drives the blocking Python client, which wraps the one for asyncio; see README.md."""
import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
import tidelock


def described(error):
    return {'code': error.code, 'definite': error.definite, 'data': error.data}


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


driver = Driver()
for line in sys.stdin:
    request = json.loads(line)
    print(json.dumps(getattr(driver, request.pop('op'))(**request) or {}), flush=True)
