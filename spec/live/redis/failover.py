"""Finds the master through the Sentinels, kills it in the middle of a SCAN, and continues. failover.py CA TOKEN PORT=PID..."""
import os
import signal
import sys
import time
from redis.exceptions import ConnectionError
from redis.sentinel import Sentinel


def retried(command, *args):
    """The option `retry` of redis-py 6.1 reconnects to the dead master, whereas a new call asks the Sentinels."""
    for _ in range(1000):
        try:
            return command(*args)
        except ConnectionError:
            time.sleep(0.02)
    return command(*args)


access = {'ssl': True, 'ssl_ca_certs': sys.argv[1], 'password': sys.argv[2]}
pids = dict(map(int, word.split('=')) for word in sys.argv[3:])
sentinel = Sentinel([('127.0.0.1', port) for port in pids], min_other_sentinels=2, sentinel_kwargs={**access, 'client_name': 'orders'},
                    **access)
db = sentinel.master_for('orders')
keys = [b'python:%02d' % n for n in range(30)]
db.mset(dict.fromkeys(keys, 1))
assert sentinel.slave_for('mymaster').get(keys[0]) == b'1'

cursor, seen = 0, set()
while len(seen) < 10:
    cursor, page = db.scan(cursor, 'python:*', 4)
    seen.update(page)
assert cursor != 0
port = db.connection_pool.master_address[1]
os.kill(pids[port], signal.SIGKILL)
while cursor != 0:
    cursor, page = retried(db.scan, cursor, 'python:*', 4)
    seen.update(page)
assert seen == set(keys)
assert db.setex('python', 100, 'after') and db.get('python') == b'after'
print('killed', port)
