"""kazoo as a member of a tenant with a limit of 10 znodes. Arguments: the connect string and the digest login."""

import sys

from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError, QuotaExceededError

HOSTS, LOGIN = sys.argv[1:]


def refused(error, call, *args):
    try:
        call(*args)
    except error:
        return
    raise AssertionError(f"expected {error.__name__}")


zk = KazooClient(hosts=HOSTS, auth_data=[("digest", LOGIN)])
outsider = KazooClient(hosts=HOSTS)
zk.start()

zk.create("/app/config", b"blue", makepath=True)
assert zk.get("/app/config")[0] == b"blue"
with zk.Lock("/lock"):
    print("ok a member writes, reads and locks")

# kazoo reads its chroot when it starts.
refused(NoAuthError, outsider.start)
print("ok a client without the login is refused")

refused(QuotaExceededError, lambda: [zk.create("/item-", sequence=True) for _ in range(10)])
print("ok the limit on znodes holds")

print("passed 3 of 3")
zk.stop()
outsider.stop()
