"""Checks of lines that are written in pieces. Each takes the path of a mount and a new name."""
from t import *


def text(path: str) -> str:
    with open(path, encoding="utf-8") as f:
        return f.read()


def send(fd: int, pieces: str) -> None:
    """Makes one write for each part between the bars."""
    for piece in pieces.split("|"):
        assert_eq(len(piece), os.write(fd, piece.encode()), piece)


def write(path: str, pieces: str) -> None:
    with opened(path, os.O_WRONLY | os.O_CREAT) as fd:
        send(fd, pieces)


def setting(path: str, name: str = "retention.ms") -> str:
    return re.search(f"^{name}=(.*)", text(path), re.M)[1]


def check_group(mount: str, name: str) -> None:
    files = f"{mount}/groups/{name}"
    offset = f"{files}/offsets/{name}/0"
    write(f"{mount}/cluster/control", f"create| |{name}| retention.ms=|-|1|\n")
    assert_eq("-1", setting(f"{mount}/topics/{name}/config"))
    write(f"{mount}/topics/{name}/0@0", "ab\nc\n" + "job\n" * 298)
    assert_eq("ab\nc\n", text(f"{mount}/topics/{name}/0@0..2"))
    os.mkdir(files)
    write(files + "/config", "commit|=|manual|\n")
    for file, pieces, wanted in (("commit", f"{name}| |0| |1|2|\n", "12"),
                                 ("commit", f"{name} 0 |13", "13"),
                                 ("commit", f"{name} 0 1 |{name} 0 14", "14"),
                                 (f"offsets/{name}/0", "15 |note|\n", "15 note"),
                                 (f"offsets/{name}/0", "16|\n", "16"),
                                 ("reject", f"{name} |0 1|6| why\n", "17"),
                                 ("seek", f"{name} |0| |2|0\n", "20")):
        write(f"{files}/{file}", pieces)
        assert_eq(wanted, text(offset).strip(), pieces)
    assert_errno("ENOENT", write, files + "/commit", f"{name} |9 0")
    os.mkdir(files + "-joined")
    with opened(files + "-joined/join", os.O_RDWR) as fd:
        send(fd, f"topics=|{name}| member=|me|\n|\n")
        assert_eq("me", json.loads(os.read(fd, 4096))["member"])


def check_queue(mount: str, name: str, between=lambda: None) -> None:
    """Follows check_group(), and calls `between` inside a line."""
    files = f"{mount}/groups/{name}-queue"
    os.mkdir(files)
    write(files + "/config", "mode=|queue")
    with opened(files + "/receive", os.O_RDWR) as fd:
        send(fd, f"topic=|{name}| records=|300")
        jobs = [json.loads(line) for line in os.read(fd, 1 << 19).splitlines()]
    assert_eq(300, len(jobs))
    with opened(files + "/ack", os.O_WRONLY) as fd:
        send(fd, f"accept |{name}| |0| |12| lease=|{'1' * 16}")
        assert_errno("ESTALE", send, fd, "\n")
        assert_errno("ESTALE", send, fd, "\n")
        send(fd, f"accept |{name}| |0| |12")
        between()
        send(fd, f" lease=|{jobs.pop(12)['lease']}|\n")
        batch = "".join("accept {topic} 0 {offset} lease={lease}\n".format(**job) for job in jobs)
        cut = batch.index(" 0 200 ") + 5
        send(fd, batch[:cut] + "|" + batch[cut:-1])
        os.fsync(fd)
        assert_eq("300", text(f"{files}/offsets/{name}/0").split()[0])


def check_transaction(mount: str, name: str) -> None:
    """Follows check_group()."""
    files = f"{mount}/transactions/{name}"
    data, offsets = f"{files}/topics/{name}/0", f"{files}/offsets/{name}"
    os.mkdir(files)
    with opened(files + "/control", os.O_RDWR) as control:
        for path, bad, error in ((data + ".json", "{\n", "EINVAL"),
                                 (offsets, f"{name} 9 0\n", "ENOENT"),
                                 (offsets, "\n" * 1044481, "EMSGSIZE")):
            send(control, "begin timeout.ms=|50000|\n")
            assert_errno(error, write, path, bad)
            write(data, "discarded\n")
            assert_errno("ECANCELED", send, control, "commit")
            assert_errno("ECANCELED", send, control, "commit\n")
            send(control, "abort|\n")
        send(control, "begin")
        assert_errno("ENOENT", write, offsets, f"{name} |9 0")
        assert_errno("ECANCELED", send, control, "commit")
        send(control, "abort|begin")
        write(data, "plain\n")
        send(control, "commit|begin")
        write(data, "second\n")
        with opened(offsets, os.O_WRONLY) as fd:
            send(fd, f"{name} 0 |3")
            os.close(os.dup(fd))
            assert_errno("EINVAL", send, control, "commit")
            send(fd, "0|\n")
        send(control, "commit|\n")
        assert_errno("EINVAL", send, control, "commit now")
    assert_eq("plain\nsecond\n", text(f"{mount}/topics/{name}/0@300.."))
    assert_eq("30", text(f"{mount}/groups/{name}/offsets/{name}/0").strip())
