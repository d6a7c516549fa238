#!/usr/bin/env python3
# flags: waits follower remote thin
# With GNU's tools and busybox, cat and cp read every kind of file, tail -f follows a topic, and
# tail commits nothing in a group.
from families import *

with Broker():
    check_family("gnu")
    check_family("busybox")
