#!/usr/bin/env python3
# flags: follower remote thin
# keys/ and its prefixes list each key that has a value exactly once, also across a reload.
import base64

from t import *

SOURCE = DATA if IS_THIN else MNT
ODD = [b"", b".", b"..", b".hidden", b"%", b"%a%", b"a/b", b"a b", b"a+", b"\0\xff\n",
       b"values.json", b"values@latest.json", "Zürich".encode(), b"k" * 250, b"k" * 251,
       b"k" * 252, b"k" * 255,
       b"k" * 251 + b"." * 300, b"k" * 251 + b"a", b"k" * 1024, b"\xff" * 400, b"\xff" * 84]


def put(name, pairs):
    append(name + "/all.json", "".join(
        json.dumps({"key_base64": base64.b64encode(key).decode(), "value": value}) + "\n"
        for key, value in pairs).encode())


def key_of(record):
    return record["key"].encode() if "key" in record else base64.b64decode(record["key_base64"])


def walk(directory):
    """The keys below a directory, as their own files show them."""
    for name in os.listdir(topic(directory)):
        path = f"{directory}/{name}"
        assert name[0] != ".", path
        if os.listdir(topic(path)) == ["all"]:
            yield key_of(records(path + "/value.json")[0])
        else:
            yield from walk(path)


def check_spellings():
    make_topic("odd", 3, "key.index=true")
    put("odd", [(key, "v") for key in [*ODD, b"gone", b"z" * 1025]] + [(b"gone", None)])
    assert_eq(sorted(ODD), list(walk("odd/keys")))
    assert {"a b", "Zürich", "%a%2Fb", "%.hidden"} <= set(os.listdir(topic("odd/keys")))
    for path, prefix in (("%%", b""), ("%a%", b"a"), ("%v%", b"v"), ("%%25%", b"%"), ("%b%", b"b"),
                         ("%" + "k" * 253 + "%", b"k" * 253), ("%%FF+/%FF%", b"\xff\xff")):
        wanted = sorted(key for key in ODD if key.startswith(prefix))
        assert_eq(wanted, list(walk(f"odd/keys/{path}")), path)
        assert_eq(sorted(wanted + [b"z" * 1025] * (not prefix)),
                  [key_of(r) for r in records(f"odd/keys/{path}/values.json")], path)
    for name in "%a%/Zürich/value", "%a%/values@5.json", "%a%/values@earliest..json":
        assert_errno("ENOENT", read, "odd/keys/" + name)
    assert_errno("EPERM", append, "odd/keys/%a%/values.json", b"{}\n")


def check_programs():
    make_topic("t", 2, "key.index=true")
    run("for k in a.1 a.2 b.1; do echo is $k > t/keys/$k/value; done; rm t/keys/%a%/a.2/value")
    assert_eq(b"a.1\nb.1\n", run("ls t/keys"))
    assert_eq(b"t/keys/%a%/a.1/all\n", run("find t/keys/%a% -type f"))
    assert_eq(b"t/keys/b.1/all:is b.1\n", run("grep -r b.1 t/keys"))
    assert_eq(b"is a.1\nis b.1\n", run("cat t/keys/*/value"))
    # A copy of a topic has its records once more in `all`, but not again for each key.
    run("cp", "-a", "t", CASE_DIR + "/topic")
    assert_eq(["0", "1", "all", "by-key", "config", "status"],
              sorted(os.listdir(CASE_DIR + "/topic")))
    run("cp", "-a", "t/keys", CASE_DIR + "/keys")
    assert_eq(b"is a.1\nis b.1\n", run("cat */all", cwd=CASE_DIR + "/keys"))
    run("rm -rf t/keys/%a% t/keys t", status=1)
    assert_eq(b"a.1\nb.1\n", run(TOPICFS, "file", SOURCE, "ls", "topics/t/keys"))


def check_pages():
    """The listing has many pages, and a long run of deleted keys."""
    keys = [b"device-%05d-with-a-long-name" % n for n in range(24000)]
    make_topic("many", 4, "key.index=true")
    for start in range(0, len(keys), 8000):
        put("many", [(key, "v") for key in keys[start:start + 8000]])
    put("many", [(key, None) for key in keys[3000:11000]])
    wanted = [key.decode() for key in keys[:3000] + keys[11000:]]
    assert wanted == run(TOPICFS, "file", SOURCE, "ls", "topics/many/keys").decode().split()
    found = []
    for entry in os.scandir(topic("many/keys")):
        found.append(entry.name)
        if len(found) % 6000 == 1:
            put("many", [(key, "new") for key in [*keys[:3000:7], *keys[11000::7], b"a"]])
            run(TOPICFS, "reload", SOURCE, cwd="/")
    assert wanted == found
    with opened(topic("many/keys/%device%"), os.O_RDONLY) as fd:
        assert wanted == os.listdir(fd) == os.listdir(fd)


with Broker():
    check_spellings()
    check_programs()
    check_pages()
