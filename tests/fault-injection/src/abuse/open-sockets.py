"""Opens TCP connections for `socket-opener.ts`, with socket options that Node.js cannot set."""
import json
import os
import socket
import sys

channel = socket.socket(fileno=int(os.environ["NODE_CHANNEL_FD"]))

for line in sys.stdin:
    request = json.loads(line)
    with socket.socket() as connection:
        if request["window"] == "small":
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1024)
            # Linux sizes the server's send buffer by the segment size.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536)
        connection.bind((request["address"], 0))
        connection.setblocking(False)
        connection.connect_ex(("127.0.0.1", request["port"]))
        # The message with which a Node.js child process passes a handle to its parent.
        message = json.dumps({"cmd": "NODE_HANDLE", "type": "net.Native", "msg": "opened"}) + "\n"
        socket.send_fds(channel, [message.encode()], [connection.fileno()])
    # Wait for the acknowledgement.
    channel.recv(4096)
