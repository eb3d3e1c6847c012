"""A client of election.lua, which does a job while it leads: python3 election.py NAME"""
import sys
import time

import tidelock

name = sys.argv[1]
with tidelock.connect(session_ttl=3, on_session_lost=lambda: print(name, 'has lost its session', flush=True)) as db:
    while True:
        try:
            session = db.current_session()
            token = db.election.enter('scheduler', name)
            with db.election.leader.live('scheduler') as leader:
                while not session.lost.wait(0.1):
                    now = time.time()
                    if leader.value == {'name': name, 'token': token} and session.alive:
                        print(name, 'leads with the token', token, 'at', now, flush=True)  # the job
        except tidelock.Error as error:
            if error.code not in ('NO_LEADER', 'BUSY', 'TIMEOUT', 'LOST', 'SESSION_EXPIRED'):
                raise
