# One broker for development. See docs/operations/containers.md.
#
#   docker compose -f packaging/deploy/compose/single.yaml up
#
# Kafka clients connect to localhost:9092 from the host, and to topicfs:19092 from other containers.
# The console is at http://localhost:8080/.
services:
  topicfs:
    image: localhost/topicfs:0.6.0
    environment:
      # Clients need no token, so the ports are published on loopback only.
      TOPICFS_ANONYMOUS: "true"
      TOPICFS_KAFKA: host=0.0.0.0:9092,internal=0.0.0.0:19092
      TOPICFS_ADVERTISE: host=127.0.0.1:9092,internal=topicfs:19092
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:8080:8080
    volumes:
      - data:/data
    read_only: true
    cap_drop: [ALL]

volumes:
  data:
