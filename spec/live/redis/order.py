"""Pipelines of SET through each node while leadership moves: where all are answered OK, the last one counts. order.py SECONDS PORT..."""
import sys
import time
import redis

clients = [redis.Redis(port=int(port)) for port in sys.argv[2:]]
until = time.time() + float(sys.argv[1])
number = rounds = 0
while time.time() < until or rounds <= 10:
    for node, client in enumerate(clients):
        pipe = client.pipeline(transaction=False)
        for _ in range(300):
            number += 1
            pipe.set('order%d' % node, number)
        pipe.get('order%d' % node)
        *done, last = pipe.execute(raise_on_error=False)
        rounds += 1
        if all(one is True for one in done) and int(last) != number:
            sys.exit('the last SET was of %d, and GET gives %s' % (number, last))
print('in order')
