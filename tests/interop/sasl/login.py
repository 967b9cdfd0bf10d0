"""Authenticates with kazoo, creates a node and prints its owner. Arguments: host:port, path, user and password.
Without a password, it uses the user's Kerberos tickets."""

import logging
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import AuthFailedError, SessionClosedRequireSaslError
from kazoo.handlers.threading import KazooTimeoutError
from kazoo.security import CREATOR_ALL_ACL

logging.disable(logging.CRITICAL)
address, path, *login = sys.argv[1:]
options = {}
if len(login) == 1:
    options["sasl_options"] = {"mechanism": "GSSAPI", "service": "zookeeper", "principal": login[0]}
elif login:
    options["sasl_options"] = {"mechanism": "DIGEST-MD5", "username": login[0], "password": login[1]}
client = KazooClient(address, timeout=10, connection_retry={"max_tries": 0}, **options)
try:
    client.start(timeout=10)
    client.create(path, b"", acl=CREATOR_ALL_ACL)
    print(*(f"{acl.id.scheme}:{acl.id.id}" for acl in client.get_acls(path)[0]))
except (AuthFailedError, SessionClosedRequireSaslError, KazooTimeoutError):
    print("refused")
finally:
    client.stop()
    client.close()
