# The last tier of tests, a job for each part, and a check for vulnerabilities. It hasn't run on a hosted service.
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test-release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        part: [node, streams, tools, clients, e2e, crashes, faults, formats, install, containers, drills1, drills2]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # tests build earlier releases
          persist-credentials: false
      - if: matrix.part == 'containers'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
      # Some tests create network namespaces and control groups, which needs root.
      - run: sudo CI=true make deps build test-release PART=${{ matrix.part }}

  # Real cores show the faults of memory ordering that emulation can't. Debian's sources also have Redis for x86-64.
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 90
    container:
      image: debian:12
      options: --privileged --init
    strategy:
      matrix:
        part: [arm64]
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git make
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: CI=true make deps build test-release PART=${{ matrix.part }}

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: sudo CI=true make vulncheck
