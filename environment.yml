# The conda-forge environment in which script/demo and script/test run if they cannot install Debian packages.
# script/bootstrap creates it in build/conda.
channels:
  - conda-forge
  - nodefaults
dependencies:
  # Tools
  - gxx >=16
  - binutils
  - lld
  - cmake >=4.4
  - nodejs >=26
  - ninja
  - pkg-config
  - ccache
  - esbuild
  - python >=3.11
  # Libraries
  - libboost-devel >=1.81
  - libprotobuf
  - libsodium
  - p11-kit
  - lmdb 0.9.*
  - xxhash
  - zstd
  - mimalloc
  - cli11
  - tomlplusplus
  - libedit
  - libnghttp2
  - zlib
  - openssl
  - fmt
  - spdlog >=1.17
  - nlohmann_json
  - prometheus-cpp
  # Tests. conda-forge has neither python-etcd3 nor SoftHSM, so the tests that need them are skipped.
  - gtest
  - gmock
  - rapidcheck
  - benchmark
  - pytest
  - pytest-xdist
  - pyyaml
  - websocket-client
  - etcd
  - curl
  - jq
  - git
  - procps-ng
