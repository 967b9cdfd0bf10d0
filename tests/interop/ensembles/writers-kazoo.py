"""Runs any number of kazoo clients that never retry. Argument: the session timeout in milliseconds.

writers.mjs describes the protocol.
"""

import logging
import sys
import threading
from functools import partial

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import ConnectionLoss
from kazoo.retry import KazooRetry

logging.disable(logging.WARNING)
lock = threading.Lock()
clients = {}


def report(line):
    with lock:
        print(line, flush=True)


def connect(name, servers):
    def changed(state):
        if state != KazooState.CONNECTED:
            report(f"{name} event {state}")

    reconnection = KazooRetry(max_tries=-1, delay=0.1, backoff=1)
    client = KazooClient(hosts=servers, timeout=int(sys.argv[1]) / 1000, connection_retry=reconnection)
    client.add_listener(changed)
    client.start(timeout=60)
    return client


def respond(request, result):
    try:
        value = result.get()
        report(f"{request} ok {' '.join(value) if isinstance(value, list) else value}")
    except ConnectionLoss:
        report(f"{request} lost")
    except Exception as problem:  # noqa: BLE001 - the test reports it
        report(f"{request} error {problem!r}")


for line in sys.stdin:
    request, name, operation, argument = line.split()
    if operation == "open":
        clients[name] = connect(name, argument)
        report(f"{request} ok")
        continue
    client = clients[name]
    operations = {
        "create": partial(client.create_async, sequence=True),
        "sync": client.sync_async,
        "list": client.get_children_async,
    }
    operations[operation](argument).rawlink(partial(respond, request))
