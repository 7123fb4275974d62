name: CI

on:
  push:
    branches: [main]
    tags: ['**']
  pull_request:

permissions:
  contents: read

env:
  CCACHE_DIR: /tmp/ccache
  # The caches of all jobs share the 10 GB of a repository, and every run adds to the cache that it restored.
  CCACHE_MAXSIZE: 1G

jobs:
  test:
    name: ${{ matrix.name }}
    runs-on: ${{ matrix.runner || 'ubuntu-latest' }}
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: debian-12, image: 'debian:12', command: .ci/run}
          - {name: debian-13, image: 'debian:13', command: .ci/run}
          - {name: ubuntu-24.04, image: 'ubuntu:24.04', command: script/demo && script/test}
          - {name: arm64, image: 'debian:12', runner: ubuntu-24.04-arm, command: script/demo && script/test}
          - {name: tsan, image: 'debian:12', command: script/test tsan}
          - {name: conda-forge, image: 'condaforge/miniforge3', command: LOYAL_PACKAGES=conda script/demo && script/test}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - id: ccache
        uses: actions/cache/restore@v6
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ matrix.name }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.name }}-
      - if: matrix.name != 'conda-forge'
        run: docker build --file docs/containers/Dockerfile --target toolchain --build-arg BASE=${{ matrix.image }} --tag toolchain .
      # The tests create network namespaces and mount file systems, and an init process must reap the stopped replicas.
      - run: >
          docker run --privileged --init --env CCACHE_DIR --env CCACHE_MAXSIZE --volume "$CCACHE_DIR:$CCACHE_DIR"
          --volume "$PWD:/source" --workdir /source ${{ matrix.name == 'conda-forge' && matrix.image || 'toolchain' }}
          bash -ec 'git config --system --add safe.directory "*"; ${{ matrix.command }}'
      # The run that fixes a failed test needs this cache too, and actions/cache would save it only after a success.
      - if: ${{ !cancelled() && steps.ccache.outcome == 'success' && steps.ccache.outputs.cache-hit != 'true' }}
        uses: actions/cache/save@v6
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ${{ steps.ccache.outputs.cache-primary-key }}

  release:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      matrix:
        # Each distribution needs its own packages. The archive from Debian 12 runs on both.
        debian: [12, 13]
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: docker build --file docs/containers/Dockerfile --target toolchain --build-arg BASE=debian:${{ matrix.debian }} --tag toolchain .
      - run: >
          docker run --init --volume "$PWD:/source" --workdir /source toolchain
          bash -ec 'git config --system --add safe.directory "*"; script/release build/dist; tests/package/release build/dist'
      - uses: actions/upload-artifact@v7
        with:
          name: loyalkv-debian-${{ matrix.debian }}
          path: build/dist
          if-no-files-found: error
