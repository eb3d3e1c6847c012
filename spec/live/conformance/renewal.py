"""Sends a query just after its login has expired, and gets the next login before the refusal arrives. renewal.py ADDRESS MINT_COMMAND"""
import asyncio
import base64
import json
import subprocess
import sys
import time

import tidelock

address, mint_command = sys.argv[1:]


def mint(seconds):
    return subprocess.check_output(f'{mint_command} {seconds}', shell=True, text=True)


async def main():
    sent = asyncio.get_running_loop().create_future()

    async def login(old):
        if not old:
            return mint(6)
        token = mint(600)
        if sent.done():
            return token
        expiry = json.loads(base64.urlsafe_b64decode(old.split('.')[1] + '=='))['exp']
        await asyncio.sleep(expiry - time.time())
        sent.set_result(asyncio.ensure_future(db.call('c.count', 'none')))
        await asyncio.sleep(0.05)
        return token

    db = tidelock.aio.connect(address, token=login, timeout=60, discover=False)
    await db.call('c.count', 'none')
    print(await (await sent))
    await db.close()


asyncio.run(main())
