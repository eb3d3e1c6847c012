"""Prints local times by Python's zoneinfo, for spec/lua/time_zone_spec.lua.

Usage: local_times.py SEED COUNT ZONE...

For each zone it takes COUNT random times from 1900 to 2100, and the seconds around the next change of the clocks. A line has
the zone, the time, its local form, and the times that the local time and the one 30 minutes later on the clock convert to.
"""
import random
import sys
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo


def next_change(zone: ZoneInfo, low: int) -> int:
    high = low + 183 * 86400
    offset = datetime.fromtimestamp(low, zone).utcoffset()
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (middle, high) if datetime.fromtimestamp(middle, zone).utcoffset() == offset else (low, middle)
    return high


random.seed(int(sys.argv[1]))
for name in sys.argv[3:]:
    zone = ZoneInfo(name)
    for _ in range(int(sys.argv[2])):
        start = random.randrange(random.choice([-2208988800, 1700000000]), 4133980800)
        change = next_change(zone, start)
        for time in (start, change - 1, change, change + random.randrange(-7200, 7200)):
            local = datetime.fromtimestamp(time, zone)
            first = local.replace(fold=0)
            print(name, time, local.strftime('%Y-%m-%d %H:%M:%S %a %Z %z')[:None if local.second == time % 60 else -2],
                  int(first.timestamp()), int((first + timedelta(minutes=30)).timestamp()), sep='|')
