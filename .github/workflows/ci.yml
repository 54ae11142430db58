# The targets of .ci/run, as parallel jobs. actionlint accepts this file, but it hasn't run on a hosted service.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  make:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        target: [check, test, test-system]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Some tests create network namespaces and control groups, which needs root.
      - run: sudo CI=true make deps build ${{ matrix.target }}
