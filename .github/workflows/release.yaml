# Publishes a release when a tag like v0.1.0 is pushed. Started by hand for a branch, it tests and builds, but publishes nothing.
# The steps are scripts in release/, which tests/scripts/release runs without GitHub.
# They install Helm and crane with the conda of GitHub's machines ubuntu-24.04.
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
# If a tag is moved, its first run ends before the next one starts.
concurrency: release-${{ github.ref }}

jobs:
  notes:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: release/notes "$GITHUB_REF_NAME" > /dev/null
        if: github.ref_type == 'tag'

  test:
    needs: notes
    uses: ./.github/workflows/checks.yaml

  build:
    strategy:
      matrix:
        machine: [ubuntu-24.04, ubuntu-24.04-arm, macos-15, macos-15-intel]
    runs-on: ${{ matrix.machine }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - run: release/address "$GITHUB_REPOSITORY"
      - run: release/build target/release-files
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: ${{ matrix.machine }}
          path: target/release-files
          # For when all jobs are repeated.
          overwrite: true

  publish:
    if: github.ref_type == 'tag'
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write # the release page
      packages: write # images and charts
      id-token: write # signatures
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          path: target/release-files
          merge-multiple: true
      - run: release/address "$GITHUB_REPOSITORY"
      - run: docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
      - run: release/publish target/release-files
