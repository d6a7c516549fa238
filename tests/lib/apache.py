"""Runs one Apache Kafka broker on loopback, to test and benchmark topicfs against it. It is
available after `make check-long` has installed it (build/kafka-java)."""
import contextlib
import os
import socket
import subprocess

PROPERTIES = """process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:{controller}
listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}
controller.listener.names=CONTROLLER
offsets.topic.replication.factor=1
group.initial.rebalance.delay.ms=0
log.dirs={dir}/logs
"""


def start(directory, jars, *heap, preexec=None):
    """Creates the data directory and starts Kafka. Returns the process and its address. Kafka may
    not be ready yet, so clients must wait for it."""
    os.makedirs(directory)
    with contextlib.ExitStack() as stack:
        port, controller = (stack.enter_context(socket.create_server(("127.0.0.1", 0)))
                            .getsockname()[1] for _ in range(2))
    settings = directory + "/properties"
    with open(settings, "w", encoding="utf-8") as f:
        f.write(PROPERTIES.format(port=port, controller=controller, dir=directory))
    classes = ["java", *heap, "-cp", jars + "/*"]
    quiet = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL,
             "stderr": subprocess.DEVNULL}
    subprocess.run([*classes, "kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk",
                    "-c", settings], check=True, timeout=120, **quiet)
    return (subprocess.Popen([*classes, "kafka.Kafka", settings], preexec_fn=preexec, **quiet),
            f"127.0.0.1:{port}")
