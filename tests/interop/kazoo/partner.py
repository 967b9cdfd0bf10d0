"""Uses kazoo's recipes on command. `take <recipe> <path>` acquires one and prints `taken`, and `give` releases it and
prints `given`. `see <recipe> <path>` prints `seen` and the member names.

`put <recipe> <path> <value>` writes to a queue or counter and prints `done`, and `get <recipe> <path>` prints the value.

Each recipe instance is kept and used again, as in a long-running process. kazoo's instances create their paths only once.
"""

import functools
import sys

from kazoo.client import KazooClient

zk = KazooClient(hosts=sys.argv[1], timeout=8.0)
zk.start()
locks = {"mutex": zk.Lock, "read": zk.ReadLock, "write": zk.WriteLock}


@functools.cache
def instance(recipe, path):
    if recipe in locks:
        return locks[recipe](path, "partner")
    if recipe in ("barrier", "passage"):
        return zk.Barrier(path)
    if recipe == "member":
        return zk.Party(path, "theirs")
    return zk.Counter(path) if recipe == "long" else zk.LockingQueue(path)


def take(recipe, path):
    """Acquires a recipe, and returns the function that releases it."""
    held = instance(recipe, path)
    if recipe == "member":
        held.join()
        return held.leave
    if recipe == "barrier":
        held.create()
        return held.remove
    if recipe == "passage":
        held.wait()
        return lambda: None
    held.acquire()
    return held.release


def put(recipe, path, value):
    target = instance(recipe, path)
    if recipe == "long":
        target += int(value)
    else:
        target.put(value.encode(), 7 if recipe == "priority" else 100)


def get(recipe, path):
    source = instance(recipe, path)
    if recipe == "long":
        return source.value
    value = source.get(10)
    source.consume()
    return value.decode()


for line in sys.stdin:
    command, *arguments = line.split()
    if command == "take":
        release = take(*arguments)
        print("taken", flush=True)
    elif command == "see":
        print("seen", *sorted(instance(*arguments)), flush=True)
    elif command == "put":
        put(*arguments)
        print("done", flush=True)
    elif command == "get":
        print(get(*arguments), flush=True)
    else:
        release()
        print("given", flush=True)
zk.stop()
