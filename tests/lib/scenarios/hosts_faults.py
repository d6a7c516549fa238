"""Faults of a Site. Each one is a context manager that takes the site and a victim, yields the
affected hosts, and then repairs them."""
from hosts import *

fault = contextlib.contextmanager


def boot_in_any_order(victims):
    for i, host in enumerate(random.sample(victims, len(victims))):
        pause(random.choice([0, 0, 2]) if i else 0)
        host.boot()


@fault
def power_cut(site, victims):
    site.cut_power(victims)
    yield victims
    boot_in_any_order(victims)


def power_one(site, host):
    return power_cut(site, [host])


def power_most(site, host):
    return power_cut(site, [host, *random.sample(site.others(host), len(site.hosts) // 2)])


def power_all(site, _host):
    return power_cut(site, site.hosts)


@fault
def power_rolling(site, host):
    """The hosts lose power one after another, as when their batteries run out."""
    for victim in host, *random.sample(site.others(host), len(site.hosts) - 1):
        site.cut_power([victim])
        pause(random.choice([0, 1, 4.5]))
    yield site.hosts
    boot_in_any_order(site.hosts)


@fault
def lose_site(site, host):
    """One drive stalls while the others commit. Then all hosts lose power, and the victim's drive
    is lost. The others must elect their leaders before it is replaced."""
    slow = random.choice(site.others(host))
    slow.drive.stall(True)
    pause(1.5)
    for each in site.hosts:
        each.send(signal.SIGSTOP)
    slow.drive.cut_power()
    slow.drive.stall(False)
    site.cut_power(site.hosts)
    boot_in_any_order(site.others(host))
    slow.wait_ready()
    # A topic that does not sync waits for the missing replica.
    await_none(lambda: [p for p in table(slow, "cluster/partitions")
                        if p["leader"] in ("0", str(host.number)) and
                        b"sync=false" not in slow.read(f"topics/{p['topic']}/config")],
               "the survivors lead")
    yield site.hosts
    host.boot(site.mkfs)


@fault
def remount(site, host):
    """The volume fails and is mounted again without a reboot, while another broker is down."""
    absent = random.choice(site.others(host))
    absent.kill()
    await_none(lambda: [p for p in table(host, "cluster/partitions")
                        if str(absent.number) in p["isr"].split(",")], "the ISRs shrink")
    pause(2)  # The clients write records that the absent broker lacks.
    site.cut_power([host])
    yield [host, absent]
    host.boot(keeps_boot_id=True)
    pause(5)
    absent.start()


@fault
def new_address(site, host):
    site.cut_power([host])
    yield [host]
    host.old_ips.append(host.ip)
    host.ip = f"{SUBNET}.{host.number + 10 * len(host.old_ips)}"
    site.publish_names()
    host.boot()


@fault
def kill(_site, host):
    host.kill()
    yield [host]
    host.start()


@fault
def suspend(_site, host):
    host.send(signal.SIGSTOP)
    yield [host]
    host.send(signal.SIGCONT)


@fault
def freeze(_site, host):
    """A writer to a frozen file system cannot be killed. The shell therefore lacks the runner's
    variables, so that it survives a killed case and thaws the file system."""
    assert os.path.ismount(host.fs)
    with subprocess.Popen(["sh", "-c", 'read -r _; fsfreeze --unfreeze "$0"', host.fs],
                          stdin=subprocess.PIPE, env={"PATH": os.environ["PATH"]}):
        command("fsfreeze --freeze", host.fs)
        yield [host]


@fault
def stall_drive(_site, host):
    """This also delays a sync(2) of the whole machine, so the case must run alone."""
    host.drive.stall(True)
    yield [host]
    host.drive.stall(False)


@fault
def dead_drive(site, host):
    """The drive fails every request while the host keeps running. A reboot repairs it."""
    host.drive.cut_power()
    yield [host]
    site.cut_power([host])
    host.boot()


@fault
def partition(site, host, unheard, unreached):
    """Drops the packets from `unheard` to the host, and from the host to `unreached`. Clients still
    reach every host."""
    host.drop(*(peer.ip for peer in unheard))
    for peer in unreached:
        peer.drop(host.ip)
    # The cluster may give up either end of a single link.
    yield [host, *unreached] if len(unreached) == 1 else [host]
    for each in site.hosts:
        each.drop()


def isolate(site, host):
    return partition(site, host, site.others(host), site.others(host))


def drop_incoming(site, host):
    return partition(site, host, site.others(host), [])


def drop_outgoing(site, host):
    return partition(site, host, [], site.others(host))


def one_link(site, host):
    peers = [random.choice(site.others(host))]
    return partition(site, host, peers, peers)


def one_link_one_way(site, host):
    return partition(site, host, [], [random.choice(site.others(host))])


@fault
def unplug(_site, host):
    host.drop(f"{SUBNET}.0/24")
    yield [host]
    host.drop()


# These can lose acknowledged records that were not synced.
LOSSY = (power_all, power_most, power_rolling, lose_site)
# These leave a majority working.
MINORITY = (kill, freeze, stall_drive, dead_drive, isolate, drop_incoming, drop_outgoing, one_link,
            one_link_one_way, suspend, unplug, power_one, new_address)
BY_NAME = {kind.__name__: kind for kind in (*LOSSY, *MINORITY, remount)}
