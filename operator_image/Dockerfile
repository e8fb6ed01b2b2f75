# The operator, which is also the replay worker. Its packages are checked against their hashes and unpacked beforehand
# (hack/libraries.py): no network here.
ARG BASE=docker.io/library/python:3.14-slim-trixie
FROM ${BASE}
# The official image comes without compiled files of Python's own library, which each start would compile again.
RUN python3 -m compileall -q -x '/(tests?|idlelib|site-packages)/' \
    "$(python3 -c 'import sysconfig; print(sysconfig.get_path("stdlib"))')"
COPY libraries/ /opt/sluice/lib/python3.14/site-packages/
# The root file system is read-only at run time: what Python would write there is made now. Packages' tests and the
# Kubernetes client's models aren't worth it.
RUN python3 -m venv --without-pip /opt/sluice \
    && /opt/sluice/bin/python -m compileall -q -x '/tests/|/client/models/v' /opt/sluice/lib/python3.14/site-packages
# Last, so that a change of the sources makes only this layer anew.
COPY sluice/ /opt/sluice/lib/python3.14/site-packages/sluice/
COPY entrypoint /opt/sluice/bin/sluice
RUN /opt/sluice/bin/python -m compileall -q /opt/sluice/lib/python3.14/site-packages/sluice
LABEL org.opencontainers.image.title="Sluice operator" \
      org.opencontainers.image.licenses="Apache-2.0"
# USER: kopf asks for the name of the user, whom a numeric uid has none of.
ENV USER=sluice PATH=/opt/sluice/bin:$PATH PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1 LANG=C.UTF-8
USER 1001:1001
WORKDIR /tmp
EXPOSE 8080 8443
ENTRYPOINT ["/opt/sluice/bin/sluice"]
CMD ["operator"]
