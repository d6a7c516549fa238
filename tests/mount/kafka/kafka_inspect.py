#!/usr/bin/env python3
# The read-only administration requests report the true state of one broker, in every version, and
# only as far as the user may read it.
from logins import set_logins
from t import *
from clients import *
from kafka_wire import *
from kafka_group_client import GroupClient
from kafka_inspection import Inspector, admin, metadata

if os.geteuid():
    skip("needs root")
UNKNOWN, INVALID_TOPIC, DENIED, INVALID, ID_DENIED, NOT_FOUND, BAD_PATTERN = (
    3, 17, 29, 42, 53, 105, 128)
ODD = "odd id/\n\0é"


def check_lookup_by_id():
    c = GroupClient(kafka.port, "root", "root-token")
    for name in None, "", "other":
        for wanted, result in (c.topic_id("t"), (0, "t")), (b"x" * 16, (100, None)):
            (got,) = c.call("Metadata", 12, Topics=[{"Name": name, "TopicId": wanted}])["Topics"]
            assert_eq((*result, wanted), (got["ErrorCode"], got["Name"], got["TopicId"]))
    assert not os.path.exists(topic("other"))


def check_pages():
    assert_eq(([("a", 0, [0, 1]), ("t", 0, [0, 1, 2])], None), root.page(["t", "a", "t"]))
    assert_eq(([("a", 0, [0, 1]), ("t", 0, [0])], ("t", 1)), root.page(["t", "a"], 3))
    assert_eq(([("a", 0, [0, 1])], ("t", 0)), root.page(["t", "a"], 2))
    assert_eq(([("t", 0, [1])], ("t", 2)), root.page(["t", "a"], 0, ("t", 1)))
    assert_eq(([("t", 0, [])], None), root.page(["t"], 1, ("t", 2**31 - 1)))
    assert_eq(([("a/b", INVALID_TOPIC, []), ("new", UNKNOWN, [])], None), root.page(["new", "a/b"]))
    assert not os.path.exists(topic("new"))
    for cursor in ("a", 0), ("t", -1):
        assert_eq(([("t", INVALID, [])], None), root.page(["t"], 1, cursor))
    assert_eq(([("secret", DENIED, [])], None), user.page(["secret"]))
    whole = [(name, p) for name, _, parts in root.page()[0] for p in parts]
    assert_eq(sorted(os.listdir(topic(""))), sorted({name for name, _ in whole}))
    for limit in 1, 2, 3:
        paged, cursor = [], None
        while cursor or not paged:
            topics, cursor = root.page([], limit, cursor)
            paged += [(name, p) for name, _, parts in topics for p in parts]
        assert_eq(whole, paged)


def check_operations():
    def of(client, is_wanted=True):
        kind = metadata.MetadataRequest
        got = client.call(kind, 12, topics=[kind.MetadataRequestTopic(name="t")],
                          include_topic_authorized_operations=is_wanted)
        return got.topics[0].authorized_operations
    assert_eq({3, 4, 5, 6, 7, 8, 10, 11}, of(root))
    assert_eq({3, 5, 8, 10}, of(user))
    assert_eq(None, of(root, False))
    for client, endpoint, wanted in ((root, 1, (0, {5, 7, 8, 9, 10, 11, 12})),
                                     (user, 1, (0, {5, 8, 10, 12})),
                                     (root, 2, (114, None)), (root, 3, (115, None))):
        got = client.call(admin.DescribeClusterRequest, 1, endpoint_type=endpoint,
                          include_cluster_authorized_operations=True)
        assert_eq(wanted, (got.error_code, got.authorized_operations))


def check_log_dirs():
    append("t/1", b"x" * 100000 + b"\n")
    for version in range(1, 5):
        empty, full = root.sizes([("t", [1, 0, 1, 9]), ("none", [0])], version)
        assert empty[:2] == ("t", 0) and empty[2] < 1000, empty
        assert full[:2] == ("t", 1) and 100000 < full[2] < 101000, full
    assert {"a", "secret", "t"} <= {name for name, _, _ in root.sizes()}
    assert_eq({"a", "t"}, {name for name, _, _ in user.sizes()} & {"a", "secret", "t"})
    directory, disk = root.log_dir(), os.statvfs(DATA)
    assert_eq((DATA, disk.f_blocks * disk.f_frsize), (directory.log_dir, directory.total_bytes))
    assert 0 < directory.usable_bytes < directory.total_bytes


def check_quorum():
    before = root.quorum().topics[0].partitions[0].high_watermark
    make_topic("another")
    for version in range(3):
        p = root.quorum(version).topics[0].partitions[0]
        assert_eq((0, 1, before + 1), (p.error_code, p.leader_id, p.high_watermark))
        assert_eq([(1, before + 1)], [(v.replica_id, v.log_end_offset) for v in p.current_voters])
    assert_eq(UNKNOWN, root.quorum(name="t").topics[0].partitions[0].error_code)


