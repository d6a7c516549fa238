"""The Quix Streams application of mirror_resume.py. Arguments: SERVERS STATE_DIRECTORY"""
import sys

from quixstreams import Application


def count(value, state):
    seen = state.get("count", 0)
    state.set("count", seen + 1)
    return f"{value} {seen}"


app = Application(sys.argv[1], consumer_group="quix", auto_offset_reset="earliest",
                  processing_guarantee="exactly-once", commit_interval=0.2, state_dir=sys.argv[2])
app.dataframe(app.topic("in", value_deserializer="str")).apply(count, stateful=True).to_topic(
    app.topic("counted", value_serializer="str"))
app.run()
