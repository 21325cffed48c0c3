# SPDX-License-Identifier: Apache-2.0
"""
Stands for systemd in the drill, whose hosts are only network namespaces: keeps the descriptors that a server
stores, and starts it once more with them when it has ended. It ends when the second server is ready.

Node.js cannot receive descriptors. COMMAND is a JSON list, and NOTIFY_SOCKET the path to listen on. The file
NOTIFY_SOCKET.stored appears when the first server has stored its sockets.
"""
import fcntl
import json
import os
import socket

PATH = os.environ["NOTIFY_SOCKET"]
COMMAND = json.loads(os.environ.pop("COMMAND"))
FIRST_DESCRIPTOR = 3

notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
notices.bind(PATH)
notices.settimeout(0.02)
stored = []


def start_server():
    pid = os.fork()
    if pid != 0:
        return pid

    # Copies first, so that no descriptor is overwritten before it has its place.
    above = FIRST_DESCRIPTOR + len(stored)
    copies = [fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, above) for fd, _ in stored]
    for place, fd in enumerate(copies, FIRST_DESCRIPTOR):
        os.dup2(fd, place)
    os.environ["LISTEN_PID"] = str(os.getpid())
    os.environ["LISTEN_FDS"] = str(len(stored))
    os.environ["LISTEN_FDNAMES"] = ":".join(name for _, name in stored)
    os.execvp(COMMAND[0], COMMAND)


def take_notice():
    """Gives the values of the next message, or None if there is none."""
    try:
        text, descriptors, *_ = socket.recv_fds(notices, 4096, 253)
    except socket.timeout:
        return None

    values = dict(line.split("=", 1) for line in text.decode().splitlines())
    for fd in descriptors:
        os.set_inheritable(fd, False)
        if "FDSTORE" in values:
            stored.insert(0, (fd, values["FDNAME"]))
        else:
            os.close(fd)
    if "FDSTORE" in values:
        open(PATH + ".stored", "w").close()
    if "FDSTOREREMOVE" in values:
        for entry in [entry for entry in stored if entry[1] == values["FDNAME"]]:
            os.close(entry[0])
            stored.remove(entry)
    return values


def has_ended(pid):
    return os.waitpid(pid, os.WNOHANG)[0] != 0


first = start_server()
while not has_ended(first):
    take_notice()
while take_notice() is not None:
    pass

second = start_server()
while not has_ended(second) and "READY" not in (take_notice() or {}):
    pass
