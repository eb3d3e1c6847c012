"""Finds the master through the Sentinels, kills it in the middle of a SCAN, and continues. failover.py CA TOKEN PORT=PID..."""
import os
import signal
import sys
from redis.backoff import ConstantBackoff
from redis.exceptions import ConnectionError
from redis.retry import Retry
from redis.sentinel import Sentinel

access = {'ssl': True, 'ssl_ca_certs': sys.argv[1], 'password': sys.argv[2]}
pids = dict(map(int, word.split('=')) for word in sys.argv[3:])
sentinel = Sentinel([('127.0.0.1', port) for port in pids], min_other_sentinels=2, sentinel_kwargs={**access, 'client_name': 'orders'},
                    retry=Retry(ConstantBackoff(0.02), 1000), retry_on_error=[ConnectionError], **access)
db = sentinel.master_for('orders')
keys = [b'python:%02d' % n for n in range(30)]
db.mset(dict.fromkeys(keys, 1))
assert sentinel.slave_for('mymaster').get(keys[0]) == b'1'

scan = db.scan_iter('python:*', 4)
seen = {next(scan) for _ in range(10)}
port = db.connection_pool.master_address[1]
os.kill(pids[port], signal.SIGKILL)
assert seen | set(scan) == set(keys)
assert db.setex('python', 100, 'after') and db.get('python') == b'after'
print('killed', port)
