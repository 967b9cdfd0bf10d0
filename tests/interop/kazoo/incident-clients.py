"""The kazoo clients of the benchmark's `failover` suites.

benchmarks/src/comparison/incident-clients.ts describes the arguments and the output.
"""

import logging
import os
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import KazooException

EVENTS = {
    KazooState.CONNECTED: ["connected"],
    KazooState.SUSPENDED: ["disconnected"],
    # An Election never interrupts its leader, whose leadership ends with the session.
    KazooState.LOST: ["lostSession", "lostLeadership"],
}


def run(hosts, name, server, session_timeout_ms, interval_ms):
    def report(event):
        # One system call for each line, so that the lines of different threads do not mix.
        os.write(sys.stdout.fileno(), f"{name} {event} {time.time_ns() // 1_000_000}\n".encode())

    def report_state(state):
        for event in EVENTS[state]:
            report(event)

    def lead():
        report("ready")
        while int(interval_ms) > 0:
            report("call")
            try:
                zk.set("/", bytes(100))
                report("ok")
            except KazooException:
                report("failed")
            time.sleep(int(interval_ms) / 1000)
        threading.Event().wait()

    zk = KazooClient(server, timeout=int(session_timeout_ms) / 1000)
    zk.start(timeout=60)
    # The client stays on its server, and uses the new list when it reconnects.
    zk.set_hosts(hosts)
    zk.add_listener(report_state)
    zk.Election(f"/{name}").run(lead)


def exit_on_error(failure):
    sys.excepthook(failure.exc_type, failure.exc_value, failure.exc_traceback)
    os._exit(1)


logging.disable(logging.CRITICAL)
threading.excepthook = exit_on_error
for client in sys.argv[2:]:
    threading.Thread(target=run, args=(sys.argv[1], *client.split(",")), daemon=True).start()
sys.stdin.read()
os._exit(0)
