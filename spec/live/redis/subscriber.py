"""Like subscriber.mjs, through python3-redis, which subscribes again when it is read after a lost connection. subscriber.py PORT"""
import json
import sys
import time
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

# Version 6 retries by itself, which would hide the lost connections that the spec counts.
channels = redis.Redis(port=int(sys.argv[1]), retry=Retry(NoBackoff(), 0)).pubsub(ignore_subscribe_messages=True)
channels.subscribe('kv.expired')
while True:
    try:
        message = channels.get_message(timeout=1)
        if message:
            print('python', json.loads(message['data'])['key'], flush=True)
    except redis.ConnectionError:
        print('python lost', flush=True)
        time.sleep(0.05)
