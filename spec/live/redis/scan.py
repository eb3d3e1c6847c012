"""Compares SCAN at a node with a real redis-server, and checks its guarantee under writes. scan.py PORT REDIS_SOCKET"""
import itertools
import random
import sys
import redis

ours, theirs = redis.Redis(port=int(sys.argv[1])), redis.Redis(unix_socket_path=sys.argv[2])
rng = random.Random(1)
keys = [b'scan:' + bytes(word) for size in range(4) for word in itertools.product(b'ab]*\\\0', repeat=size)]
for server in ours, theirs:
    server.mset(dict.fromkeys(keys, 1))

pieces = [b'a', b'b', b'*', b'*', b'?', b'\0', b'[ab]', b'[^a]', b'[a-c]', b'[c-a]', b'[\\]]', b'\\*', b'\\', b'[', b']', b'[^', b'-']
for _ in range(300):
    pattern = rng.choice([b'scan:', b'*can:']) + b''.join(rng.choices(pieces, k=rng.randint(0, 4)))
    found = list(ours.scan_iter(pattern, rng.choice([50, 5000])))
    assert found == sorted(theirs.keys(pattern)), pattern

# Deleting the key at which a page ended, and keys before it, must not make the scan miss any.
cursor, seen = 0, []
while cursor != 0 or not seen:
    cursor, page = ours.scan(cursor, 'scan:*', 7)
    assert cursor < 2**53 and len(page) <= 7
    seen += page
    ours.unlink('none', *page[::2])
assert seen == sorted(keys)

# Long keys end a page early.
long_keys = [b'long:%04d' % n + b'x' * 1000 for n in range(150)]
ours.mset(dict.fromkeys(long_keys, 1))
assert len(ours.scan(0, 'long:*', 1000)[1]) < 100 and list(ours.scan_iter('long:*', 1000)) == long_keys

# A cursor that was used is unknown afterwards. That restarts the scan, but not forever.
cursor, first = ours.scan(0, 'long:*', 1)
try:
    for _ in range(8):
        ours.scan(cursor, 'long:*', 1)
        cursor, page = ours.scan(cursor, 'long:*', 1)
        assert page == first
    raise AssertionError('the scan restarts without a limit')
except redis.ResponseError as error:
    assert 'restarted too often' in str(error)
print('done')
