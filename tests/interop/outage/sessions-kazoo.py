"""Opens 20 kazoo sessions per proxy. Arguments: host:port=timeoutMs ...; see outage.test.mjs."""

import os
import sys

from kazoo.client import KazooClient

groups = [arg.split("=") for arg in sys.argv[1:]]
sessions = []
for server, timeout_ms in groups:
    for _ in range(20):
        client = KazooClient(hosts=server, timeout=int(timeout_ms) / 1000)
        sessions.append((timeout_ms, client, client.start_async()))
for _, _, started in sessions:
    started.wait(20)
ids = [client.client_id[0] for _, client, _ in sessions]
print("ready", flush=True)
sys.stdin.readline()


def is_kept(client, session):
    try:
        client.exists_async("/").get(timeout=3)
    except Exception:  # noqa: BLE001 - any exception means that the session is lost
        return False
    return client.client_id[0] == session


for _, timeout_ms in groups:
    group = [(client, ids[at]) for at, (each, client, _) in enumerate(sessions) if each == timeout_ms]
    print(f"kept {timeout_ms} {sum(is_kept(*each) for each in group)}", flush=True)
os._exit(0)
