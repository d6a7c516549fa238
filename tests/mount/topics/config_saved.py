#!/usr/bin/env python3
# flags: follower remote thin
# Saving a listing of a config changes only the edited lines, and fails if it omits an own setting.
from pieces import *


def save(path: str, content: str) -> None:
    with opened(path, os.O_WRONLY | os.O_TRUNC) as fd:
        os.write(fd, content.encode())


def check(directory: str, own: str, edited: str) -> None:
    """Own settings are listed first, so the order shows whether others have become own."""
    path = f"{MNT}/{directory}/config"
    os.mkdir(f"{MNT}/{directory}")
    default = text(path)
    save(path, f"{own}\n{edited}=500\n")
    listing = text(path)
    omitting = listing.replace(own + "\n", "")
    reset = own.split("=")[0] + "="
    for content in omitting, "#" + own + "\n" + omitting, omitting[:omitting.rindex("\n", 0, -1)]:
        assert_errno("EINVAL", save, path, content.replace("=500\n", "=600\n"))
    assert_errors_line(f"{directory}/config: .* {reset} ")
    assert_eq(listing, text(path))
    save(path, "\ufeff" + listing.replace("=500\n", "=600\n").replace("\n", "\r\n\r\n").strip())
    assert_eq(listing.replace("=500\n", "=600\n"), text(path))
    save(path, omitting.replace("=500\n", "=\n") + reset)
    assert_eq(default, text(path))


with Broker():
    check("topics/t", "retention.ms=3600000", "segment.ms")
    check("groups/g", "mode=queue", "rebalance.timeout.ms")
    check("links/l", "topic.retention.ms=3600000", "byte.rate")
    CONFIG, CONTROL = topic("t/config"), MNT + "/cluster/control"
    save(CONFIG, text(CONFIG))
    write(CONTROL, "set log.roll.ms=70000\n")
    assert_eq("70000", setting(CONFIG, "segment.ms"))
    # A single line makes the value the topic's own.
    save(CONFIG, "segment.ms=70000\n")
    write(CONTROL, "set log.roll.ms=\nset log.retention.ms=70000\n")
    assert_eq(("70000", "70000"), (setting(CONFIG, "segment.ms"), setting(CONFIG)))
