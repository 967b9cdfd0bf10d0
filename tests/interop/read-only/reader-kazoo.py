"""A read-only client using kazoo. Argument: the connect string; see read-only.test.mjs."""

import os
import sys
import time

from kazoo.client import KazooClient
from kazoo.exceptions import NotReadOnlyCallError

client = KazooClient(hosts=sys.argv[1], timeout=6, read_only=True)
client.start(timeout=60)
print("read", client.get("/r")[0].decode(), flush=True)
while True:
    try:
        client.set("/r", b"new")
        break
    except NotReadOnlyCallError:
        print("refused", flush=True)
    except Exception:  # noqa: BLE001 - the client is moving to another server
        pass
    time.sleep(0.1)
print("wrote", flush=True)
os._exit(0)
