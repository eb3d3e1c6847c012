"""Cases of websocket_spec.lua and proxy_spec.lua, with the package websockets as an independent client.

    websocket.py CASE PORT [ARGUMENT...]
"""
import asyncio
import json
import os
import signal
import ssl
import sys
import traceback
import warnings

warnings.simplefilter('ignore', DeprecationWarning)  # only the legacy interface exists in both Debian 12 and 13
from websockets.exceptions import ConnectionClosed, InvalidStatusCode  # noqa: E402
from websockets.legacy.client import connect  # noqa: E402


def same(expected, got):
    assert expected == got, f'expected {expected!r:.300}, got {got!r:.300}'


class Client:
    def __init__(self, socket):
        self.socket, self.id, self.notices, self.responses = socket, 0, [], {}

    @staticmethod
    async def open(port, url='ws://127.0.0.1:%s/v1/socket', **options):
        return Client(await connect(url % port, max_size=None, ping_interval=None, **options))

    async def post(self, name, *args, **options):
        self.id += 1
        await self.socket.send(json.dumps([0, self.id, name, args, {'timeout_ms': 60000, **options}]))
        return self.id

    async def read(self):
        message = json.loads(await self.socket.recv())
        if message[0] == 1:
            self.responses[message[1]] = message[2:]
        else:
            self.notices.append(message[1:])

    async def response(self, id):
        while id not in self.responses:
            await self.read()
        return self.responses.pop(id)

    async def call(self, name, *args, **options):
        error, result, *index = await self.response(await self.post(name, *args, **options))
        self.index = index[0] if index else None
        return error['code'] if error else result

    async def until(self, method, count=1):
        while len(found := [params for name, params in self.notices if name == method]) < count:
            await self.read()
        return found

    async def close_code(self):
        try:
            while True:
                await self.read()
        except ConnectionClosed:
            return self.socket.close_code

    def results(self):
        same([], [params for name, params in self.notices if name == 'tidelock.live_end'])
        return {params[0]['live']: params[0] for name, params in self.notices if name == 'tidelock.live'}


async def refusal(port, **options):
    try:
        await (await Client.open(port, **options)).socket.close()
    except InvalidStatusCode as error:
        return error.status_code


async def calls(port):
    c = await Client.open(port)
    for value in ['é\n"€', {'$base64': '/wA='}, {'a': [1, 2.5, True]}, 'x' * 126, 'x' * 900000]:
        same(None, await c.call('kv.set', 'a', value))
        same(value, await c.call('kv.get', {'key': 'a'}))
    same('UNKNOWN_COMMAND', await c.call('kv.nothing'))
    same('BAD_REQUEST', await c.call('kv.get', 'a', colour='red'))
    same('BAD_ARGS', await c.call('kv.set', 'a', 2 ** 53 + 1))
    same('BAD_ARGS', await c.call('kv.set', 'a', '\ud800'))
    await c.socket.send('[2,"kv.set",["a","unanswered"]]')
    same([None, 'unanswered'], await c.call('tidelock.batch', ['kv.set', ['b', 1]], ['kv.get', ['a']]))

    async def fragments():
        yield '[0,99,"kv.'
        await (await c.socket.ping(b'inside'))
        yield 'get",["b"]]'
    await c.socket.send(fragments())
    same([None, 1], await c.response(99))
    for id in [await c.post('kv.get', 'b') for _ in range(500)]:
        same(1, (await c.response(id))[1])
    same({}, c.responses)
    assert 'tidelock_clients{protocol="websocket"} 1\n' in await c.call('tidelock.metrics')

    deep = json.loads('[' * 31 + '1' + ']' * 31)
    same(None, await c.call('kv.set', 'deep', deep))
    same(deep, (await c.call('tidelock.live', 'kv.get', ['deep']))['value'])
    await c.socket.close(4000)
    same(4000, c.socket.close_code)


async def violations(port):
    for code, opcode, payload in [(1003, 2, b'[]'), (1007, 1, b'"\xff"'), (1008, 1, b'hello'), (1008, 1, b'{}'),
                                  (1009, 1, b'[0,7,"kv.set",["a","' + b'x' * 2 ** 21 + b'"]]')]:
        c = await Client.open(port)
        earlier = await c.post('kv.set', 'a', 1)
        await c.socket.write_frame(True, opcode, payload)
        same(code, await c.close_code())
        same(None, c.responses[earlier][0])
    same(('TOO_LARGE', True), (c.responses[7][0]['code'], c.responses[7][0]['definite']))


