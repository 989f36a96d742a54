# Builds fleet for both architectures, installs it on both, signs the checksums and publishes all files
# of scripts/release.ts. Runs for tags such as v0.2.0. CONTRIBUTING.md has the steps.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
# Two releases at once could move a channel back.
concurrency: release
jobs:
  key:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - run: .ci/publish check-key
        env:
          GH_TOKEN: ${{ github.token }}
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
  build:
    needs: key
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: denoland/setup-deno@v2
        with: { deno-version: 2.9.6 }
      - name: The dependencies are those of deno.lock, or nothing is built
        run: deno install --frozen
      - name: The tag is the version of the source
        run: test "v$(deno eval 'import { buildInfo } from "./src/wiring/build_info.ts"; console.log(buildInfo().version)')" = "$GITHUB_REF_NAME"
      - run: deno task ok
      - run: deno task compile --arch x86_64 --output fleet-linux-x86_64
      - run: deno task compile --arch aarch64 --output fleet-linux-aarch64
      - uses: actions/upload-artifact@v4
        with:
          name: executables
          path: fleet-linux-*
          if-no-files-found: error
  install:
    needs: build
    uses: ./.github/workflows/install.yml
  publish:
    needs: install
    permissions:
      contents: write
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: denoland/setup-deno@v2
        with: { deno-version: 2.9.6 }
      - uses: actions/download-artifact@v4
        with: { name: executables, path: built }
      - name: Lay the release out and sign its checksums
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          umask 077
          printf '%s\n' "$RELEASE_KEY" > "$RUNNER_TEMP/key.pem"
          openssl pkey -in "$RUNNER_TEMP/key.pem" -pubout -out "$RUNNER_TEMP/public.pem"
          deno run -A scripts/release.ts --output release \
            --releases "https://github.com/$GITHUB_REPOSITORY/releases/download" \
            --executable x86_64=built/fleet-linux-x86_64 \
            --executable aarch64=built/fleet-linux-aarch64 \
            --key "$RUNNER_TEMP/key.pem" --public-key "$RUNNER_TEMP/public.pem"
          rm "$RUNNER_TEMP/key.pem"
      - run: .ci/publish upload release "${GITHUB_REF_NAME#v}"
        env:
          GH_TOKEN: ${{ github.token }}
