import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { needing } from "@/tests/support/needs.ts";
import { releaseKeys } from "@/tests/support/release_keys.ts";
import { layOutRelease } from "./release.ts";
import { fromRoot } from "./run.ts";

/** A stand-in for `gh release`, with a folder for each release. */
const GH = `#!/bin/sh
[ -z "$OUTAGE" ] || { echo "HTTP 502" >&2; exit 1; }
verb=$2 at=$(dirname "$0")/site/$3
shift 3
case $verb in
  view) [ -d "$at" ] || { echo "release not found" >&2; exit 1; }; basename "$at"; ls "$at" ;;
  download) cat "$at/$2" ;;
  create) mkdir "$at" && echo "$*" >"$at.flags" ;;
  upload) cp "$1" "$at" ;;
esac`;

needing("openssl", "dpkg").test(
  "publishing checks the key, and moves the right channels",
  async () => {
    const folder = await Deno.makeTempDir();
    const keys = releaseKeys();
    const publish = (args: string[], env: object = {}) =>
      capture([fromRoot(".ci/publish"), ...args], {
        env: { PATH: `${folder}:${Deno.env.get("PATH")}`, ...env },
      });
    const refusal = async (RELEASE_KEY: string, more = {}) =>
      (await publish(["check-key"], { RELEASE_KEY, ...more })).stderr;
    const read = (path: string) =>
      Deno.readTextFile(`${folder}/${path}`).then((text) => text.trim(), () => "none");
    /** Returns the versions of both channels, and that of the published script. */
    const release = async (version: string) => {
      const output = `${folder}/${version}`;
      await layOutRelease({ output, version, releases: `by-${version}`, executables: {}, ...keys });
      if (version.includes("-")) assert.equal(await read(`${version}/channels/stable`), "none");
      const { code, stderr } = await publish(["upload", output, version]);
      assert.equal(code, 0, stderr);
      const script = /:-by-([^}]+)/.exec(await read("site/channels/install.sh"))?.[1];
      return [await read("site/channels/stable"), await read("site/channels/candidate"), script];
    };
    try {
      await Deno.mkdir(`${folder}/site`);
      await Deno.writeTextFile(`${folder}/gh`, GH, { mode: 0o755 });
      const edwards = generateKeyPairSync("ed25519").privateKey.export({
        type: "pkcs8",
        format: "pem",
      });
      assert.match(await refusal(""), /no secret RELEASE_KEY/);
      assert.match(await refusal(keys.publicKey), /not a private EC or RSA key/);
      assert.match(await refusal(String(edwards)), /not a private EC or RSA key/);
      assert.equal(await refusal(keys.key), "");

      assert.deepEqual(await release("1.0.0-rc.1"), ["none", "1.0.0-rc.1", "1.0.0-rc.1"]);
      assert.deepEqual(await release("1.0.0"), ["1.0.0", "1.0.0", "1.0.0"]);
      assert.deepEqual(await release("1.1.0-rc.1"), ["1.0.0", "1.1.0-rc.1", "1.0.0"]);
      assert.deepEqual(await release("1.0.1"), ["1.0.1", "1.1.0-rc.1", "1.0.1"]);
      assert.deepEqual(await release("0.9.1"), ["1.0.1", "1.1.0-rc.1", "1.0.1"]);
      assert.match(await read("site/v1.1.0-rc.1.flags"), /--latest=false --prerelease/);
      assert.match(await read("site/v1.0.1.flags"), /--latest /);

      assert.equal(await refusal(keys.key), "");
      assert.match(await refusal(releaseKeys().key), /not the key of the earlier releases/);
      assert.match(await refusal(releaseKeys().key, { OUTAGE: "1" }), /cannot read .*502/);
    } finally {
      await Deno.remove(folder, { recursive: true });
    }
  },
);
