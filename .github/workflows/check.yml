name: Check

on:
  pull_request:
  push:
    branches: [main]
  # release.yml runs these checks before it builds.
  workflow_call:
  # Advisories and runner images change without a commit. GitHub also evicts caches that are unused for a week.
  schedule:
    - cron: "17 4 * * 1"

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  # Never cancel runs on main: they fill the caches that all pull requests start from.
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  make:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.minutes }}
    strategy:
      fail-fast: false
      matrix:
        # `test` and `test-long` include the first two targets. Alone, those finish within minutes.
        include:
          - {target: quick, minutes: 20}
          - {target: check-template, minutes: 20}
          - {target: test, minutes: 90}
          - {target: test-long, minutes: 90}
          - {target: test-etcd, minutes: 60}
          - {target: test-stack, minutes: 60}
          - {target: test-kubernetes, minutes: 60}
          - {target: test-console, minutes: 60}
          - {target: audit, minutes: 20}
    env:
      # Saves disk and cache: nothing is compiled a second time here.
      CARGO_INCREMENTAL: "0"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # `test-stack` deploys the previous release from the Git history.
          fetch-depth: 0
      - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: |
            ~/.cache/etcd-volume-backup
            ~/.cargo/registry
            target
          # No restore-keys: artifacts of old dependencies would accumulate in target forever.
          key: ${{ matrix.target }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml', 'tools/audit', 'tools/**/requirements*.txt') }}
      - if: matrix.target == 'test-etcd' || matrix.target == 'test-console'
        run: sudo apt-get update && sudo apt-get install --yes etcd-server etcd-client
      - if: matrix.target == 'test-etcd' || matrix.target == 'test-stack' || matrix.target == 'test-kubernetes'
        run: |
          "$CONDA/bin/conda" create --quiet --yes --prefix "$RUNNER_TEMP/mamba" --override-channels --channel conda-forge micromamba
          sudo install "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin
      - run: make check-clock ${{ matrix.target }}

  # The stack runs on arm64 by default, and all other jobs build for x86_64.
  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
        with:
          path: |
            ~/.cache/etcd-volume-backup
            ~/.cargo/registry
            target
          key: arm64-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml', 'tools/audit', 'tools/**/requirements*.txt') }}
      - run: make release ARCHITECTURES=arm64
      - run: make start-release

  # External sites can fail at any time, so this job does not block merges.
  links:
    if: github.event_name == 'schedule'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: make check-links
