"""The turns of a side in Python. Each line of the input gives the seconds of one, and gets the CPU seconds of one call of `work`."""
import sys
import time
from collections.abc import Callable
from typing import Any


def take_turns(work: Callable[[], Any], is_right: Callable[[Any], bool]) -> None:
    """`is_right` gets the last result of each turn."""
    for seconds in sys.stdin:
        count, deadline, before = 1, time.monotonic() + float(seconds), time.process_time()
        result = work()
        while time.monotonic() < deadline:
            count, result = count + 1, work()
        used = time.process_time() - before
        if not is_right(result):
            sys.exit('wrong result')
        print(used / count, flush=True)
