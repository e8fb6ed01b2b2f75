# The clients of the benchmark: librdkafka, from a wheel that is fetched beforehand.
ARG BASE=docker.io/library/python:3.14-slim-trixie
FROM ${BASE}
COPY wheels/ /tmp/wheels/
RUN python3 -m zipfile -e /tmp/wheels/*.whl /opt/client
COPY client.py /opt/client/
USER 1001:1001
ENTRYPOINT ["python3", "-u", "/opt/client/client.py"]
