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
    container:
      image: ${{ matrix.image }}
      # The tests create network namespaces and mount file systems, and an init process must reap the stopped replicas.
      options: --privileged --init
    steps:
      - name: Install Git
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/cache@v5
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ matrix.name }}-${{ github.sha }}
          restore-keys: ccache-${{ matrix.name }}-
      - run: ${{ matrix.command }}

  release:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      matrix:
        # Each distribution needs its own packages. The archive from Debian 12 runs on both.
        debian: [12, 13]
    container:
      image: debian:${{ matrix.debian }}
      options: --init
    steps:
      - name: Install Git
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates git
          git config --system --add safe.directory '*'
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - run: script/release build/dist
      - run: tests/package/release build/dist
      - uses: actions/upload-artifact@v7
        with:
          name: loyalkv-debian-${{ matrix.debian }}
          path: build/dist
          if-no-files-found: error
