"""A network cable with latency, for kernels without netem: `delay-line.py MS NAME NAME`.

Creates two TAP interfaces, and passes each frame from one to the other after MS milliseconds.
They last until the standard input ends.
"""
import fcntl
import os
import select
import struct
import sys
import time
from collections import deque
from contextlib import suppress

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x0002, 0x1000


def tap(name):
    device = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TAP | IFF_NO_PI))
    return device


delay, (one, other) = float(sys.argv[1]) / 1000, map(tap, sys.argv[2:])
peer, frames = {one: other, other: one}, deque()
while True:
    wait = max(0, frames[0][0] - time.monotonic()) if frames else None
    for device in select.select([sys.stdin, one, other], [], [], wait)[0]:
        if device is sys.stdin:
            sys.exit()
        frames.append((time.monotonic() + delay, peer[device], os.read(device, 2048)))
    while frames and frames[0][0] <= time.monotonic():
        # An interface that is down drops the frame.
        with suppress(OSError):
            os.write(*frames.popleft()[1:])
