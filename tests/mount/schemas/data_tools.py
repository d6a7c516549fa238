#!/usr/bin/env python3
# flags: slow timeout=300
# DuckDB, polars, pandas and ClickHouse read the right rows from all.jsonl, from a time range and
# from a partition whose start was deleted, although unusual records follow the rows they sample.
from t import *

TOOLS = os.environ["SOURCE"] + "/build/data-tools"
if not os.path.isdir(TOOLS):
    skip("run `make build/data-tools/installed` first")
os.environ["PYTHONPATH"] += ":" + TOOLS
BASE, CNT, DELETED = 1770000000000, 60000, 7000
SCHEMA = ('{"type":"record","name":"Order","fields":[{"name":"customer","type":"string"},'
          '{"name":"amount","type":"long"}]}')
UNUSUAL = [{"value": "not JSON"}, {"value": [1]}, {"value": None}, {"value": ""},
           {"value_base64": "/wA="}, {"value_base64": "AAAAAGMA"},
           {"value": '{"amount":1,"amount":2}'}, {"key": None, "value": "no key"},
           {"key": '{"id":1}', "value": "x"}, {"key_base64": "/w==", "value": "x"},
           {"value": "x", "headers": {"a": "b"}},
           {"value": "x", "headers": [{"name": "a", "value_base64": "/w=="}]}]

# Each program loads every column, and prints the number of rows and the sum of the amounts.
READERS = {
    "duckdb": """
import duckdb
duckdb.sql("set enable_progress_bar = false")
duckdb.sql(f"create table t as select * from '{path}'")
print(*duckdb.sql("select count(*), sum(value.amount) from t").fetchall()[0])""",
    "polars": """
import polars
rows = polars.read_ndjson(path)
print(rows.height, rows["value"].struct.field("amount").sum())""",
    "polars, lazy": """
import polars
rows = polars.scan_ndjson(path).collect()
print(rows.height, rows["value"].struct.field("amount").sum())""",
    "pandas": """
import pandas
rows = pandas.read_json(path, lines=True)
print(len(rows), sum(value["amount"] for value in rows["value"].dropna()))""",
    "chdb": """
import chdb
print(chdb.query(f"select count(), sum(value.amount) from file('{path}') where not ignore(*)",
                 "TSV"))""",
}


def order(i):
    return {"customer": f"c{i % 3}", "amount": i}


def produce(name, rows):
    with open(topic(name), "a") as f:
        f.writelines(json.dumps(row) + "\n" for row in rows)


def fill(name, *settings):
    make_topic(name, 2, *settings)
    produce(name + "/all.jsonl", ({"partition": i % 2, "timestamp": BASE + i, "key": f"k{i}",
                                   "value": order(i)} for i in range(CNT)))
    configure(name, "schema=")
    produce(name + "/0.json", (row if "key_base64" in row else {"key": "k"} | row
                               for row in UNUSUAL))


def check(path, amounts, unusual):
    for name, program in READERS.items():
        got = run(sys.executable, "-c", f"path = {topic(path)!r}{program}", cwd=CASE_DIR,
                  limit_s=60)
        assert_eq([len(amounts) + unusual, sum(amounts)], [int(n) for n in got.split()],
                  f"{name} on {path}")


def check_copy_to():
    """COPY TO stores its rows and succeeds, or stores none and fails."""
    make_topic("out", 2)
    query = "copy (select range as value from range(100)) to 'out/all.json' (use_tmp_file false)"
    for status in 0, 1:
        run(sys.executable, "-c", f"import duckdb; duckdb.execute({query!r})", status=status)
        assert_eq(100, read("out/all").count(b"\n"))


def check_large_json():
    make_topic("large")
    run("seq -f %01000.0f 70000 >> large/0")
    for program in ("import duckdb; print(duckdb.sql(\"from 'large/all.json'\").shape[0])",
                    "import polars; print(polars.read_ndjson('large/all.json').height)"):
        assert_eq(b"70000", run(sys.executable, "-c", program, limit_s=60).split()[-1])


def check_commands():
    query = "select value.customer, sum(value.amount) from 'mnt/topics/orders/all.jsonl' group by 1"
    got = run(sys.executable, "-m", "duckdb_cli", "-csv", "-noheader", "-c", query, cwd=CASE_DIR)
    assert_eq([*(f"c{k},{sum(range(k, CNT, 3))}" for k in range(3)), "NULL,NULL"],
              sorted(got.decode().split(), key=str.swapcase))
    # jq buffers its output in a pipe, unlike on a terminal.
    with subprocess.Popen(["cat", "mnt/topics/orders/all@latest.jsonl"], cwd=CASE_DIR,
                          stdout=subprocess.PIPE) as cat, \
            subprocess.Popen(["jq", "--unbuffered", ".value.amount"], stdin=cat.stdout,
                             stdout=subprocess.PIPE) as jq:
        try:
            wait_until(lambda: any("all@latest" in path for path in open_paths(cat.pid)))
            configure("orders", "schema=order")
            produce("orders/all.jsonl", [{"value": order(42)}])
            assert_eq(b"42\n", jq.stdout.readline())
        finally:
            cat.kill()


with Broker():
    os.mkdir(MNT + "/schemas/order")
    with open(MNT + "/schemas/order/1", "w") as schema:
        schema.write(SCHEMA)
    fill("orders", "schema=order")
    fill("plain")
    check_commands()
    check_copy_to()
    check_large_json()
    for kind, extra in ("orders", [42]), ("plain", []):
        check(kind + "/all.jsonl", [*range(CNT), *extra], len(UNUSUAL))
    check("orders/all@2026-02-02T02:40:05Z..2026-02-02T02:40:45Z.jsonl", range(5000, 45000), 0)
    with opened(MNT + "/cluster/control", os.O_WRONLY) as fd:
        os.write(fd, b"delete-records plain 0 %d\n" % DELETED)
    check("plain/0.jsonl", range(2 * DELETED, CNT, 2), len(UNUSUAL))
