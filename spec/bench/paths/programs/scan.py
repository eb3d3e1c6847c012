"""Runs one query over a table of SQLite, in memory.

    python3 scan.py FILE      a JSON object with the `items` of the table, the `sql`, and its expected `result`
"""
import json
import sqlite3
import sys
from pathlib import Path

from turns import take_turns

scan = json.loads(Path(sys.argv[1]).read_bytes())
columns = list(scan['items'][0])
db = sqlite3.connect(':memory:')
db.execute(f'create table items({", ".join(columns)})')
db.executemany(f'insert into items values (:{", :".join(columns)})', scan['items'])
db.commit()
take_turns(lambda: db.execute(scan['sql']).fetchone()[0], lambda text: bool(json.loads(text) == scan['result']))
