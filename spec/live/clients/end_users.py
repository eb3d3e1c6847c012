"""end_users.py DIRECTORY PORT denied|allowed: tries cells of DIRECTORY/table.json by each protocol, for spec/live/end_users_spec.lua.

Prints a line for each cell whose outcome differs from the table, and then the number of cells that it tried.
"""
import asyncio
import http.client
import json
import socket
import ssl
import sys
from typing import Any, Optional

import msgpack
import websockets

directory, port, half = sys.argv[1], int(sys.argv[2]), sys.argv[3]
with open(directory + '/table.json') as file:
    table = json.load(file)
loop = asyncio.new_event_loop()
UNDECIDED = {'BUSY', 'NO_LEADER', 'CLUSTERDOWN', 'TIMEOUT', 'LOST', 'UNKNOWN', 'WRONGPASS'}


def connect(tls: ssl.SSLContext) -> ssl.SSLSocket:
    return tls.wrap_socket(socket.create_connection(('127.0.0.1', port), timeout=60), server_hostname='127.0.0.1')


class Rpc:
    """Each protocol's `ask` returns 'ok' or an error code."""

    def __init__(self, tls: ssl.SSLContext, token: Optional[str]) -> None:
        self.id = 0
        self.open(tls)
        assert token is None or self.ask({'name': 'tidelock.auth', 'args': [token]}) == 'ok'

    def open(self, tls: ssl.SSLContext) -> None:
        self.socket = connect(tls)
        self.messages = msgpack.Unpacker(self.socket.makefile('rb', buffering=0))

    def send(self, message: list[Any]) -> None:
        self.socket.sendall(msgpack.packb(message))

    def receive(self) -> Any:
        return next(self.messages)

    def ask(self, row: dict[str, Any]) -> str:
        self.id += 1
        self.send([0, self.id, row['name'], row['args'], row.get('options', {})])
        while (answer := self.receive())[:2] != [1, self.id]:
            pass  # a notification of an earlier stream
        return answer[2]['code'] if answer[2] else 'ok'


class WebSocket(Rpc):
    def open(self, tls: ssl.SSLContext) -> None:
        async def opened() -> Any:  # each version of websockets uses the running loop
            return await websockets.connect(f'wss://127.0.0.1:{port}/v1/socket', ssl=tls)
        self.socket = loop.run_until_complete(opened())

    def send(self, message: list[Any]) -> None:
        loop.run_until_complete(self.socket.send(json.dumps(message)))

    def receive(self) -> Any:
        return json.loads(loop.run_until_complete(asyncio.wait_for(self.socket.recv(), 60)))


class Http:
    def __init__(self, tls: ssl.SSLContext, token: Optional[str]) -> None:
        self.connection = http.client.HTTPSConnection('127.0.0.1', port, context=tls, timeout=60)
        self.headers = {'Content-Type': 'application/json', **({'Authorization': 'Bearer ' + token} if token else {})}

    def ask(self, row: dict[str, Any]) -> str:
        if 'get' in row:
            self.connection.request('GET', row['get'], headers=self.headers)
        else:
            self.connection.request('POST', '/v1/' + row['name'].replace('.', '/', 1), json.dumps(row['args']), self.headers)
        response = self.connection.getresponse()
        if response.getheader('Content-Type', '').startswith('text/event-stream'):
            refused = response.readline().startswith(b'event:')
            self.connection.close()
            return 'UNKNOWN' if refused else 'ok'
        body = response.read()
        return {200: 'ok', 403: 'DENIED', 401: 'WRONGPASS', 503: 'BUSY', 504: 'TIMEOUT'}.get(response.status, repr(body))


class Resp:
    def __init__(self, tls: ssl.SSLContext, token: Optional[str]) -> None:
        self.tls, self.token = tls, token
        self.open()

    def open(self) -> None:
        self.socket = connect(self.tls)
        self.file = self.socket.makefile('rb')
        assert self.token is None or self.command(['AUTH', self.token]) == 'ok'

    def read(self) -> str:
        line = self.file.readline()
        assert line, 'the connection has ended'
        if line[:1] == b'-':
            return line[1:].split()[0].decode().replace('NOPERM', 'DENIED')
        if line[:1] == b'$' and int(line[1:]) >= 0:
            self.file.read(int(line[1:]) + 2)
        for _ in range(int(line[1:]) if line[:1] == b'*' else 0):
            self.read()
        return 'ok'

    def command(self, words: list[str]) -> str:
        self.socket.sendall((f'*{len(words)}\r\n' + ''.join(f'${len(word)}\r\n{word}\r\n' for word in words)).encode())
        return self.read()

    def ask(self, row: dict[str, Any]) -> str:
        words = [row['name'], *(one if isinstance(one, str) else json.dumps(one) for one in row['args'])]
        commands = [line.split() for line in row['resp'].split(';')] if 'resp' in row else [words]
        outcome = [self.command(one) for one in commands][-1]
        if outcome == 'ok' and 'SUBSCRIBE' in commands[0][0]:
            self.socket.close()
            self.open()
        return outcome


tried = 0
for caller, token in table['callers'].items():
    context = ssl.create_default_context(cafile=directory + '/node.crt')
    if caller == 'key':
        context.load_cert_chain(directory + '/node.crt', directory + '/node.key')
    for protocol in (Rpc, WebSocket, Http, Resp):
        client = protocol(context, token or None)
        for row in table['rows']:
            allowed = caller in row['who'].split()
            if allowed != (half == 'allowed') or protocol.__name__ not in row.get('by', protocol.__name__):
                continue
            outcome = client.ask(row)
            tried += 1
            if protocol.__name__ == row.get('absent'):
                good = outcome not in UNDECIDED | {'ok'}
            elif allowed:
                good = outcome == 'ok' or (row.get('may_fail', False) and outcome not in UNDECIDED | {'DENIED'})
            else:
                good = outcome == 'DENIED'
            if not good:
                print(caller, protocol.__name__, row, outcome)
        if half == 'allowed':  # everybody may send this name, so only its size can be denied
            for size in (65_000, 66_000) if caller == 'none' else (500_000,):
                outcome = client.ask({'name': 'tidelock.guest', 'args': ['x' * size]})
                if (outcome == 'DENIED') != (size == 66_000):
                    print(caller, protocol.__name__, size, outcome)
        if protocol is WebSocket:
            loop.run_until_complete(client.socket.close())
print(tried, 'cells')