async def large_results(port):
    c = await Client.open(port)
    same('TOO_LARGE', await c.call('kv.zeros', 5000000))
    await c.call('kv.set', 'count', 1)
    live = (await c.call('tidelock.live', 'kv.zeros'))['live']
    await c.call('kv.set', 'count', 5000000)
    same(True, await c.call('tidelock.live_sync', c.index))
    assert 'as JSON' in c.results()[live]['error']['message']
    first = await c.call('tidelock.live', 'kv.zeros')
    same('TOO_LARGE', first['error']['code'])
    await c.call('kv.set', 'count', 5)
    same(True, await c.call('tidelock.live_sync', c.index))
    same('\0' * 5, c.results()[first['live']]['value'])


async def large_event(port):
    c = await Client.open(port)
    await c.call('tidelock.limits', 'event_bytes', 2 ** 23)
    await c.call('tidelock.watch', 'kv', 'zeros')
    same(None, await c.call('kv.emit_zeros', 4200000))
    same(['zeros', 'the key', '\0' * 4200000], (await c.until('tidelock.event'))[0][1:])


async def origins(port):
    for origin in [f'http://127.0.0.1:{port}', f'https://127.0.0.1:{port}', 'https://shop.example']:
        same(None, await refusal(port, origin=origin))
    for origin in ['https://other.example', 'http://127.0.0.1', f'http://127.0.0.1:{port}.other.example', 'null']:
        same(403, await refusal(port, origin=origin))
    same(421, await refusal(port, url='ws://other.example:%s/v1/socket', host='127.0.0.1', origin=f'http://other.example:{port}'))


async def watches(port):
    clients = [await Client.open(port) for _ in range(2)]
    for c in clients:
        await c.call('tidelock.watch', 'kv', None, 'w', None, False, True)
        await c.call('tidelock.watch', 'kv', 'set', 'w2', None, True, True)
    large = 'null' * 1000
    await c.call('kv.set', 'w1', 'small')
    await c.call('kv.set', 'w2', large)
    for c in clients:
        events = sorted(event[1:] for event in await c.until('tidelock.event', 3))
        same([['set', 'w1', 'small', 1], ['set', 'w2', large, 1], ['set', 'w2', large, 2]], events)
        same([2], (await c.until('tidelock.position'))[0][1:])
    same(True, await c.call('tidelock.unwatch', 1))
    await c.call('tidelock.watch', 'kv')
    await c.call('kv.set', 'w1', 'untagged')
    same(['set', 'w1', 'untagged'], (await c.until('tidelock.event', 4))[3][1:])


async def live_sync(port, writer_port):
    c, writer = await Client.open(port), await Client.open(writer_port)
    for key in 'ab':
        await writer.call('kv.set', key, 0)
    lives = [await c.post('tidelock.live', name, [key]) for name, key in [('kv.get', 'a'), ('kv.slow', 'a'), ('kv.get', 'b')]]
    same(True, await c.call('tidelock.live_sync', writer.index))
    same(lives, sorted(c.responses))
    for value in range(1, 11):
        await writer.call('kv.set', 'a', value)
        same(True, await c.call('tidelock.live_sync', writer.index))
        same({lives[0]: value, lives[1]: value}, {live: result['value'] for live, result in c.results().items()})
    await writer.call('kv.set', 'unrelated', 1)
    same(True, await c.call('tidelock.live_sync', writer.index))
    same('TIMEOUT', await c.call('tidelock.live_sync', 10 ** 9, timeout_ms=20))
    same('BAD_ARGS', await c.call('tidelock.live_sync', 'now'))


async def held_answers(port):
    c = await Client.open(port)
    await c.call('kv.set', 'held', 0, live_sync=True)
    live = (await c.call('tidelock.live', 'kv.get', ['held']))['live']
    value = synced = 0
    while synced < 5:  # a node that stalls answers without the notification
        c.notices, value = [], value + 1
        same(None, await c.call('kv.set', 'held', value, live_sync=True))
        if ['tidelock.synced', [c.index]] in c.notices:
            same((value, 'tidelock.synced'), (c.results()[live]['value'], c.notices[-1][0]))
            synced += 1
    c.notices = []
    await c.call('kv.set', 'held', 'not asked for')
    same('BAD_ARGS', await c.call('kv.set', live_sync=True))
    same('BAD_REQUEST', await c.call('kv.set', 'held', 1, live_sync=1))
    assert 'tidelock.synced' not in dict(c.notices)


