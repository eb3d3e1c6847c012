"""Sends the same seeded commands to a node and to a real redis-server, and compares the replies.

differential.py PORT REDIS_SOCKET FIRST_SEED COUNT

The intended differences are those in lua/help/redis.md, "Differences from Redis":
  1. A transaction is all or nothing (undoes).
  2. Integers and times to live end at about 2^53 (beyond_range).
  3. Commands, options, channels and sizes that the manual does not offer are refused. They are not generated.
  4. AUTH takes tokens. Only its syntax is compared.
  5. Replies that describe the server have the same form, and other contents (describe).
  6. The error for an unknown command ends in other advice (same).
"""
import random
import re
import socket
import sys

KEYS = [b'a', b'b', b'', b'\x00\xff\r\n', b'x y', b'NX']
NOT_INTEGERS = [b'007', b'+1', b' 1', b'1 ', b'-0', b'00', b'1e2', b'1.0', b'0x10', b'-', b'', b'teal', b'1\x00', b'9' * 400]
LIMITS = [b'%d' % (sign * (base + step)) for sign in (1, -1) for base in (2**53, 2**63) for step in (-2, -1, 0, 1)]
SMALL = [b'0', b'1', b'-1', b'2', b'-2', b'41', b'100000000000000']
VALUES = SMALL * 3 + LIMITS + NOT_INTEGERS + [b'\xff\x00\r\n', b'"it\'s\\"', b'{"a":1}', b'true', b'nil', b'EX']
TTL_MS_MAX = 9 * 10**15
# None is so short that a key expires during the test.
TIMES = [b'1000000', b'2000000', b'3000000'] * 8 + NOT_INTEGERS + LIMITS + [b'0', b'-1'] * 3 + [
    b'%d' % n for n in (TTL_MS_MAX, TTL_MS_MAX // 1000, 2**53 // 1000, 2**63 // 1000, -(2**63 // 1000), -(2**63 // 1000) - 1)]
NAMES = [b'get', b'SET', b'del', b'mset', b'mget', b'exists', b'incr', b'incrby', b'decr', b'decrby', b'expire', b'pexpire', b'ttl', b'pttl',
         b'setex', b'psetex', b'unlink', b'ping', b'echo', b'hello', b'auth', b'select', b'client', b'client|id', b'config|get', b'info',
         b'command', b'multi', b'exec', b'discard', b'unwatch', b'reset', b'quit', b'subscribe', b'psubscribe', b'unsubscribe', b'punsubscribe',
         b'nosuch', b'']
PROBE = [[b'MGET', *KEYS]] + [[b'PTTL', key] for key in KEYS]
KEY_COMMANDS = {name.upper() for name in NAMES[:17]}


def some(rng, pool, most, least=1):
    return [rng.choice(pool) for _ in range(rng.randint(least, most))]


def key_command(rng):
    name, key = rng.choice(sorted(KEY_COMMANDS) + [b'SET'] * 3), rng.choice(KEYS)
    if name == b'SET':
        options = [[b'NX'], [b'nx'], [b'EX', rng.choice(TIMES)], [b'ex', rng.choice(TIMES)], [b'PX', rng.choice(TIMES)]] * 4
        return [name, key, rng.choice(VALUES), *sum(some(rng, options + [[b'PX'], [b'NO']], rng.choice([1, 1, 3]), 0), [])]
    if name == b'MSET':
        return [name, *(word for key in some(rng, KEYS, 4) for word in (key, rng.choice(VALUES)))]
    if name.endswith(b'SETEX'):
        return [name, key, rng.choice(TIMES), rng.choice(VALUES)]
    if name in (b'DEL', b'UNLINK', b'MGET', b'EXISTS'):
        return [name, *some(rng, KEYS, 5)]
    if name.endswith(b'BY'):
        return [name, key, rng.choice(VALUES)]
    return [name, key, rng.choice(TIMES)] if name.endswith(b'EXPIRE') else [name, key]


def other_command(rng):
    value = rng.choice(VALUES[:-8] + [b'a\nb', b'\xff'] + [b'']*5)[:100]
    settings = [b'appendonly', b'SAVE', b'databases', b'maxmemory-pol*', b'Append?nly', b'[d]atabases', b'nosuch', b'']
    return rng.choice([
        [b'PING'], [b'PING', value], [b'ECHO', value], [b'SELECT', rng.choice([b'0', b'0', b'1', b'-1', b'00', b'x'])], [b'UNWATCH'],
        [b'CLIENT', b'GETNAME'], [b'client', b'getname'], [b'CLIENT', b'SETNAME', value], [b'CLIENT', b'ID'], [b'CLIENT', b'INFO'],
        [b'CLIENT', b'NOSUCH'], [b'CONFIG', b'GET', rng.choice(settings), rng.choice(settings[1:4])], [b'CONFIG', b'GET', rng.choice(settings)],
        [b'INFO', *some(rng, [b'server', b'Replication', b'persistence', b'nosuch', b'all', b'default'], 2, 0)],
        [b'COMMAND', b'INFO', *some(rng, NAMES, 6)], [b'COMMAND', b'DOCS', *some(rng, NAMES, 3)], [b'COMMAND', b'COUNT'], [b'COMMAND', b'LIST'],
        [b'HELLO'], [b'HELLO', rng.choice([b'2', b'3', b'4', b'0', b'03', b'x'])], [b'HELLO', rng.choice([b'2', b'3']), b'SETNAME', value],
        [b'HELLO', b'3', b'AUTH', b'x'], [b'AUTH'], [b'AUTH', b'a', b'b', b'c'], [b'NOSUCH', value]])


def command(rng, mistakes):
    """Returns a command; with the probability `mistakes`, one that has a word too many or too few."""
    words = key_command(rng) if rng.random() < 0.7 else other_command(rng)
    if rng.random() < mistakes and words[0] not in (b'AUTH', b'HELLO', b'COMMAND'):
        words = words[:-1] if len(words) > 1 and rng.random() < 0.6 else words + [b'extra']
    return words


def transaction(rng):
    body = [command(rng, 0.03) if rng.random() < 0.95 else [b'MULTI'] for _ in range(rng.randint(0, 4))]
    return [[b'MULTI'], *body, rng.choice([[b'EXEC']] * 12 + [[b'DISCARD'], [b'RESET'], [b'EXEC', b'extra']])]


def subscriber_command(rng):
    channels, patterns = [b'kv.a', b'kv.b', b'kv.c'], [b'kv.*']
    return rng.choice([
        [b'SUBSCRIBE', *some(rng, channels, 4, 0)], [b'SUBSCRIBE', *some(rng, channels, 4)], [b'PSUBSCRIBE', *some(rng, patterns, 2)],
        [b'UNSUBSCRIBE', *some(rng, channels, 3)], [b'UNSUBSCRIBE'], [b'PUNSUBSCRIBE', *some(rng, patterns, 2, 0)], [b'PING'],
        [b'PING', b'x'], [b'GET', b'a'], [b'CLIENT', b'GETNAME'], [b'EXEC'], [b'RESET'], [b'HELLO', b'4']])


def inline_word(rng, word):
    if re.fullmatch(rb'[\w.*+-]+', word) and rng.random() < 0.8:
        return word
    if re.fullmatch(rb'[ -\[\]-~]*', word) and rng.random() < 0.5:
        return b"'" + word.replace(b"'", b"\\'") + b"'"
    named = {10: b'\\n', 13: b'\\r', 34: b'\\"', 92: b'\\\\'}
    return b'"' + b''.join(named.get(byte) or (bytes([byte]) if 32 <= byte < 127 else b'\\x%02x' % byte) for byte in word) + b'"'


def encode(rng, words, inline):
    nothing = rng.choice([b''] * 20 + [b'\r\n', b'\n', b'*0\r\n'])
    if inline:
        return nothing + rng.choice([b' ', b' \t ']).join([words[0], *(inline_word(rng, w) for w in words[1:])]) + rng.choice([b'\r\n', b'\n'])
    return nothing + b'*%d\r\n' % len(words) + b''.join(b'$%d\r\n%s\r\n' % (len(word), word) for word in words)


def read(stream):
    """Returns the next reply as (type, contents), or None at the end."""
    line = stream.readline()
    if not line:
        return None
    assert line.endswith(b'\r\n'), line
    kind, rest = line[:1].decode(), line[1:-2]
    if kind in '$=' and rest != b'-1':
        return kind, stream.read(int(rest) + 2)[:-2]
    if kind in '*%~>' and rest != b'-1':
        return kind, [read(stream) for _ in range(int(rest) * (2 if kind == '%' else 1))]
    return kind, int(rest) if kind == ':' else rest


def talk(address, requests, pipelined):
    """Returns all replies until the server closes the connection."""
    with socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET) as link:
        link.settimeout(60)
        link.connect(address)
        stream, replies = link.makefile('rb'), []
        for request in [b''.join(requests)] if pipelined else requests:
            link.sendall(request)
            replies.append(read(stream))
        return replies + list(iter(lambda: read(stream), None))


def fields(text, separator, sign):
    return dict(field.split(sign, 1) for field in text.split(separator) if sign in field and not field.startswith(b'#'))


def describe(words, reply):
    """Reduces a reply to the part that must be equal."""
    kind, value = reply
    name = b' '.join(words[:2]).upper()
    if kind in '-+':
        return reply
    if name in (b'CLIENT ID', b'COMMAND COUNT', b'COMMAND LIST'):
        return kind
    if name == b'CLIENT INFO':
        found = fields(value.rstrip(), b' ', b'=')
        found[b'flags'] = found[b'flags'].replace(b'U', b'') or b'N'  # U: Redis is on a Unix socket
        present = b'id addr laddr fd age idle qbuf qbuf-free argv-mem multi-mem rbs rbp obl oll omem tot-mem events cmd'.split()
        equal = b'name flags db sub psub ssub multi user redir resp'.split()
        return kind, value[-1:], [field in found for field in present], [found.get(field) for field in equal]
    if name == b'COMMAND DOCS':
        return kind, value[::2], [docs[0] for docs in value[1::2]]
    if name == b'COMMAND INFO':
        return kind, [(row[:2], row[3:6], [part[0] for part in row[:9]], len(row), [f for f in row[2][1] if f[1] in (b'write', b'readonly')])
                      if mark == '*' else (mark, row) for mark, row in value]
    if words[0] == b'CONFIG':
        return kind, sorted(zip(value[::2], value[1::2]))
    if words[0] == b'INFO':
        found = fields(value, b'\r\n', b':')
        return kind, b'redis_version' in found, [found.get(field) for field in (b'redis_mode', b'loading', b'role')]
    if words[0] == b'HELLO':
        return kind, [(key, one[0] if key[1] in (b'server', b'version', b'id', b'modules') else one)
                      for key, one in zip(value[::2], value[1::2])]
    return reply


def same(words, ours, theirs):
    if ours[0] == theirs[0] == '-':
        unknown = re.match(rb"ERR unknown (sub)?command '[^']*'", theirs[1])
        return ours[1].startswith(unknown[0]) if unknown else ours == theirs
    if words[0] in (b'TTL', b'PTTL') and ours[0] == theirs[0] == ':' and theirs[1] > 0:
        return abs(ours[1] - theirs[1]) < (300 if words[0] == b'TTL' else 300_000)  # time passes
    return describe(words, ours) == describe(words, theirs)


def beyond_range(words, theirs):
    """True if Redis accepts, or refuses only at 2^63, a number that a service cannot hold exactly."""
    name = words[0]
    if name[:4] in (b'INCR', b'DECR'):
        if theirs[0] != ':':
            return b'overflow' in theirs[1] or (b'not an integer' in theirs[1] and words[-1] in LIMITS)
        by = int(words[2] if name.endswith(b'BY') else 1) * (1 if name[0:1] == b'I' else -1)
        return max(abs(theirs[1]), abs(theirs[1] - by), abs(by) - 1) >= 2**53
    if theirs[0] != '-' and name.endswith(b'SETEX'):
        return int(words[2]) * (1000 if name == b'SETEX' else 1) > TTL_MS_MAX
    if theirs[0] == '-' or name not in (b'SET', b'EXPIRE', b'PEXPIRE'):
        return False
    times = ([(unit.upper(), n) for unit, n in zip(words[3:], words[4:]) if unit.upper() in (b'EX', b'PX')] if name == b'SET'
             else [(name, words[2])])
    return any(int(n) * (1000 if unit.startswith(b'EX') else 1) > TTL_MS_MAX for unit, n in times[-1:])


def undoes(words, theirs):
    """True if the service refuses this command, so that the node undoes its transaction."""
    return words[0] in KEY_COMMANDS and (theirs[0] == '-' or (words[0] == b'SET' and theirs[0] != '+') or beyond_range(words, theirs))


def expect(condition, *what):
    if not condition:
        raise AssertionError('\n  '.join(repr(one)[:600] for one in what))


def compare(commands, ours, theirs):
    """Compares replies until the states are allowed to differ. Returns how many."""
    for count, (words, one, other) in enumerate(zip(commands, ours, theirs)):
        if other != ('+', b'QUEUED') and beyond_range(words, other):
            expect(one[0] == '-' and one[1].startswith(b'ERR '), words, one, other)
            return count
        expect(same(words, one, other), words, one, other)
    return len(commands)


def compare_transaction(commands, ours, theirs):
    """Returns False if the node has undone the transaction, as it must have."""
    queued = [words for words, reply in zip(commands, theirs) if reply == ('+', b'QUEUED')]
    if theirs[-1][0] != '*':
        # The node finds a wrong number or option while it queues the command; Redis only if it runs the command.
        kept = [i for i, words in enumerate(commands) if not (words[0] in KEY_COMMANDS and theirs[i] == ('+', b'QUEUED'))]
        compare(*([column[i] for i in kept] for column in (commands, ours, theirs)))
    elif any(map(undoes, queued, theirs[-1][1])):
        expect(ours[-1][0] == '-', commands, ours, theirs)
        return False
    else:
        compare(commands[:-1], ours, theirs)
        expect(ours[-1][0] == '*' and len(ours[-1][1]) == len(queued), commands, ours, theirs)
        compare(queued, ours[-1][1], theirs[-1][1])
    return True


def unordered(replies):
    """UNSUBSCRIBE without channels ends them in any order. Sorts the names within each series of its replies."""
    series, result = [], []
    for kind, value in replies:
        if kind in '*>' and value[0] == ('$', b'unsubscribe'):
            series.append(value[1])
            result.append((kind, [value[0], value[2]]))
        else:
            result += [('names', sorted(series)), (kind, value)]
            series = []
    return result


def episode(seed, node, redis):
    """Runs one connection. Returns the number of commands."""
    rng = random.Random(seed)
    kind = rng.choice(['plain'] * 3 + ['transaction'] * 6 + ['subscriber'])
    start = [[b'MSET', *(word for key in KEYS for word in (key, b''))], [b'DEL', *KEYS], *([[b'HELLO', b'3']] if rng.random() < 0.5 else [])]
    start += [[b'SET', key, rng.choice(rng.choice([SMALL, VALUES])), *rng.choice([[], [b'EX', b'5000']])] for key in some(rng, KEYS, 5, 0)]
    if kind == 'plain':
        body = [command(rng, 0.1) if rng.random() < 0.95 else rng.choice([[b'EXEC'], [b'DISCARD'], [b'RESET']]) for _ in range(20)]
    else:
        body = transaction(rng) if kind == 'transaction' else [subscriber_command(rng) for _ in range(12)]
    end = [[b'QUIT']] if kind == 'subscriber' else [*PROBE, [b'CLIENT', b'GETNAME'], [b'QUIT']]
    commands = start + PROBE + body + end
    inline = rng.choice([0, 0, 0.5, 1])
    requests = [encode(rng, words, rng.random() < inline) for words in commands]
    pipelined = kind == 'subscriber' or rng.random() < 0.7
    ours, theirs = talk(node, requests, pipelined), talk(redis, requests, pipelined)
    expect(len(ours) == len(theirs), 'the number of replies', body, ours[len(start + PROBE):], theirs[len(start + PROBE):])
    first, last = len(start + PROBE), len(start + PROBE + body)
    if kind == 'plain':
        return compare(commands, ours, theirs)
    compare(commands[:first], ours, theirs)
    if kind == 'subscriber':
        for one, other in zip(unordered(ours[first:]), unordered(theirs[first:])):
            expect(same([b''], one, other), body, one, other)
    elif compare_transaction(body, ours[first:last], theirs[first:last]):
        compare(end, ours[last:], theirs[last:])
    else:
        before = ours[len(start):first]
        compare(PROBE, ours[last:], before)
    return len(commands)


def malformed(node, redis):
    """Both answer what came before, report a protocol error, and close the connection."""
    for request in [b'*x\r\n', b'*1\r\n+PING\r\n', b'*1\r\n$-1\r\n', b'*1\r\n$x\r\n', b'*99999999999\r\n', b'ECHO "a\r\n', b"ECHO 'a'b\r\n"]:
        ours, theirs = ([(kind, text[:19]) for kind, text in talk(to, [b'PING\r\n' + request], True)] for to in (node, redis))
        expect(ours == theirs, request, ours, theirs)


def main(port, redis, first, count):
    node, compared, failures = ('127.0.0.1', int(port)), 0, 0
    malformed(node, redis)
    for seed in range(int(first), int(first) + int(count)):
        try:
            compared += episode(seed, node, redis)
        except AssertionError as error:
            print(f'seed {seed}: the command, the node, Redis:\n  {error}')
            failures += 1
            if failures == 10:
                break
    print(f'{compared} commands, {failures} differences')


main(*sys.argv[1:])
