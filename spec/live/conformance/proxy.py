"""Forwards each member's address to its node, and injects network faults. proxy.py ADDRESS_PORT=NODE_PORT...

A JSON line on stdin sets the faults, and is answered: `isolated` is a node that loses its links to the other members, and
`refuse` disconnects all clients. An answer that contains lose-always, or a lose-once-WORD not seen before, closes its connection; with
`lose_reports`, so does the answer that a report has counted. With `until`, the reply waits until a client of each address was sent that text.
`delay_ms` delays all data, in each direction. `bytes_per_second` and `latency_ms` make each connection a slow link, and the
reply's `bytes` counts all that was forwarded. Its `accepted` lists the addresses, from 1, of the connections since the last reply.
LAG_MS in the environment delays what the other members send to node 1.
"""
import asyncio
import json
import math
import os
import re
import sys

LAG = int(os.environ.get('LAG_MS', 0)) / 1000
faults, connections, lost, heard = {}, {}, set(), set()
forwarded, accepted = 0, []


def is_cut(sender, receiver):
    return faults.get('isolated') in (sender, receiver) if sender else faults.get('refuse')


def is_lost(data):
    markers = set(re.findall(rb'lose-once-\w+;', data)) - lost
    lost.update(markers)
    return markers or b'lose-always' in data or faults.get('lose_reports') and re.search(rb'null,\[?\[true\]|\xc0\x92?\x91\xc3', data)


async def pump(reader, writer, client_of, lag=0):
    global forwarded
    loop, due = asyncio.get_running_loop(), 0
    try:
        while (data := await reader.read(4096 if 'bytes_per_second' in faults else 65536)) and not (client_of and is_lost(data)):
            await asyncio.sleep(lag + faults.get('delay_ms', 0) / 1000 + len(data) / faults.get('bytes_per_second', math.inf))
            forwarded += len(data)
            if 'latency_ms' in faults:
                due = loop.time() + faults['latency_ms'] / 1000
                loop.call_at(due, lambda data=data: writer.is_closing() or writer.write(data))
            else:
                writer.write(data)
            if client_of and 'until' in faults and faults['until'].encode() in data:
                heard.add(client_of)
    except OSError:
        pass
    await asyncio.sleep(due and due + 0.001 - loop.time())
    writer.close()


async def forward(node, port, reader, writer):
    accepted.append(node)
    try:
        start, sender = await reader.readexactly(1), None
        if start == b'\xc1':  # a member: its HELLO has the cluster's id at byte 22, and then its own (wire/message.c)
            start += await reader.readexactly(31)
            sender = start[23 + {0xCC: 1, 0xCD: 2, 0xCE: 4, 0xCF: 8}.get(start[22], 0)]
        node_reader, node_writer = await asyncio.open_connection('127.0.0.1', port)
    except (OSError, EOFError):
        return writer.close()
    connections[writer] = sender, node
    if is_cut(sender, node):
        writer.close()
    else:
        node_writer.write(start)
    await asyncio.gather(pump(reader, node_writer, False, LAG if sender and node == 1 else 0),
                         pump(node_reader, writer, not sender and node, LAG if sender == 1 else 0))
    del connections[writer]


async def main():
    global faults
    for node, word in enumerate(sys.argv[1:], 1):
        address, port = map(int, word.split('='))
        await asyncio.start_server(lambda *ends, node=node, port=port: forward(node, port, *ends), '127.0.0.1', address)
    while line := await asyncio.to_thread(sys.stdin.readline):
        faults = json.loads(line) or {}
        for writer, ends in connections.items():
            if is_cut(*ends):
                writer.close()
        for _ in range(3000):
            if 'until' not in faults or len(heard) == len(sys.argv[1:]):
                break
            await asyncio.sleep(0.01)
        print(json.dumps({'bytes': forwarded, 'accepted': accepted}), flush=True)
        accepted.clear()

asyncio.run(main())