async def held_for_slow_reader(port):
    """The live queries cannot show the command while their client reads nothing, so only the time limit ends the wait."""
    c, writer = await Client.open(port), await Client.open(port)

    async def answered():
        return sum(int(line.split()[-1]) for line in (await writer.call('tidelock.metrics')).splitlines()
                   if line.startswith('tidelock_requests_total') and '"kv.set"' in line)

    for _ in range(40):
        await c.call('tidelock.live', 'kv.get', ['unread'])
    c.socket.transport.pause_reading()
    for letter in 'abcdefghijklmnopqrstuvwxyz':
        await writer.call('kv.set', 'unread', letter * 900000)
    before = await answered()
    request = await c.post('kv.set', 'unread', 'last', live_sync=True)
    while await answered() == before:
        await asyncio.sleep(0.02)
    c.socket.transport.resume_reading()
    same(None, (await c.response(request))[0])
    assert 'tidelock.synced' not in dict(c.notices)


async def slow_reader(port):
    c, writer = await Client.open(port, max_queue=1), await Client.open(port)
    lives = [(await c.call('tidelock.live', 'kv.get', ['big']))['live'] for _ in range(20)]
    for letter in 'abc':
        await writer.call('kv.set', 'big', letter * 300000)
    same(True, await c.call('tidelock.live_sync', writer.index))
    same({live: 'c' for live in lives}, {live: result['value'][0] for live, result in c.results().items()})


async def cut_off(port, *other_pids):
    c = await Client.open(port)
    ping = await c.call('tidelock.ping')
    same((1, True, 3), (ping['node'], ping['current'], len(ping['addresses'])))
    same((await c.call('tidelock.status'))['cluster'], ping['cluster'])
    assert ping['leader'] in (1, 2, 3) and f'127.0.0.1:{port}' in ping['addresses']
    await c.call('tidelock.watch', 'kv', None, None, None, None, True)
    watch, waiting = c.id, await c.post('tidelock.live_sync', 10 ** 9)
    for pid in other_pids:
        os.kill(int(pid), signal.SIGKILL)
    error, tag = (await c.until('tidelock.watch_end'))[0]
    same(('NO_LEADER', watch), (error['code'], tag))
    same('NO_LEADER', (await c.response(waiting))[0]['code'])
    ping = await c.call('tidelock.ping')
    same((0, False), (ping['leader'], ping['current']))


async def goodbye(port, pid):
    c = await Client.open(port)
    await c.call('tidelock.live', 'kv.get', ['a'])
    waiting = await c.post('tidelock.live_sync', 10 ** 9)
    await c.call('tidelock.live', 'kv.slow', ['a'])
    held = [await c.post('kv.set', 'a', value, live_sync=True) for value in range(20)]
    await c.call('tidelock.ping')
    os.kill(int(pid), signal.SIGTERM)
    same(1001, await c.close_code())
    same([None] * 20, [c.responses[id][0] for id in held])
    same(('NO_LEADER', ['tidelock.goodbye', []]), (c.responses[waiting][0]['code'], c.notices[-1]))


async def tokens(port, certificate, admin, reader):
    tls = {'url': 'wss://127.0.0.1:%s/v1/socket', 'ssl': ssl.create_default_context(cafile=certificate)}
    same(403, await refusal(port))
    same(403, await refusal(port, origin=f'http://127.0.0.1:{port}', **tls))
    same(401, await refusal(port, extra_headers={'Authorization': 'Bearer unknown'}, **tls))
    c = await Client.open(port, extra_headers={'Cookie': f'tidelock_token={admin}'}, **tls)
    same(['DENIED', 'DENIED'], [await c.call('kv.get', 'a'), await c.call('tidelock.ping')])
    same(True, await c.call('tidelock.auth', reader))
    same('DENIED', await c.call('kv.set', 'a', 1))
    assert 'id' in await c.call('tidelock.live', 'kv.get', ['a'])
    other = await Client.open(port, extra_headers={'Authorization': f'Bearer {admin}'}, **tls)
    await other.call('tidelock.tokens', 'reader')
    same((1008, 'its token was revoked, or has ended'), (await c.close_code(), c.socket.close_reason))
    same('DENIED', await other.call('tidelock.auth', reader))
    same(1008, await other.close_code())


async def behind_proxy(port, certificate, token):
    options = {'url': 'wss://db.example:%s/db/v1/socket', 'host': '127.0.0.1', 'server_hostname': 'db.example',
               'ssl': ssl.create_default_context(cafile=certificate)}
    same(403, await refusal(port, origin='https://other.example', **options))
    c = await Client.open(port, origin=f'https://db.example:{port}', **options)
    same(True, await c.call('tidelock.auth', token))
    await c.call('tidelock.live', 'kv.get', ['socket'])
    await c.call('kv.set', 'socket', 'through')
    same('through', (await c.until('tidelock.live'))[0][0]['value'])


async def main():
    try:
        await asyncio.wait_for(globals()[sys.argv[1]](*sys.argv[2:]), 100)
    except Exception:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)  # a normal exit waits 10 s for each socket that is still open


asyncio.run(main())
