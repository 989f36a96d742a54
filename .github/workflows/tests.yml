# All of .ci/run, with a machine for each part.
name: tests
on: workflow_call
permissions:
  contents: read
jobs:
  parts:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      names: ${{ steps.list.outputs.names }}
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: denoland/setup-deno@e95548e56dfa95d4e1a28d6f422fafe75c4c26fb # v2.0.3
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
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with: { fetch-depth: 0, persist-credentials: false }
      # The signal of timeout lets a run that hangs keep its logs. The job's own limit would not.
      - run: sudo timeout 50m .ci/run --part ${{ matrix.part }}
      - if: failure()
        uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: logs-${{ matrix.part }}
          path: dist/test-logs
          retention-days: 14
          overwrite: true
