# Run from the root of the source tree: docker build --file docs/containers/Dockerfile --tag loyalkv .
# The GitHub workflow runs in the stage `toolchain`, and sets BASE.
ARG BASE=debian:12
FROM condaforge/miniforge3 AS conda

FROM $BASE AS toolchain
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates git
COPY --from=conda /opt/conda /opt/conda
COPY --chmod=755 .ci/install-toolchain /tmp/
# script/bootstrap needs mamba for geckodriver. With all of /opt/conda/bin in PATH, CMake would find conda's libraries.
RUN ln -s /opt/conda/bin/mamba /usr/local/bin/ && /tmp/install-toolchain

FROM toolchain AS build
COPY . /source
RUN bash /source/script/package

FROM debian:12-slim
COPY --from=build /source/build/packages/loyalkv-*.deb /packages/
# The server's package is installed first, so that the users of the other packages do not take the ID of the user
# loyalkv, which owns the volumes. The probes in kubernetes.yaml use curl, and keys in PKCS#11 tokens need libp11-kit0.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends systemd-standalone-sysusers curl libp11-kit0 \
        /packages/loyalkv-server_*.deb \
    && apt-get install --yes --no-install-recommends /packages/loyalkv-gateway_*.deb /packages/loyalkv-client_*.deb \
    && rm -r /packages /var/lib/apt/lists/* \
    && install -d -o loyalkv -g loyalkv -m 700 /var/lib/loyalkv /shared
COPY --chmod=755 docs/containers/run-replica /usr/local/bin/
USER loyalkv
WORKDIR /var/lib/loyalkv
EXPOSE 7400 7500 2379