def check_features():
    wanted = [("group.version", 1), ("share.version", 1), ("transaction.version", 2)]
    for version in 3, 4:
        got = root.call(metadata.ApiVersionsRequest, version, client_software_name="c",
                        client_software_version="1")
        assert_eq(wanted, [(f.name, f.max_version) for f in got.supported_features])
        assert_eq(1, got.finalized_features_epoch)
        assert_eq(wanted, [(f.name, f.max_version_level) for f in got.finalized_features])


def check_transactions():
    assert_eq([], root.transactions())
    assert_eq(NOT_FOUND, root.transaction("x").error_code)
    x, odd = Transactional(root, b"x", 50000), Transactional(root, ODD.encode())
    got = root.transaction("x")
    assert_eq(("Empty", 50000, -1, x.id, x.epoch),
              (got.transaction_state, got.transaction_timeout_ms, got.transaction_start_time_ms,
               got.producer_id, got.producer_epoch))
    plain = root.new_producer_id()
    assert_eq(0, root.produce(b"t", batch([b"1"], plain, 0)))
    assert_eq(0, root.produce(b"t", batch([b"2", b"3"], plain, 0, epoch=3)))
    assert_eq([0] * 4, [x.begin(), x.produce(0, b"4", b"5", b"6"), x.produce(0, b"7", partition=2),
                        x.produce(0, b"8", topic=b"secret")])
    for _ in range(2):
        assert_eq([(ODD, "Empty"), ("x", "Ongoing")], root.transactions())
        assert_eq([[(x.id, 0, 2, 3), (plain, 3, 1, -1)], [], [(x.id, 0, 0, 0)], UNKNOWN],
                  root.producers("t", 0, 1, 2, 3))
        for client, more in (root, [("secret", [0])]), (user, []):
            assert_eq([*more, ("t", [0, 2])],
                      sorted((t.topic, t.partitions) for t in client.transaction("x").topics))
        run(TOPICFS, "reload", MNT)
    assert_eq(odd.id, root.transaction(ODD).producer_id)
    assert_eq(INVALID, root.transaction("").error_code)
    assert_eq([DENIED], user.producers("secret", 0))
    check_filters(x)
    assert_eq([0, 0, 0], [x.commit(), odd.begin(), odd.abort()])
    assert_eq([(ODD, "CompleteAbort"), ("x", "CompleteCommit")], root.transactions())
    assert_eq([[(x.id, 0, 0, -1)]], root.producers("t", 2))
    os.mkdir(MNT + "/transactions/private", 0o700)
    assert_eq(NOT_FOUND, root.transaction("private").error_code)
    Transactional(root, b"private")
    assert_eq((3, 2), (len(root.transactions()), len(user.transactions())))
    assert_eq(ID_DENIED, user.transaction("private").error_code)


def check_producer_between_transactions():
    p = TransactionalV2(root, b"between")
    assert_eq((0, 0), (p.produce(0, b"1", topic=b"a"), p.commit()))
    assert_eq([[(p.id, 1, -1, -1)], []], root.producers("a", 0, 1))
    assert_eq((0, 0), (p.produce(0, b"2", topic=b"a", partition=1), p.abort()))
    assert_eq(0, p.produce(0, b"3", topic=b"a", partition=1))
    assert_eq([[(p.id, 2, -1, -1)], [(p.id, 2, 0, 0)]], root.producers("a", 0, 1))


def check_filters(x):
    only = [("x", "Ongoing")]
    for version in range(3):
        assert_eq(only, root.transactions(version, state_filters=["Ongoing", "Dead"]))
        assert_eq(only, root.transactions(version, producer_id_filters=[2**62, x.id, 5]))
    assert_eq([], root.transactions(state_filters=["Sleepy"]))
    assert_eq(["Sleepy"], root.listing(state_filters=["Empty", "Sleepy"]).unknown_state_filters)
    assert_eq([], root.transactions(state_filters=["Ongoing"], duration_filter=3600000))
    wait_until(lambda: root.transactions(state_filters=["Ongoing"], duration_filter=1) == only)
    assert_eq(only, root.transactions(transactional_id_pattern="[w-z]"))
    assert_eq([], root.transactions(transactional_id_pattern="odd"))
    assert_eq(BAD_PATTERN, root.transactions(transactional_id_pattern="("))


os.chmod(CASE_DIR, 0o755)
with open("tokens", "w", encoding="utf-8") as f:
    f.write("root-token root\nuser-token nobody\n")
with Broker(), Kafka("--tokens", "tokens") as kafka:
    set_logins("open")
    for name, cnt, mode in ("a", 2, 0o755), ("t", 3, 0o755), ("secret", 1, 0o700):
        make_topic(name, cnt)
        os.chmod(topic(name), mode)
    root = Inspector(kafka.port, "root", "root-token")
    user = Inspector(kafka.port, "nobody", "user-token")
    check_lookup_by_id()
    check_pages()
    check_operations()
    check_log_dirs()
    check_quorum()
    check_features()
    check_transactions()
    check_producer_between_transactions()
