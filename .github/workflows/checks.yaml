# Runs all checks for each pull request, and for each release.
# They install Kubernetes, Helm and crane with the conda of GitHub's machines ubuntu-24.04.
name: Checks
on:
  pull_request:
  workflow_call:
permissions:
  contents: read
# A new commit in a pull request ends the run for the previous one.
concurrency:
  group: checks-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      # The tests need 20 GB, which not all of these machines have. AppArmor would apply its rules for the MySQL of this machine to
      # that of the tests.
      - run: |
          sudo rm -rf /usr/local/lib/android /usr/share/dotnet
          sudo aa-teardown
      # Some tests kill servers or configure networks. OFFLINE=1: Debian's servers and cluster, as wherever .ci/run has no Docker.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" OFFLINE=1 .ci/run
