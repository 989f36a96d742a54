import assert from "node:assert/strict";
import { kernelFeatures } from "./machine.ts";

/** Whether a machine with a network card and these folders reports bridges. */
function hasBridge(...folders: string[]): boolean | undefined {
  const root = Deno.makeTempDirSync();
  try {
    for (const folder of ["sys/class/net/eth0", ...folders]) {
      Deno.mkdirSync(`${root}/${folder}`, { recursive: true });
    }
    return kernelFeatures(root)["bridge"];
  } finally {
    Deno.removeSync(root, { recursive: true });
  }
}

Deno.test("a kernel has bridges only if it shows the module, its settings or a bridge", () => {
  assert.equal(hasBridge(), false);
  assert.equal(hasBridge("sys/module/bridge"), true);
  assert.equal(hasBridge("proc/sys/net/bridge"), true);
  assert.equal(hasBridge("sys/class/net/docker0/bridge"), true);
});
