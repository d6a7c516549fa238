# Three brokers for development. See docs/operations/containers.md.
#
#   docker compose -f packaging/deploy/compose/cluster.yaml up
#
# Kafka clients connect to localhost:9092 from the host, and to broker1:19092 from other containers.
# The console is at http://localhost:8080/.
x-broker: &broker
  image: localhost/topicfs:0.6.0
  depends_on:
    certs:
      condition: service_completed_successfully
  restart: on-failure
  read_only: true
  cap_drop: [ALL]

x-environment: &environment
  TOPICFS_NODE: hostname
  TOPICFS_CLUSTER: 1@broker1:9311,2@broker2:9311,3@broker3:9311
  TOPICFS_CERTS: /certs
  # Clients need no token, so the ports are published on loopback only.
  TOPICFS_ANONYMOUS: "true"
  TOPICFS_KAFKA: host=0.0.0.0:9092,internal=0.0.0.0:19092

services:
  # Issues the certificates with which the brokers authenticate each other, and exits.
  certs:
    image: localhost/topicfs:0.6.0
    command: [cert, /certs, 1@broker1, 2@broker2, 3@broker3]
    volumes:
      - certs:/certs
    cap_drop: [ALL]

  broker1:
    <<: *broker
    hostname: broker1
    environment:
      <<: *environment
      TOPICFS_ADVERTISE: host=127.0.0.1:9092,internal=broker1:19092
    ports:
      - 127.0.0.1:9092:9092
      - 127.0.0.1:8080:8080
    volumes:
      - data1:/data
      - certs:/certs:ro

  broker2:
    <<: *broker
    hostname: broker2
    environment:
      <<: *environment
      TOPICFS_ADVERTISE: host=127.0.0.1:9093,internal=broker2:19092
    ports:
      - 127.0.0.1:9093:9092
      - 127.0.0.1:8081:8080
    volumes:
      - data2:/data
      - certs:/certs:ro

  broker3:
    <<: *broker
    hostname: broker3
    environment:
      <<: *environment
      TOPICFS_ADVERTISE: host=127.0.0.1:9094,internal=broker3:19092
    ports:
      - 127.0.0.1:9094:9092
      - 127.0.0.1:8082:8080
    volumes:
      - data3:/data
      - certs:/certs:ro

volumes:
  certs:
  data1:
  data2:
  data3:
