"""The calls of client.mjs through python3-redis, and what it does besides. client.py PORT"""
import json
import math
import sys
import redis

client = redis.Redis(port=int(sys.argv[1]), decode_responses=True)


def say(*values):
    print('python', json.dumps(values, separators=(',', ':')))


def about(seconds):
    """Rounds up to tens: some seconds may have passed."""
    return math.ceil(seconds / 10) * 10


def fails(call):
    try:
        call()
    except redis.RedisError as error:
        return type(error).__name__ + ': ' + str(error)


say(client.set('a', 'teal'), client.get('a'), client.get('none'), client.mget('a', 'none'))
say(client.incr('n'), client.exists('a', 'n'), client.ttl('a'), client.expire('a', 100), about(client.ttl('a')))
say(client.set('a', 'x', nx=True), client.execute_command('KV.CAS', 'a', 'teal', 'blue'), client.get('a'))
say(client.pipeline().set('m', '1').incr('m').get('m').get('none').delete('m', 'a', 'n').execute())
say(fails(lambda: client.execute_command('KV.GET', 'none')), fails(lambda: client.execute_command('KV.NOTHING')))
say(fails(lambda: client.pipeline().set('a', 1).set('a', 2, nx=True).incr('a').execute()), client.get('a'))
say(fails(lambda: client.pipeline().watch('a')))
pipe = client.pipeline(transaction=False)
for i in range(3000):
    pipe.incr('n')
say(pipe.execute() == list(range(1, 3001)))
big = 'x' * 700000
say(client.set('big', big), client.get('big') == big, client.delete('big', 'n'))
say(client.info()['tidelock_role'] in ('leader', 'follower'), client.config_get('appendonly'), client.client_getname(),
    client.client_info()['db'])
heard = client.pubsub(ignore_subscribe_messages=True)
heard.psubscribe('kv.*')
heard.get_message(timeout=5)
client.set('gone', '1', px=20)
message = None
while message is None:
    message = heard.get_message(timeout=5)
say(message['type'], message['channel'], json.loads(message['data'])['data'])
