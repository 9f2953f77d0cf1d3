name: CI

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

env:
  # The major version that the packages bundle.
  NODE_MAJOR: 26

jobs:
  test:
    runs-on: ubuntu-24.04
    # Debian has the test programs under the names in .ci/run. The tests create namespaces.
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3]
    steps:
      - uses: actions/checkout@v6
        with:
          # The compatibility tests compile earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ env.NODE_MAJOR }}
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --system --add safe.directory '*'
      - run: .ci/run --shard ${{ matrix.shard }}/3
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: test-logs-${{ matrix.shard }}
          path: build/test-logs

  release-check:
    if: github.ref_type == 'tag'
    runs-on: ubuntu-24.04
    container:
      image: buildpack-deps:bookworm
      options: --privileged --init
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ env.NODE_MAJOR }}
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --system --add safe.directory '*'
      - run: .ci/run --suite release --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: release-check-logs-${{ matrix.shard }}
          path: build/test-logs

  packages:
    # A run by hand on a branch skips the release check, and drafts no release.
    if: >-
      !cancelled() && needs.test.result == 'success' &&
      (needs.release-check.result == 'success' ||
      (github.event_name == 'workflow_dispatch' && github.ref_type != 'tag'))
    needs: [test, release-check]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: ${{ env.NODE_MAJOR }}
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Compare the tag with the version
        if: github.ref_type == 'tag'
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: sudo apt-get update && sudo apt-get install --yes binutils-aarch64-linux-gnu
      - name: Download the official Node builds
        working-directory: ${{ runner.temp }}
        run: |
          version=$(node --version)
          curl --fail --silent --show-error --remote-name "https://nodejs.org/dist/$version/SHASUMS256.txt"
          for arch in x64 arm64; do
            file=node-$version-linux-$arch.tar.xz
            curl --fail --silent --show-error --remote-name "https://nodejs.org/dist/$version/$file"
            grep " $file\$" SHASUMS256.txt | sha256sum --check
            mkdir "$arch"
            tar -xf "$file" -C "$arch" --strip-components=1
          done
      - run: npm ci
      - run: npm run package -- --node "$RUNNER_TEMP/x64/bin/node" --node "$RUNNER_TEMP/arm64/bin/node"
      - name: Install the x64 package
        run: sudo apt-get install --yes ./build/packages/upswell_*_amd64.deb && /usr/bin/ota-node --version
      - run: npm pack --pack-destination build/packages
      - uses: actions/upload-artifact@v6
        with:
          name: packages
          path: build/packages
      - name: Draft the release
        if: github.ref_type == 'tag'
        env:
          GH_TOKEN: ${{ github.token }}
        run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes 'See CHANGELOG.md.' build/packages/*
