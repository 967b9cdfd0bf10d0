"""Runs one reconfig with kazoo. Arguments: server, superuser, joining, leaving, new members. Empty ones are ignored."""

import sys

from kazoo.client import KazooClient

hosts, user, joining, leaving, members = (arg or None for arg in sys.argv[1:6])
client = KazooClient(hosts=hosts, auth_data=[("digest", user)])
client.start(timeout=20)
data, _ = client.reconfig(joining=joining, leaving=leaving, new_members=members)
print(data.decode())
client.stop()
