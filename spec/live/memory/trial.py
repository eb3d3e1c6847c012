"""One real node under load, for generated.py and loads.py. A trial fails if the node's peak resident memory passes its --memory-bytes."""
import collections
import contextlib
import dataclasses
import http.client
import json
import pathlib
import re
import socket
import subprocess
import tempfile
import threading
import time
from typing import Any, Callable, Iterator

MIB = 1 << 20
SERVICE = pathlib.Path(__file__).with_name('service.lua')
FULL = 0.95  # of state_bytes
RUN_ROWS_MAX = 1000
PATIENCE_S = 300
PASSING_CODES = ('BUSY', 'TIMEOUT', 'LOST', 'QUOTA', 'CLOSED')  # a node under load may answer so


class Refused(Exception):
    """Its first argument is the error code."""


@dataclasses.dataclass
class Run:
    """Adjacent keys of one map, which one command writes."""
    kind: str
    first: int
    count: int
    size: int


class Trial:
    def __init__(self, binary: str, memory_mib: int, folder: pathlib.Path, port: int) -> None:
        self.binary, self.memory_mib, self.port, self.address = binary, memory_mib, port, f'127.0.0.1:{port}'
        self.successes: collections.Counter[str] = collections.Counter()
        self.failures: list[str] = []
        self.threads: list[threading.Thread] = []
        self.sockets: list[socket.socket] = []
        self.over = threading.Event()
        self.next_key = self.state_bytes = self.call_bytes = 0
        (folder / 'data').mkdir()
        (folder / 'data/founder').touch()
        with open(folder / 'log', 'w') as log:
            self.process = subprocess.Popen(
                [binary, 'start', '--id', '1', '--data', folder / 'data', '--listen', self.address, '--cluster', '1=' + self.address,
                 '--trust-local', '--machine', SERVICE, '--memory-bytes', f'{memory_mib}MiB', '--past-bytes', 'off'], stderr=log)

    def command(self, *words: str) -> str:
        return subprocess.run([self.binary, *words, '--to', self.address, '--timeout', f'{PATIENCE_S}s'],
                              check=True, capture_output=True, text=True).stdout

    def await_limits(self) -> None:
        deadline = time.monotonic() + PATIENCE_S
        while not self.state_bytes:
            assert time.monotonic() < deadline, 'the node sets no state_bytes'
            self.check()
            time.sleep(0.1)
            with contextlib.suppress(Refused):
                self.state_bytes = int(self.metric('state_memory_limit_bytes'))
        self.command('limits', 'timers', '10000000')  # so that timers alone can fill the state
        self.call_bytes = int(self.command('limits', 'call_bytes'))

    def request(self, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> bytes:
        headers = {'Content-Type': 'application/json', 'Tidelock-Timeout': str(PATIENCE_S * 1000), **(headers or {})}
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=2 * PATIENCE_S)) as connection:
            try:
                connection.request('GET' if body is None else 'POST', path, body, headers)
                response = connection.getresponse()
                answer = response.read()
            except (ConnectionError, http.client.IncompleteRead) as error:
                raise Refused('CLOSED', error) from error
        if response.status != 200:
            raise Refused(json.loads(answer)['error']['code'] if answer.startswith(b'{') else response.status, path, answer)
        return answer

    def call(self, name: str, *arguments: Any, headers: dict[str, str] | None = None) -> bytes:
        return self.request('/v1/app/' + name, json.dumps(arguments), headers)

    def metric(self, name: str) -> float:
        return float(re.findall(rf'^tidelock_{name} (\S+)', self.request('/metrics').decode(), re.M)[0])

    def peak_mib(self) -> float:
        return int(re.findall(r'VmHWM:\s*(\d+)', pathlib.Path(f'/proc/{self.process.pid}/status').read_text())[0]) / 1024

    def check(self) -> None:
        assert self.process.poll() is None, 'the node has ended'
        assert not self.failures, self.failures[0]
        assert self.peak_mib() <= self.memory_mib, f'the peak of {self.peak_mib():.0f} MiB passes the memory of {self.memory_mib} MiB'

    def write(self, run: Run) -> None:
        self.call('write', run.kind, run.first, run.count, run.size)

    def delete(self, run: Run, spared: int = 0, scatter: int = 0) -> None:
        self.call('delete', run.kind, run.first, run.count, spared, scatter)

    def fill(self, kind: str, size: Callable[[], int], level: float = FULL) -> list[Run]:
        """Writes new rows until the state has reached that part of its limit, or the reserve for open work."""
        runs = []
        while (room := level * self.state_bytes - self.metric('state_memory_bytes')) > 0:
            row_bytes = size()
            count = min(RUN_ROWS_MAX, 1 + int(min(room, MIB, self.state_bytes / 100) / (row_bytes + 100)))
            run = Run(kind, self.next_key, count, row_bytes)
            try:
                self.write(run)
            except Refused as refusal:
                if 'the state is full' not in str(refusal):
                    raise
                break
            self.next_key += count
            runs.append(run)
        return runs

    def keep_doing(self, name: str, action: Callable[[], Any], threads: int = 1) -> None:
        """Repeats the action until the trial ends. It must succeed at least once."""
        def repeat() -> None:
            while not self.over.is_set():
                try:
                    action()
                    self.successes[name] += 1
                except Exception as error:
                    if not isinstance(error, Refused) or error.args[0] not in PASSING_CODES:
                        return self.failures.append(f'{name}: {error!r}')
        self.successes[name] += 0
        for _ in range(threads):
            self.threads.append(threading.Thread(target=repeat, daemon=True))
            self.threads[-1].start()

    def hoard_answers(self, count: int, size: int) -> str:
        """Opens a session that acknowledges none of its answers. Returns its id."""
        session = json.loads(self.request('/v1/tidelock/session_open', '{"ttl_ms": 600000}'))
        for seq in range(1, count + 1):
            self.call('answer', size, headers={'Tidelock-Session': session, 'Tidelock-Seq': str(seq), 'Tidelock-Done-Below': '1'})
        return session

    def never_read(self, clients: int, targets: list[str]) -> None:
        """Connects clients that each ask for all targets, and read nothing."""
        for _ in range(clients):
            self.sockets.append(socket.create_connection(('127.0.0.1', self.port)))
            with contextlib.suppress(ConnectionError):  # the node may have too many clients
                self.sockets[-1].sendall(''.join(f'GET {target} HTTP/1.1\r\nHost: localhost\r\n\r\n' for target in targets).encode())

    def finish(self) -> None:
        deadline = time.monotonic() + PATIENCE_S
        for client in self.sockets:
            client.close()
        while 0 in list(self.successes.values()):
            self.check()
            assert time.monotonic() < deadline, f'an action never succeeds: {self.successes}'
            time.sleep(0.1)
        self.over.set()
        for thread in self.threads:
            thread.join()
        self.check()


@contextlib.contextmanager
def trial_of(binary: str, memory_mib: int, title: str) -> Iterator[Trial]:
    with tempfile.TemporaryDirectory() as folder, socket.socket() as held:
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # the node can bind this port, but it is given to nobody else
        held.bind(('127.0.0.1', 0))
        trial = Trial(binary, memory_mib, pathlib.Path(folder), held.getsockname()[1])
        try:
            trial.await_limits()
            yield trial
            trial.finish()
            print(f'{title}: peak {trial.peak_mib():.0f} of {memory_mib} MiB, {dict(trial.successes)}', flush=True)
        except Exception:
            print(f'{title}: FAILED with {memory_mib} MiB. The log ends:\n' + pathlib.Path(folder, 'log').read_text()[-1500:], flush=True)
            raise
        finally:
            trial.over.set()
            trial.process.kill()
            trial.process.wait()
