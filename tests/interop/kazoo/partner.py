"""Holds what it is told to, with kazoo's recipes: `take <recipe> <path>` is answered with `taken`, `give` with `given`, and
`see <recipe> <path>` with `seen` and the names of all who are there.

And passes values on: `put <recipe> <path> <value>` is answered with `done`, `get <recipe> <path>` with the value.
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
    words = line.split()
    if words[0] == "take" and words[1] == "member":
        held = zk.Party(words[2], "theirs")
        held.join()
        held.release = held.leave
        print("taken", flush=True)
    elif words[0] == "see":
        print("seen", *sorted(held), flush=True)
    elif words[0] == "take" and words[1] == "barrier":
        held = zk.Barrier(words[2])
        held.create()
        held.release = held.remove
        print("taken", flush=True)
    elif words[0] == "take" and words[1] == "passage":
        held = zk.Barrier(words[2])
        held.wait()
        held.release = lambda: None
        print("taken", flush=True)
    elif words[0] == "take":
        held = recipes[words[1]](words[2], "partner")
        held.acquire()
        print("taken", flush=True)
    elif words[0] == "put":
        put(*words[1:])
        print("done", flush=True)
    elif words[0] == "get":
        print(get(*words[1:]), flush=True)
    else:
        held.release()
        print("given", flush=True)
zk.stop()
