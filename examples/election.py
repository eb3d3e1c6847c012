"""A client of election.lua, which does a job while it leads: python3 election.py NAME"""
import sys
import time

import tidelock

name = sys.argv[1]


def lead(held: tidelock.Held) -> None:
    while not held.lost.wait(0.1):
        now = time.time()
        if held.alive:
            print(name, 'leads with the token', held.token, 'at', now, flush=True)  # the job


with tidelock.connect(session_ttl=3, on_session_lost=lambda: print(name, 'has lost its session', flush=True)) as db:
    db.while_holding(lead, acquire=lambda: db.election.enter('scheduler', name), holder=('election.leader', ['scheduler']),
                     release=lambda _: db.election.resign('scheduler'), repeat=True)
