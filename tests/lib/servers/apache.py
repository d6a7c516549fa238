"""Runs Apache Kafka on loopback, to test and benchmark topicfs against it. It is available after
`make long-java` has installed it (build/kafka-java)."""
import os
import socket
import subprocess

PROPERTIES = """process.roles=broker,controller
node.id={node}
controller.quorum.voters={voters}
listeners=PLAINTEXT://{host}:{port},CONTROLLER://127.0.0.1:{controller}
advertised.listeners=PLAINTEXT://{host}:{port}
controller.listener.names=CONTROLLER
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=1
group.initial.rebalance.delay.ms=0
log.dirs={dir}/logs
"""
# Enables ACLs, and exempts clients without a login from them.
AUTHORIZER = """authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
"""
reservations = []


def reserve_port():
    """Returns a port that the kernel assigns to no other socket until this process exits. Kafka can
    still listen on it, because it also sets SO_REUSEADDR."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    reservations.append(holder)
    return holder.getsockname()[1]


def start_cluster(directories, jars, *heap, preexec=None, settings="", format_options=(),
                  host="127.0.0.1"):
    """Starts one broker for each data directory, which it creates. Returns each broker's process
    and address. Kafka may not be ready yet, so clients must wait for it. The settings may
    have {port} and {controller}."""
    ports = [(reserve_port(), reserve_port()) for _ in directories]
    voters = ",".join(f"{i + 1}@127.0.0.1:{controller}" for i, (_, controller) in enumerate(ports))
    classes = ["java", *heap, "-cp", jars + "/*"]
    quiet = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL,
             "stderr": subprocess.DEVNULL}
    for i, (directory, (port, controller)) in enumerate(zip(directories, ports, strict=True)):
        os.makedirs(directory)
        with open(directory + "/properties", "w", encoding="utf-8") as f:
            f.write(PROPERTIES.format(node=i + 1, voters=voters, port=port, controller=controller,
                                      dir=directory, host=host) +
                    settings.replace("{port}", str(port)).replace("{controller}", str(controller)))
        subprocess.run([*classes, "kafka.tools.StorageTool", "format", "-t",
                        "MkU3OEVBNTcwNTJENDM2Qk", "-c", directory + "/properties", *format_options],
                       check=True, timeout=120, **quiet)
    return [(subprocess.Popen([*classes, "kafka.Kafka", directory + "/properties"],
                              preexec_fn=preexec, **quiet), f"{host}:{port}")
            for directory, (port, _) in zip(directories, ports, strict=True)]


def start(directory, jars, *heap, preexec=None, settings=""):
    """Like start_cluster(), for a single broker."""
    return start_cluster([directory], jars, *heap, preexec=preexec, settings=settings)[0]
