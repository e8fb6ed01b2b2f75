# A Kafka node run by Sluice. The jars are resolved and the supervisor is built beforehand (hack/images, or see README.md):
# the build needs no network.
#   docker build --build-arg KAFKA_VERSION=4.4.0 -f broker_image/Dockerfile <folder with jars/, entrypoint.sh, archive-classes.sh, kafka-tool.sh, supervisor, log4j2.properties, java.security>
ARG BASE=docker.io/library/eclipse-temurin:25-jre-noble
FROM ${BASE}
ARG KAFKA_VERSION
LABEL org.opencontainers.image.title="Sluice broker" \
      org.opencontainers.image.licenses="Apache-2.0" \
      dev.sluice.kafka-version="${KAFKA_VERSION}"
COPY jars/ /opt/kafka/libs/
COPY log4j2.properties java.security /opt/kafka/config/
COPY entrypoint.sh archive-classes.sh supervisor /opt/kafka/bin/
RUN /opt/kafka/bin/archive-classes.sh /opt/kafka/classes.jsa
COPY kafka-tool.sh /opt/kafka/bin/
RUN /opt/kafka/bin/kafka-tool.sh /opt/kafka/bin /usr/local/bin
# The root file system is read-only at run time: /var/lib/kafka is the volume, /tmp is for native libraries.
ENV KAFKA_VERSION=${KAFKA_VERSION} LANG=C.UTF-8 SLUICE_SUPERVISOR_ADDRESS=:9089
USER 1001:1001
WORKDIR /tmp
EXPOSE 9089 9090 9091 9404
ENTRYPOINT ["/opt/kafka/bin/entrypoint.sh"]
