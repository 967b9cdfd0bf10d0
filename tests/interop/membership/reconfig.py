"""One reconfiguration by kazoo. Arguments: server, super user, joining, leaving, new members; what is empty is left out."""

import sys

from kazoo.client import KazooClient

hosts, user, joining, leaving, members = (word or None for word in sys.argv[1:6])
client = KazooClient(hosts=hosts, auth_data=[("digest", user)])
client.start(timeout=20)
data, _ = client.reconfig(joining=joining, leaving=leaving, new_members=members)
print(data.decode())
client.stop()
