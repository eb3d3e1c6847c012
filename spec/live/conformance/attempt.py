"""The command of `tidelock work`: passes the attempt to driver.py, and ends as that says. attempt.py SOCKET"""
import os
import socket
import sys

driver = socket.socket(socket.AF_UNIX)
driver.connect(sys.argv[1])
driver.sendall(f'[{sys.stdin.read().strip()}, "{os.environ["TIDELOCK_TASK_KEY"]}", {os.environ["TIDELOCK_TASK_ATTEMPT"]}]\n'.encode())
answer = driver.makefile()
while (status := answer.readline()).startswith('>'):
    os.write(3, status[1:].encode())
print(answer.read())
sys.exit(int(status))
