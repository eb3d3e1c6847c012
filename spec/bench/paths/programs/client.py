"""Writes or reads one value, with the blocking client or with redis-py.

    python3 client.py tidelock|redis PORT write|read text|bytes|rows FILE
"""
import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import redis
import redis.utils
import tidelock
from turns import take_turns

DECODERS: dict[str, Callable[[bytes], Any]] = {'text': bytes.decode, 'bytes': bytes, 'rows': json.loads}

system, port, operation, kind, file = sys.argv[1:]
decode = DECODERS[kind]
value = decode(Path(file).read_bytes())


def measure(write: Callable[[], Any], read: Callable[[], Any]) -> None:
    if operation == 'write':
        take_turns(write, lambda _: bool(read() == value))
    else:
        write()
        take_turns(read, lambda result: bool(result == value))


if system == 'tidelock':
    with tidelock.connect(f'127.0.0.1:{port}', timeout=60) as db:
        measure(lambda: db.paths.set('key', value), lambda: db.paths.get('key'))
else:
    assert redis.utils.HIREDIS_AVAILABLE, 'redis-py would use its slow parser: install python3-hiredis'
    with redis.Redis('127.0.0.1', int(port), socket_timeout=60) as peer:
        measure(lambda: peer.set('key', json.dumps(value) if kind == 'rows' else value), lambda: decode(peer.get('key')))
