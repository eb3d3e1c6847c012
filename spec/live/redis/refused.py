"""Checks that a node tells a client why it refuses it, whatever the client sends first. refused.py PORT REASON [full]"""
import socket
import sys

address, reason = ('127.0.0.1', int(sys.argv[1])), b'-' + sys.argv[2].encode()


def ask(link, *words):
    link.sendall(b'*%d\r\n' % len(words) + b''.join(b'$%d\r\n%s\r\n' % (len(word), word) for word in words))
    return link.recv(1000)


held = []
while 'full' in sys.argv and len(held) < 1000:
    held.append(socket.create_connection(address, 60))
    if ask(held[-1], b'PING') != b'+PONG\r\n':
        break

for first in [b'PING', b'AUTH token', b'HELLO 3', b'INFO', b'MULTI', b'SELECT 0', b'SUBSCRIBE kv.expired', b'SET a ' + b'x' * 20000]:
    for setinfos in (0, 2):  # libraries ignore errors of CLIENT SETINFO, so the reason must come after it
        with socket.create_connection(address, 60) as link:
            for _ in range(setinfos):
                assert ask(link, b'CLIENT', b'SETINFO', b'LIB-VER', b'1') == b'+OK\r\n'
            reply = ask(link, *first.split())
            assert reply.startswith(reason), (first[:20], reply)
            assert link.recv(1000) == b'', 'the connection stays open'
