#!/usr/bin/env python3
# flags: slow timeout=120
# cp, dd, rsync and the shell loop in examples/ ship a file exactly once through any mount of a
# cluster, even if the broker that owns the producers crashes.
from three import *

SHIPPERS = (
    'cp "$FROM" "$TO"',
    'size=$(stat -c %s "$TO"); dd if="$FROM" of="$TO" bs=1000 iflag=skip_bytes oflag=seek_bytes '
    'skip=$size seek=$size conv=notrunc status=none',
    'rsync --append-verify "$FROM" "$TO"',
    'rsync --append "$FROM" "$TO"',
    'rsync --inplace --ignore-times "$FROM" "$TO"')

if not shutil.which("rsync"):
    skip("rsync is not installed")
with Cluster() as cluster:
    file = CASE_DIR + "/f"
    for number, shipper in enumerate(SHIPPERS):
        node = cluster[number % 3 + 1]
        os.mkdir(node.path(f"topics/t{number}"))
        for end in (3000, 3000, 3050):
            with open(file, "w", encoding="utf-8") as f:
                f.writelines(f"{i}\n" for i in range(end))
            run(shipper, cwd="/",
                env={"FROM": file, "TO": node.path(f"topics/t{number}/producers/f")})
            with open(file, "rb") as f:
                assert f.read() == node.read(f"topics/t{number}/0"), shipper
    # A client-only mount also forwards to the owner.
    with Mount("web", [node.port for node in cluster]) as web:
        web.append("topics/t0/producers/web.json", b'{"value":"one"}\n{"val')
        assert_eq(21, os.stat(cluster[1].path("topics/t0/producers/web.json")).st_size)
        assert_eq(["f", "web.json"], sorted(os.listdir(web.path("topics/t0/producers"))))
    cluster.wait_in_sync("t0")
    cluster.wait_in_sync("__transaction_state")
    parts = cluster[1].read("cluster/partitions").decode()
    owner = int(re.search(r"topic=__transaction_state partition=0 leader=(\d+)", parts)[1])
    node = cluster[owner % 3 + 1]
    size = node.path("topics/t0/producers/g")
    with subprocess.Popen([os.environ["SOURCE"] + "/examples/ship-once.sh", file, size],
                          stderr=subprocess.DEVNULL) as shipper:
        wait_until(lambda: os.stat(size).st_size == os.stat(file).st_size, 20, "it is shipped")
        cluster[owner].kill()
        with open(file, "a", encoding="utf-8") as f:
            f.write("one more line\n")
        wait_until(lambda: os.stat(size).st_size == os.stat(file).st_size, 20, "it goes on")
        shipper.kill()
    with open(file, "rb") as f:
        assert node.read("topics/t0/0").endswith(f.read())
