"""Fixed loads that have taken a node near its memory, each on a new node. Fails if a node passes its memory."""
import argparse
import contextlib
import functools
import itertools
import resource
import time
from typing import Callable

from trial import Refused, Run, Trial, trial_of

Load = Callable[[Trial], None]
SNAPSHOTS_S = 4


def snapshot_while_rewriting(trial: Trial, runs: list[Run]) -> None:
    turns = itertools.cycle(runs)
    if runs:
        trial.keep_doing('rewrites', lambda: trial.write(next(turns)))
    deadline = time.monotonic() + SNAPSHOTS_S
    while time.monotonic() < deadline:
        trial.command('snapshot')


def generations(spared: int, *rows: tuple[str, int]) -> Load:
    """Each generation of rows takes the room that the one before gives up, run by run."""
    def load(trial: Trial) -> None:
        runs = trial.fill(rows[0][0], lambda: rows[0][1])
        for kind, size in rows[1:]:
            old, runs = runs, []
            for run in old:
                trial.delete(run, spared)
                runs += trial.fill(kind, lambda: size)
        snapshot_while_rewriting(trial, runs)
    return load


def tasks(trial: Trial) -> None:
    assert trial.fill('tasks', lambda: 5000)
    snapshot_while_rewriting(trial, [])


def regrown(trial: Trial) -> None:
    trial.keep_doing('snapshots', lambda: trial.command('snapshot'))
    for size in 100, 5000, 700, 100_000:
        for run in trial.fill('rows', lambda: size):
            trial.delete(run)


def sessions(trial: Trial) -> None:
    runs = trial.fill('rows', lambda: 1000)
    with contextlib.suppress(Refused):
        for _ in range(100):
            trial.hoard_answers(20, min(trial.state_bytes // 2000, 500_000))
    assert trial.metric('state_memory_bytes') > trial.state_bytes, 'the answers have not passed state_bytes'
    snapshot_while_rewriting(trial, runs)


def events(trial: Trial) -> None:
    trial.never_read(100, ['/v1/watch?mount=app'])
    trial.keep_doing('events', lambda: trial.call('announce', 100, 5000))


def clients(trial: Trial) -> None:
    trial.never_read(1500, ['/v1/app/text?args=[100]'])
    trial.never_read(60, ['/v1/app/text?args=[1000000]'] * 6)


def commands(trial: Trial) -> None:
    trial.keep_doing('large commands', lambda: trial.call('accept', 'c' * 900_000), threads=40)


def heaps(trial: Trial, sizes: list[list[int]]) -> None:
    turns = itertools.cycle(sizes)
    trial.keep_doing('large calls', lambda: trial.call('hold', 0.7 * trial.call_bytes, next(turns)))
    trial.keep_doing('large queries', lambda: trial.call('hold_long', 0.25 * trial.call_bytes, next(turns)), threads=2)


def beside_rows(*loads: Load) -> Load:
    def load(trial: Trial) -> None:
        runs = trial.fill('rows', lambda: 1000, level=0.7)
        for start in loads:
            start(trial)
        snapshot_while_rewriting(trial, runs)
    return load


even_strings = functools.partial(heaps, sizes=[[100], [600], [3000]])
growing_strings = functools.partial(heaps, sizes=[[250, 500, 1000, 2000, 4000]])

LOADS: dict[str, Load] = {
    'small_rows': generations(10, ('rows', 200), ('rows', 3000)),
    'large_rows': generations(10, ('rows', 5000), ('rows', 60_000)),
    'four_sizes': generations(4, ('rows', 4200), ('rows', 20_000), ('rows', 90_000), ('rows', 2000)),
    'halves': generations(2, ('rows', 4200), ('rows', 1000)),
    'index': generations(10, ('tagged', 300), ('tagged', 900)),
    'timers': generations(2, ('timers', 5000), ('rows', 1000)),
    'tasks': tasks,
    'regrown': regrown,
    'sessions': sessions,
    'events': beside_rows(events),
    'clients': beside_rows(clients),
    'commands': beside_rows(commands),
    'even_strings': beside_rows(even_strings),
    'growing_strings': beside_rows(growing_strings),
    'together': beside_rows(commands, even_strings, events, clients),
    'together_growing': beside_rows(commands, growing_strings, events, clients),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('binary')
    parser.add_argument('--memory', type=int, nargs='+', default=[128, 256, 512], metavar='MIB')
    parser.add_argument('--only', nargs='+', choices=LOADS, default=list(LOADS))
    settings = parser.parse_args()
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    for memory_mib, name in itertools.product(settings.memory, settings.only):
        with trial_of(settings.binary, memory_mib, name) as trial:
            LOADS[name](trial)


if __name__ == '__main__':
    main()
