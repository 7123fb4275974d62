# Run from the root of the source tree: docker build --file docs/containers/Dockerfile --tag loyalkv .
FROM debian:12 AS build
COPY . /source
RUN /source/script/package

FROM debian:12-slim
COPY --from=build /source/build/packages/loyalkv-*.deb /packages/
# The gateway's package is installed last, so that its user does not take the ID of the user loyalkv, which owns the
# volumes. The probes in kubernetes.yaml use curl.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends systemd-standalone-sysusers curl \
        /packages/loyalkv-server_*.deb /packages/loyalkv-client_*.deb \
    && apt-get install --yes --no-install-recommends /packages/loyalkv-gateway_*.deb \
    && rm -r /packages /var/lib/apt/lists/* \
    && install -d -o loyalkv -g loyalkv -m 700 /var/lib/loyalkv /shared
COPY docs/containers/run-replica /usr/local/bin/
USER loyalkv
WORKDIR /var/lib/loyalkv
EXPOSE 7400 7500 2379
