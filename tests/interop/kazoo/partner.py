"""Uses kazoo's recipes on command. `take <recipe> <path>` acquires one and prints `taken`, and `give` releases it and
prints `given`. `see <recipe> <path>` prints `seen` and the member names.

`put <recipe> <path> <value>` writes to a queue or counter and prints `done`, and `get <recipe> <path>` prints the value.
"""

import sys

from kazoo.client import KazooClient

zk = KazooClient(hosts=sys.argv[1], timeout=8.0)
zk.start()
recipes = {"mutex": zk.Lock, "read": zk.ReadLock, "write": zk.WriteLock}
held = None


def put(recipe, path, value):
    if recipe == "long":
        counter = zk.Counter(path)
        counter += int(value)
    else:
        zk.LockingQueue(path).put(value.encode(), 7 if recipe == "priority" else 100)


def get(recipe, path):
    if recipe == "long":
        return zk.Counter(path).value
    queue = zk.LockingQueue(path)
    value = queue.get(10)
    queue.consume()
    return value.decode()


for line in sys.stdin:
    parts = line.split()
    if parts[0] == "take" and parts[1] == "member":
        held = zk.Party(parts[2], "theirs")
        held.join()
        held.release = held.leave
        print("taken", flush=True)
    elif parts[0] == "see":
        print("seen", *sorted(held), flush=True)
    elif parts[0] == "take" and parts[1] == "barrier":
        held = zk.Barrier(parts[2])
        held.create()
        held.release = held.remove
        print("taken", flush=True)
    elif parts[0] == "take" and parts[1] == "passage":
        held = zk.Barrier(parts[2])
        held.wait()
        held.release = lambda: None
        print("taken", flush=True)
    elif parts[0] == "take":
        held = recipes[parts[1]](parts[2], "partner")
        held.acquire()
        print("taken", flush=True)
    elif parts[0] == "put":
        put(*parts[1:])
        print("done", flush=True)
    elif parts[0] == "get":
        print(get(*parts[1:]), flush=True)
    else:
        held.release()
        print("given", flush=True)
zk.stop()
