import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { fromRoot } from "../run.ts";

/**
 * Runs the Debian package's maintainer scripts with the arguments that dpkg would pass, and with
 * all paths redirected to a temporary folder. Returns the systemctl calls that the scripts made.
 */
async function callsOf(...runs: readonly (readonly [script: string, ...args: string[]])[]) {
  const folder = await Deno.makeTempDir();
  try {
    await Deno.mkdir(`${folder}/run/systemd/system`, { recursive: true });
    for (const name of ["systemctl", "getent"]) {
      const text = `#!/bin/sh\necho "$*" >>${folder}/${name}.log\n`;
      await Deno.writeTextFile(`${folder}/${name}`, text, { mode: 0o755 });
    }
    for (const [name, ...args] of runs) {
      const text = (await Deno.readTextFile(fromRoot(`scripts/debian/${name}`)))
        .replace(/\/(run|usr|etc|var)\//g, `${folder}/$1/`);
      const { code, stderr } = await capture(["sh", "-c", text, name, ...args], {
        env: { PATH: `${folder}:/usr/bin:/bin` },
      });
      assert.equal(code, 0, stderr);
    }
    return (await Deno.readTextFile(`${folder}/systemctl.log`)).trim().split("\n");
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("the Debian package starts its service when it is installed, also after a removal", async () => {
  const started = ["enable --quiet fleet", "daemon-reload", "restart fleet"];
  assert.deepEqual(await callsOf(["preinst", "install"], ["postinst", "configure", ""]), started);
  // When a removed package is installed again, dpkg passes its old version to the scripts.
  assert.deepEqual(
    await callsOf(["preinst", "install", "1.0", "1.0"], ["postinst", "configure", "1.0"]),
    started,
  );
});

Deno.test("an upgrade of the Debian package starts no service that was stopped or disabled", async () => {
  const upgrade = [["preinst", "upgrade", "1.0", "1.1"], ["postinst", "configure", "1.0"]] as const;
  const expected = ["daemon-reload", "try-restart fleet"];
  assert.deepEqual(await callsOf(...upgrade), expected);
  const calls = await callsOf(["preinst", "install"], ["postinst", "configure", ""], ...upgrade);
  assert.deepEqual(calls.slice(3), expected);
});
