#!/usr/bin/env python3
# flags: timeout=600 long=java-tools
# Kafka's tools print what "Manage topics and groups" shows, except for blank lines and padding at
# the end of a line.
from java_apps import JAVA
from managing_page import check_way

# Maven has the tools' classes, but not the scripts that start them.
check_way("Kafka's tools", f"""
set -o pipefail
tool() {{
    {" ".join(JAVA)} -cp "$SOURCE/build/kafka-java/*" "org.apache.kafka.tools.$1" "${{@:2}}" 2>&1 |
        expand | sed 's/ *$//; /^$/d'
}}
kafka-topics.sh() {{ tool TopicCommand "$@"; }}
kafka-configs.sh() {{ tool ConfigCommand "$@"; }}
kafka-consumer-groups.sh() {{ tool consumer.group.ConsumerGroupCommand "$@"; }}
""")
