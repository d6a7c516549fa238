"""Runs workloads on a Site while a case injects faults, and then checks their histories.

    with scenario([Appends]) as s:
        with s.fault(power_all):
            pass

TOPICFS_SEED fixes the faults, but not their timing. TOPICFS_FAULTS replaces the faults of a long
case, as in "freeze:controller,remount:other".
"""
import dataclasses

import hosts_faults
from hosts_consumers import Commits, Deliveries, Pipes
from hosts_keys import KeyWrites
from hosts_retention import Compaction, DeleteRecords, Tiering, Trash
from hosts_workload import *
from hosts_writers import Appends, ConditionalAppends, JavaAppends, Transactions

ALL_WORKLOADS = (Appends, JavaAppends, ConditionalAppends, Transactions, Commits, Deliveries, Pipes,
                 Compaction, Tiering, Trash, DeleteRecords, KeyWrites)
ROLES = ("controller", "other")


@dataclasses.dataclass
class Fault:
    kind: object
    nodes: list[int]
    start: float
    end: float = float("inf")  # when the cluster was healthy again


def planned(faults: list[tuple]) -> list[tuple]:
    chosen = re.findall(r"(\w+):(\w+)", os.environ.get("TOPICFS_FAULTS", ""))
    return [(hosts_faults.BY_NAME[name], role) for name, role in chosen] or faults


class Scenario:
    def __init__(self, site: Site, workloads) -> None:
        self.site, self.faults, self.violations = site, [], []
        self.workloads = [kind(self) for kind in workloads]

    def start(self) -> None:
        node = self.site.hosts[0]
        node.append("cluster/control", b"create control sync=false\n")
        for workload in self.workloads:
            for name, settings in workload.topics.items():
                node.append("cluster/control", f"create {name} {settings}\n".encode())
            workload.prepare(node)
        self.site.wait_healthy()
        for workload in self.workloads:
            workload.start()
        self.wait_for_clients()
        self.site.wait_healthy()

    def wait_for_clients(self) -> None:
        start = now()
        await_none(lambda: [source for w in self.workloads for source in w.stuck_since(start)],
                   "all clients make progress")

    @contextlib.contextmanager
    def fault(self, kind, role: str = "controller"):
        """The fault lasts as long as the block. The cluster and all clients must then recover."""
        victim, start = self.site.choose(role), now()
        with open(LOG, "a", encoding="ascii") as log:
            print(time.strftime("%T"), f"t={start:.1f}", kind.__name__, role, victim.name, file=log)
        with kind(self.site, victim) as hosts:
            self.faults.append(Fault(kind, [host.number for host in hosts], start))
            yield self.faults[-1]
        self.site.wait_healthy()
        self.faults[-1].end = now()
        self.wait_for_clients()

    def inject(self, kinds, durations_s: tuple[int, ...]) -> None:
        for kind, role in planned([(kind, random.choice(ROLES)) for kind in kinds]):
            self.site.wait_balanced()
            with self.fault(kind, role):
                pause(random.choice(durations_s))

    def lose_unsynced_record(self) -> None:
        """Cuts the power of all hosts. As a control, that must lose an unsynced record. It takes
        another cut if some program has just synced the whole machine."""
        node = self.site.hosts[0]
        for value in b"first\n", b"second\n", b"third\n":
            node.append("topics/control/0", value)
            with self.fault(hosts_faults.power_all):
                pass
            node.append("topics/control/0", b"after\n")
            if value not in node.read("topics/control/0"):
                return
        fail("the power cuts lost no unsynced record, so they prove nothing")

    def may_lose_unsynced(self) -> bool:
        return any(fault.kind in hosts_faults.LOSSY for fault in self.faults)

    def may_be_stale(self, row: dict, unless: tuple = ()) -> bool:
        """Whether a broker that was cut off may have served this read. The client-only mount can
        read from any broker. The kinds of faults in `unless` are no excuse."""
        return any(row.get("node") in (*fault.nodes, "client") and fault.start <= row["t1"]
                   and row["t0"] <= fault.end and fault.kind not in unless for fault in self.faults)

    def finish(self) -> None:
        os.mknod(DRAIN)
        await_none(lambda: [job for w in self.workloads for job in w.backlog()],
                   "the backlog is processed")
        os.mknod(STOP)
        await_none(lambda: [w for w in self.workloads if not has_ended(w.pid)], "the clients stop")
        for workload in self.workloads:
            assert_eq(0, os.waitpid(workload.pid, 0)[1], f"status of {workload}")
            workload.check()
        for host in self.site.hosts:
            with open(host.log, encoding="utf-8", errors="replace") as log:
                self.violations += [line for line in log if "corrupt" in line]
        cnt = sum(len(workload.history(result="ok")) for workload in self.workloads)
        print(f"{len(self.faults)} faults, {cnt} successful operations")
        assert not self.violations, "\n".join(self.violations)


@contextlib.contextmanager
def scenario(workloads, broker_cnt: int = 3, file_system: str = "ext4"):
    sys.stdout.reconfigure(line_buffering=True)
    seed = int(os.environ.get("TOPICFS_SEED") or 1)
    random.seed(seed)
    print(f"{broker_cnt} brokers on {file_system}, seed {seed}")
    # The faults cause errors, but they must cause no crash.
    allow_log(r"^(?!.*(ASSERT|Sanitizer|runtime error|by signal)).*(\bERROR\b|\bfailed: )")
    with Site(broker_cnt, file_system) as site:
        current = Scenario(site, workloads)
        current.start()
        yield current
        current.finish()
