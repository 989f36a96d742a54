# Checks every push: all of .ci/run, with a machine for each part, and an installation of its build.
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
  parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@v4
      - uses: denoland/setup-deno@v2
        with: { deno-version: 2.9.6 }
      - id: list
        run: |
          names=$(deno run --frozen -A scripts/ci_parts.ts)
          echo "names=$names" >>"$GITHUB_OUTPUT"
  test:
    needs: parts
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      # The tests of upgrades build older releases from the history.
      - uses: actions/checkout@v4
        with: { fetch-depth: 0, persist-credentials: false }
      # The signal of timeout lets a run that hangs keep its logs. The job's own limit would not.
      - run: sudo timeout 50m .ci/run --part ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ matrix.part }}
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
