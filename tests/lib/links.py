"""An isolated network for the brokers of a test, in which nftables can drop the packets from one
broker to another.

    links = Links(cluster)          # in a network namespace, before the brokers start
    links.cut((1, 2), (2, 1))       # drop packets from 1 to 2 and from 2 to 1
    links.heal()

A broker sends on the connection that it opened, and the group ID of its process identifies it. The
first packet therefore marks the connection. Later packets are dropped by mark and direction, which
also works for existing connections. If only one direction is cut, TCP gives up the other direction
too after a few seconds without an acknowledgment.
"""
import ctypes
import fcntl
import struct

from three import *

CLONE_NEWNET = 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1
GROUP = 7000  # a broker's group ID is this plus its node ID
RULES = """
table inet links
delete table inet links
table inet links {{
	set forth {{ type mark; }}
	set back {{ type mark; }}
	chain dialled {{
		type filter hook output priority mangle;
		{marks}
	}}
	chain heard {{
		type filter hook input priority filter;
		ct direction original ct mark @forth counter drop
		ct direction reply ct mark @back counter drop
	}}
}}
"""


def enter_network() -> None:
    """Moves this process and its future children into a network namespace that has only lo."""
    if os.geteuid():
        skip("only root makes a network of its own")
    if not shutil.which("nft"):
        skip("nftables is not installed")
    if ctypes.CDLL(None).unshare(CLONE_NEWNET):
        skip("there are no network namespaces here")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as s:
        fcntl.ioctl(s, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def mark_of(dialler: int, listener: int) -> int:
    return dialler << 8 | listener


class Links:
    def __init__(self, cluster: Cluster) -> None:
        for node in cluster:
            node.group = GROUP + node.number
        pairs = [(a, b) for a in cluster for b in cluster if a is not b]
        marks = [f"tcp flags & (syn | ack) == syn meta skgid {a.group} "
                 f"tcp dport {b.port} ct mark set {mark_of(a.number, b.number)}" for a, b in pairs]
        self.rule(RULES.format(marks="\n\t\t".join(marks)))

    @staticmethod
    def rule(text: str) -> None:
        run("nft", "-f", "-", stdin=text.encode(), cwd="/")

    def cut(self, *ways: tuple[int, int], clients: bool = False) -> None:
        """Drops packets from the first to the second broker of each pair. Packets that belong to no
        connection, because its close was lost, are also dropped, unless `clients` must keep
        working."""
        forth = ", ".join(str(mark_of(a, b)) for a, b in ways)
        back = ", ".join(str(mark_of(b, a)) for a, b in ways)
        unmarked = "" if clients else "0, "
        self.rule(f"add element inet links forth {{ {unmarked}{forth} }}\n"
                  f"add element inet links back {{ {unmarked}{back} }}\n")

    def heal(self) -> None:
        self.rule("flush set inet links forth\nflush set inet links back\n")

    def lost(self) -> int:
        """Returns the number of packets dropped so far."""
        rules = run("nft", "list", "chain", "inet", "links", "heard", cwd="/").decode()
        return sum(map(int, re.findall(r"counter packets (\d+)", rules)))
