"""Keeps one node's state at 95% of state_bytes while rows of other kinds and sizes replace its rows. Fails if the node passes its memory.

The seed decides each phase's rows and order of deletion. Sessions, snapshots and long queries run beside them, so no two runs are equal.
"""
import argparse
import collections
import json
import random
import time
from typing import Callable

from trial import Run, Trial, trial_of

ROW_BYTES_LEAST, ROW_BYTES_MOST, TIMER_BYTES_MOST = 10, 1_000_000, 65_000
PHASE_COMMANDS_MAX = 1500  # otherwise the smallest rows would take all the time


def draw_size(dice: random.Random, least: int, most: int) -> int:
    return round(least * (most / least) ** dice.random())


def draw_rows(dice: random.Random) -> tuple[str, Callable[[], int], str]:
    """Returns the kind of a phase's rows, the source of their sizes, and a description."""
    kind = dice.choice(['rows', 'rows', 'rows', 'tagged', 'timers'])
    limit = TIMER_BYTES_MOST if kind == 'timers' else ROW_BYTES_MOST
    least = draw_size(dice, ROW_BYTES_LEAST, limit)
    most = min(least * dice.choice([1, 1, 2, 10, 100_000]), limit)
    return kind, lambda: draw_size(dice, least, most), f'{kind} of {least} to {most} bytes'


def draw_victims(dice: random.Random, runs: list[Run]) -> tuple[list[Run], str]:
    shuffled = random.Random(dice.random()).sample(runs, len(runs))
    orders = {'oldest': runs[:], 'newest': runs[::-1], 'alternate': runs[::2] + runs[1::2], 'shuffled': shuffled,
              'smallest': sorted(runs, key=lambda run: run.size), 'largest': sorted(runs, key=lambda run: -run.size)}
    order = dice.choice(list(orders))
    return orders[order][:1 + int(len(runs) * dice.choice([0.3, 0.7, 1]))], order


def replace_rows(trial: Trial, dice: random.Random, runs: list[Run], deadline: float) -> list[Run]:
    """Runs one phase. Returns the runs that may still have rows."""
    kind, size, rows = draw_rows(dice)
    victims, order = draw_victims(dice, runs)
    spared, scatter, burst = dice.choice([0, 0, 2, 4, 10, 50]), dice.choice([0, dice.randrange(1, 1000)]), dice.choice([1, 1, 10, 100])
    added: list[Run] = []
    emptied = set()
    for at in range(0, len(victims), burst):
        if time.monotonic() > deadline or len(added) > PHASE_COMMANDS_MAX:
            break
        for run in victims[at:at + burst]:
            trial.delete(run, spared, scatter)
            emptied |= set() if spared else {run.first}
        added += trial.fill(kind, size)
        if added and dice.random() < 0.3:
            trial.write(dice.choice(added))
        trial.check()
    print(f'  peak {trial.peak_mib():.0f} MiB after {rows} replaced the {order} ones (spared={spared})', flush=True)
    return [run for run in runs if run.first not in emptied] + added


def start_background(trial: Trial, seed: int) -> None:
    snapshots, queries, sessions = (random.Random(f'{name} {seed}') for name in ('snapshots', 'queries', 'sessions'))
    open_sessions: collections.deque[str] = collections.deque()

    def snapshot() -> None:
        if not trial.over.wait(snapshots.choice([0, 2, 10])):
            trial.command('snapshot')

    def query() -> None:
        trial.over.wait(queries.random())
        trial.call('scan', draw_size(queries, 1000, 300_000))

    def session() -> None:
        trial.over.wait(sessions.random())
        if len(open_sessions) >= 8:
            trial.request('/v1/tidelock/session_end', json.dumps([open_sessions.popleft()]))
        open_sessions.append(trial.hoard_answers(sessions.randint(1, 10), draw_size(sessions, 10, trial.state_bytes // 4000)))

    trial.keep_doing('snapshots', snapshot)
    trial.keep_doing('long queries', query, threads=2)
    trial.keep_doing('sessions', session)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('binary')
    parser.add_argument('--seed', type=int, default=1)
    parser.add_argument('--seconds', type=float, default=60, help='for each size of memory, after the first fill')
    parser.add_argument('--memory', type=int, nargs='+', default=[256, 512, 1024], metavar='MIB')
    settings = parser.parse_args()
    for memory_mib in settings.memory:
        dice = random.Random(f'{settings.seed} {memory_mib}')
        with trial_of(settings.binary, memory_mib, f'seed {settings.seed}') as trial:
            first_size = draw_size(dice, 200, 100_000)
            runs = trial.fill('rows', lambda: first_size)
            start_background(trial, settings.seed)
            deadline = time.monotonic() + settings.seconds
            while time.monotonic() < deadline:
                runs = replace_rows(trial, random.Random(dice.random()), runs, deadline)
            assert trial.metric('state_memory_bytes') > 0.9 * trial.state_bytes, 'the state is not full'


if __name__ == '__main__':
    main()
