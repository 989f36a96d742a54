# Checks every push: all of .ci/run, Docker's newest engine, and an installation of its build.
name: push
on:
  push:
    branches: ["**"]
  pull_request:
permissions:
  contents: read
concurrency:
  group: push-${{ github.ref }}
  cancel-in-progress: true
jobs:
  tests:
    uses: ./.github/workflows/tests.yml
  newest-engine:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with: { persist-credentials: false }
      - run: sudo timeout 50m .ci/run --part newest-engine
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-newest-engine
          path: dist/test-logs
          retention-days: 14
          overwrite: true
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: denoland/setup-deno@v2
        with: { deno-version: 2.9.6 }
      - run: deno install --frozen
      - run: deno task compile --arch x86_64 --output fleet-linux-x86_64
      - run: deno task compile --arch aarch64 --output fleet-linux-aarch64
      - uses: actions/upload-artifact@v4
        with:
          name: executables
          path: fleet-linux-*
          if-no-files-found: error
          retention-days: 3
  install:
    needs: build
    uses: ./.github/workflows/install.yml
