"""absence.py BINARY DIRECTORY CRASHING_BINARY: the cases of absence_spec.lua. It runs this in new namespaces, which end the nodes."""
import contextlib
import itertools
import json
import os
import re
import select
import socket
import ssl
import subprocess
import sys
import threading
import time
from typing import Callable, Iterator

import msgpack

BINARY, PAUSE = os.path.abspath(sys.argv[1]), os.path.abspath('spec/support/pause.sh')
FOUNDER = os.path.abspath('spec/support/founder.sh')
CRASHING = sys.argv[3].removesuffix(sys.argv[1]) + BINARY
MEMBERS, LONE, NO_MEMBER, ELECTION_SECONDS = (1, 2, 3), 4, 9, 1
PROTOCOLS = ('rpc', 'admin', 'http', 'webhook', 'websocket', 'redis', 'multi', 'tls')
PIPELINE = 300  # requests of 1 KB; a new socket receives 128 KB
ARRANGED = ('webhook', 'redis', 'multi', 'tls')
AWAY, BEHIND, RIGHT = b'this node was away', b'has not caught up', b'<note=nil tag=red>'
SERVICE = """return { name = 'notes', version = %d, state = { rows = 'map' },
  commands = { put = { allow = 'guests', webhook = { 'X-FIRST', 'X-SECOND' }, args = 'id [FIRST] [SECOND]',
    run = function(ctx, id, FIRST, SECOND)
      if id == 'crash' then math.frexp(666001) end
      ctx.db.rows:put(id, true)
      return ('<note=%%s tag=%%s>'):format(tostring(note), tostring(tag))
    end } },
  queries = { has = { args = 'id', run = function(ctx, id) return ctx.db.rows:has(id) end } } }"""
nodes: dict[int, subprocess.Popen] = {}
versions, keys = itertools.count(1), itertools.count(1)


def sh(command: str) -> None:
    subprocess.run(command, shell=True, check=True)


