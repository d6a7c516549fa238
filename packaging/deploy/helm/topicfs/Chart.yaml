apiVersion: v2
name: topicfs
description: A Kafka-compatible log whose topics are also files
type: application
version: 0.6.0
appVersion: "0.6.0"