def wait(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        with contextlib.suppress(ConnectionRefusedError):
            if condition():
                return
        time.sleep(0.02)
    raise TimeoutError(what)


def cli(node: int, words: str) -> None:
    command = [BINARY, *words.split(), '--cluster-key', 'cluster.key', '--to', f'10.9.0.{node}:7300']
    wait(words, lambda: subprocess.run(command, stdout=subprocess.DEVNULL).returncode == 0)


def write_next_version() -> str:
    """Each version swaps the optional arguments, so the previous one arranges them wrongly."""
    version = next(versions)
    first, second = ('note', 'tag') if version % 2 else ('tag', 'note')
    with open(f'v{version}.lua', 'w') as file:
        file.write(SERVICE.replace('FIRST', first).replace('SECOND', second) % version)
    return file.name


def start(node: int, binary: str = BINARY) -> None:
    cluster = ','.join(f'{one}=10.9.0.{one}:7300' for one in (MEMBERS if node != LONE else [LONE]))
    command = (f'nsenter --net=/run/netns/m{node} {binary} start --id {node} --data n{node} --listen 10.9.0.{node}:7300 '
               f'--cluster {cluster} --machine v1.lua --key cluster.key --allow-plain --insecure --memory-bytes 128MiB '
               f'--election {ELECTION_SECONDS}s --log-level warn')
    subprocess.run(['sh', FOUNDER, BINARY, f'n{node}'], check=True, stdout=subprocess.DEVNULL)
    with open(f'n{node}.log', 'w') as log:
        nodes[node] = subprocess.Popen(command.split(), stderr=log)


class Client:
    """A connection that writes one key of its own."""

    def __init__(self, node: int, protocol: str) -> None:
        self.protocol, self.key = protocol, f'{protocol}{next(keys)}'
        self.socket = socket.create_connection((f'10.9.0.{node}', 7300), 60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if protocol == 'tls':
            self.socket = ssl._create_unverified_context().wrap_socket(self.socket)
            self.socket.sendall(b'PING\r\n')
            self.read(b'PONG')
        if protocol == 'websocket':
            self.socket.sendall(b'GET /v1/socket HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n'
                                b'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n')
            self.read(b'\r\n\r\n')

    def send(self) -> 'Client':
        call = [0, 1, 'notes.put', [self.key]]
        text, named = json.dumps(call).encode(), f'notes.put {self.key} NOTE nil TAG red\r\n'.encode()
        self.socket.sendall({
            'rpc': msgpack.packb(call),
            'notification': msgpack.packb([2, *call[2:]]),
            'admin': msgpack.packb([0, 1, 'tidelock.transfer', [NO_MEMBER]]),
            'status': msgpack.packb([0, 1, 'tidelock.status', []]),
            'query': f'notes.has {self.key}\r\n'.encode(),
            'http': post('notes/put', json.dumps([self.key])),
            'webhook': post('webhooks/notes/put', self.key),
            'websocket': bytes([0x81, 0x80 + len(text), 0, 0, 0, 0]) + text,
            'redis': named * 20,
            'multi': b'MULTI\r\n' + named + b'EXEC\r\n',
            'tls': named,
        }[self.protocol])
        return self

    def half_close(self) -> 'Client':
        """A node cannot tell this from a close, and the answer can still be read."""
        socket.socket.shutdown(self.socket, socket.SHUT_WR)
        return self

    def read(self, pattern: bytes, count: int = 1) -> bytes:
        received = b''
        while len(re.findall(pattern, received)) < count:
            more = self.socket.recv(65536)
            assert more, (self.key, received)
            received += more
        return received

    def answer(self) -> bytes:
        return self.read(b'<note=.*?>|applied|message|-[A-Z]{3,} .*\n', 20 if self.protocol == 'redis' else 1)

    def expect(self, text: bytes) -> None:
        answer = self.answer()
        assert text in answer, (self.key, text, answer)

    def expect_served(self) -> None:
        """A node that returns may lose a request with a link, or run out of time. Then the client repeats it."""
        def succeeds() -> bool:
            answer = self.answer()
            assert AWAY not in answer and b'note=red' not in answer, (self.key, answer)
            if re.search(RIGHT if self.protocol in ARRANGED else b'<note=|is no member|NOT_LEADER', answer):
                return True
            self.socket = Client(int(self.socket.getpeername()[0][-1]), self.protocol).socket
            self.send()
            return False
        wait(self.key, succeeds)


def post(path: str, body: str) -> bytes:
    return (f'POST /v1/{path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nX-Tag: red\r\n'
            f'Content-Length: {len(body)}\r\n\r\n{body}').encode()


def has(node: int, key: str) -> bool:
    client = Client(node, 'redis')
    client.socket.sendall(f'notes.has {key}\r\n'.encode())
    return client.read(b'\n').startswith(b':1')


def connect(node: int, protocols: tuple[str, ...] = PROTOCOLS) -> list[Client]:
    return [Client(node, protocol) for protocol in protocols]


@contextlib.contextmanager
def fault(begin: str, end: str, timeouts: float = 1.2) -> Iterator[None]:
    """Lasts for more than an election timeout, which is what makes it an absence."""
    sh(begin)
    ends_at = time.monotonic() + timeouts * ELECTION_SECONDS
    yield
    wait('an election timeout', lambda: time.monotonic() > ends_at)
    sh(end)


def frozen(node: int = 1) -> contextlib.AbstractContextManager:
    return fault(f'sh {PAUSE} {nodes[node].pid}', f'kill -CONT {nodes[node].pid}')


def unplugged() -> contextlib.AbstractContextManager:
    """A follower may take one more timeout to give up its leader."""
    return fault('ip link set v1 nomaster', 'ip link set v1 master switch', 1.2 if leader == 1 else 2.2)


def cut_off() -> contextlib.AbstractContextManager:
    """Clients still reach node 1."""
    return fault('ip -n m1 route add blackhole 10.9.0.2/31', 'ip -n m1 route del blackhole 10.9.0.2/31')


def deploy() -> None:
    Client(2, 'http').send().expect_served()
    name = write_next_version()
    cli(2, f'deploy notes={name} --yes --accept reordered@{name[1:-4]}')


def check_absence(away: Callable[[], contextlib.AbstractContextManager]) -> None:
    leaving, staying = connect(1), connect(1)
    websocket, tls, notification = connect(1, ('websocket', 'tls', 'notification'))
    observer, reader = connect(1, ('status', 'query'))
    with away():
        if away is frozen:
            leaving += connect(1, ('rpc', 'admin', 'http', 'webhook', 'redis'))  # only the kernel accepts these
        deploy()
        for client in *leaving, notification, observer, reader:
            client.send().half_close()
        for client in staying:
            client.send()
        if away is frozen:  # these two close only their protocol, and wait for the node to do the same
            websocket.send().socket.sendall(b'\x88\x80\0\0\0\0')
            tls.send().socket.setblocking(False)
            with contextlib.suppress(ssl.SSLWantReadError):
                tls.socket.unwrap()
            tls.socket.settimeout(60)
            leaving += [websocket, tls]
    for client in leaving:
        answer = client.answer()
        assert AWAY in answer or BEHIND in answer, (client.key, answer)
    observer.expect(b'applied')
    assert AWAY not in reader.read(b'\n')
    for client in staying:
        client.expect_served()
    assert [client.key for client in leaving if has(2, client.key)] == []
    if away is frozen and leader != 1:  # otherwise it may be lost with a link or a term
        wait('the notification', lambda: has(2, notification.key))


def send_long_pipeline(client: Client) -> None:
    """Most of it stays in the sender's socket, and a close waits behind it."""
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
    call = [0, 1, 'notes.put', [client.key, 'x' * 1000]]
    text = json.dumps(call).encode()
    frame = b'\x81\xfe' + len(text).to_bytes(2, 'big') + bytes(4) + text
    request = frame if client.protocol == 'websocket' else f'notes.put {client.key} {"x" * 1000}\r\n'.encode()
    client.socket.sendall(request * PIPELINE)


def count_refusals() -> tuple[int, int]:
    """Returns the sums of node 1 in its metrics and in its log."""
    client = Client(1, 'http')
    client.socket.sendall(b'GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n')
    pattern = rb'\ntidelock_abandoned_requests_total (\d+)\n'
    counted = int(re.findall(pattern, client.read(pattern))[0])
    with open('n1.log') as log:
        return counted, sum(int(count) for count in re.findall(r'was away for up to \d+ ms, and refused (\d+) ', log.read()))


def check_long_pipelines() -> None:
    before = count_refusals()[0]
    redis, tls, websocket, staying = connect(1, ('redis', 'tls', 'websocket', 'redis'))
    with frozen():
        for client in redis, tls, websocket, staying:
            send_long_pipeline(client)
        redis.half_close()
        tls.half_close()
        websocket.socket.sendall(b'\x88\x80\0\0\0\0')
    for client in redis, tls, websocket:
        assert client.read(AWAY + b'|<note=', PIPELINE).count(AWAY) == PIPELINE, client.key
    assert AWAY not in staying.read(b'<note=|-[A-Z]{3,} ', PIPELINE)
    assert count_refusals()[0] == before + 3 * PIPELINE
    wait('the refusals in the log', lambda: count_refusals()[1] == before + 3 * PIPELINE)


def check_endless_pipeline() -> None:
    """The node cannot keep all of it. It stops reading ahead, and serves the client."""
    client, count = Client(1, 'redis'), 400
    pipeline = (b'*2\r\n$6\r\nEXISTS\r\n$60000\r\n' + bytes(60000) + b'\r\n') * count
    sender = threading.Thread(target=client.socket.sendall, args=[pipeline])
    with frozen():
        sender.start()
    client.read(b'\n', count)
    sender.join()


def check_behind(restarts: bool) -> None:
    with cut_off():
        if restarts:
            nodes[1].kill()
            nodes[1].wait()
        deploy()
        if restarts:
            start(1)
            wait('the start', lambda: b'applied' in Client(1, 'status').send().answer())
        wait('the loss of the leader', lambda: b'"leader":0' in status(1))
        wait('an answer on a new connection', lambda: AWAY not in Client(1, 'admin').send().half_close().answer())
        clients = [client.send() for client in connect(1)]
    for client in clients:
        client.expect_served()


def runs_closed_pipeline() -> bool:
    """The answer to PING cannot be sent, while the write waits for code. That wait can expire, so the caller tries again."""
    with cut_off():
        nodes[1].kill()
        nodes[1].wait()
        start(1)
        wait('the start', lambda: b'applied' in Client(1, 'status').send().answer())
        client = Client(1, 'redis')
        client.socket.sendall(b'PING\r\n')
        client.socket.recv(1)  # with unread input, the close resets the connection
        with frozen():  # before its first leader, this is no absence
            client.socket.sendall(f'PING\r\nnotes.put {client.key} NOTE nil TAG red\r\n'.encode())
            client.socket.close()
    Client(1, 'redis').send().expect_served()
    return has(1, client.key)


def status(node: int) -> bytes:
    client = Client(node, 'http')
    client.socket.sendall(b'GET /v1/status HTTP/1.1\r\nHost: localhost\r\n\r\n')
    return client.read(b'}\n')


def check_refusals() -> None:
    with cut_off():
        wait('the loss of the leader', lambda: b'"leader":0' in status(1))
        multi, *others = [client.send() for client in connect(1, ('multi', 'webhook', 'redis'))]
        large = [Client(1, 'webhook').socket for _ in range(2)]
        for one in large:  # together they exceed the bound for waiting webhooks, so one is refused ahead of earlier requests
            one.sendall(post('webhooks/notes/put', 'x' * 700_000))
        refused = select.select([*large, others[0].socket], [], [], 60)[0]
        assert refused[0] in large and BEHIND in refused[0].recv(65536)
        assert b'-CLUSTERDOWN' in multi.read(b'-EXECABORT')
        for client in others:
            client.expect(BEHIND)


def check_lone_node() -> None:
    clients = connect(LONE, ('rpc', 'http', 'websocket', 'redis', 'tls'))
    with frozen(LONE):
        for client in clients:
            client.send().half_close()
    for client in clients:
        client.expect(b'<note=')


def check_first_leader() -> None:
    wait('the start', lambda: status(1))
    client = Client(1, 'rpc')
    with fault('true', 'true'):
        pass
    start(2)
    start(3)
    cli(1, 'status --wait')
    assert AWAY not in client.send().half_close().answer()


def survivors_serve() -> bool:
    """After a split vote they were away, so the caller tries again."""
    cli(2, 'transfer 1')
    cli(2, 'status --wait')
    clients = [Client(2, 'rpc'), Client(3, 'rpc')]
    with frozen():
        wait('a new leader', lambda: re.search(b'"leader":[23]', status(2)))
        return all(b'<note=' in client.send().half_close().answer() for client in clients)


def check_replaced_leader() -> None:
    """An unplugged leader is replaced well within an election timeout. One that hands over was not away."""
    def serves_after_transfer() -> bool:
        cli(2, 'transfer 1')
        client = Client(1, 'admin')
        client.send().answer()
        cli(1, 'transfer 2')
        return AWAY not in client.send().half_close().answer()
    wait('a transfer that is no absence', serves_after_transfer)
    cli(2, 'transfer 1')
    cli(2, 'status --wait')
    older, *idle = connect(1, ('tls',) * 60)
    with fault('ip link set v1 nomaster', 'ip link set v1 master switch', 0):
        wait('a new leader', lambda: re.search(b'"leader":[23]', status(2)))
    wait('its return', lambda: re.search(b'"leader":[23]', status(1)))
    older.send().half_close().expect(AWAY)

    def serves_older_connection() -> bool:
        with fault('true', 'true'):  # each attempt uses up a connection
            return RIGHT in idle.pop().send().half_close().answer()
    wait('the end of the checks', serves_older_connection)


def check_stuck(word: bytes) -> None:
    """Node 1 cannot apply the deploy. It still forwards Redis calls, and refuses webhooks."""
    command = [BINARY, 'status', '--cluster-key', 'cluster.key', '--to', '10.9.0.2:7300']
    wait(word.decode(), lambda: word in subprocess.run(command, capture_output=True).stdout.lower())
    deploy()
    wait('a refused webhook', lambda: BEHIND in Client(1, 'webhook').send().answer())
    wait('a forwarded call', lambda: b'<note=' in Client(1, 'tls').send().answer())


def check_full() -> None:
    # Without a source, mount repeats the current options. Their uid is invalid in the namespace of a user other than root.
    shrink = 'mount -o remount,size=$(df -k --output=used n1 | tail -1 | tr -d " ")k none n1'
    wait('a volume that does not grow after df', lambda: subprocess.run(shrink, shell=True).returncode == 0)
    check_stuck(b'full')
    sh('mount -o remount,size=200m none n1')


def check_parked() -> None:
    nodes[1].kill()
    nodes[1].wait()
    cli(2, 'call notes.put crash')
    start(1, CRASHING)

    def is_parked() -> bool:
        if nodes[1].poll() is not None:
            start(1, CRASHING)
        return b'crashed' in subprocess.run([BINARY, 'status', '--to', '10.9.0.1:7300'], capture_output=True).stdout
    wait('the crash', is_parked)
    check_stuck(b'parked')


def check_steady_load() -> None:
    clients = connect(1, ARRANGED * 3)
    for _ in range(20):
        for client in clients:
            client.send()
        for client in clients:
            assert BEHIND not in client.answer()


os.chdir(sys.argv[2])
sh(f'{BINARY} key new cluster.key 2> /dev/null')
sh('mount -t tmpfs none /run && ip link add switch address 02:00:00:00:00:01 up type bridge && ip addr add 10.9.0.254/24 dev switch')
write_next_version()
for n in *MEMBERS, LONE:
    sh(f'ip netns add m{n} && ip link add v{n} type veth peer name eth0 netns m{n} && ip link set v{n} master switch up && '
       f'ip -n m{n} link set lo up && ip -n m{n} addr add 10.9.0.{n}/24 dev eth0 && ip -n m{n} link set eth0 up')
sh('mkdir n1 && mount -t tmpfs -o size=200m none n1')
start(1)
start(LONE)
check_first_leader()
cli(LONE, 'status --wait')
check_lone_node()
wait('a failover that is no absence', survivors_serve)
check_replaced_leader()
for leader in 1, 2:
    for check, how in (check_absence, frozen), (check_absence, unplugged), (check_behind, False), (check_behind, True):
        print(f'node {leader} leads:', check.__name__, how, flush=True)
        cli(2, f'transfer {leader}')
        cli(2, 'status --wait')
        check(how)
check_long_pipelines()
check_endless_pipeline()
wait('the last write of a closed pipeline', runs_closed_pipeline)
check_steady_load()
check_refusals()
cli(2, 'status --wait')
check_full()
check_parked()
