import assert from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import type { Levels } from "../../model/levels.ts";
import { Upgrader } from "./upgrader.ts";

/**
 * Rehearses the step from 0.3.0 back to an executable that says `version` and `levels`, on a manager
 * whose data needs `needed`. Asserts that nothing has changed.
 */
async function goBack(needed: Levels, version: string, levels = ""): Promise<void> {
  const folder = await Deno.makeTempDir();
  const [executable, source] = [`${folder}/fleet`, `${folder}/older`];
  await Deno.writeTextFile(executable, "running");
  await Deno.writeTextFile(
    source,
    `#!/bin/sh\n[ $1 = __levels ] && echo '${levels}' || echo 'fleet version ${version}'\n`,
  );
  try {
    await new Upgrader({
      executable,
      agentArgs: [],
      dataDir: folder,
      version: "0.3.0",
      variable: () => undefined,
      logger: silentLogger,
      needs: () => Promise.resolve({ levels: needed, by: "data" }),
      stop: () => assert.fail("a rehearsal stops no agent"),
    }).upgrade({ source, unsigned: true, force: true, allowDowngrade: true, rehearse: true });
  } finally {
    const left = [...Deno.readDirSync(folder)].map(({ name }) => name).sort();
    const content = await Deno.readTextFile(executable);
    await Deno.remove(folder, { recursive: true });
    assert.deepEqual([left, content], [["fleet", "older"], "running"]);
  }
}

Deno.test("a node goes back only to a version that can read its data, even with --force", async () => {
  const levels = '{"kernel":2,"volumes":2}';
  await goBack({ kernel: 2, volumes: 1 }, "0.2.0, a test", levels);
  await assert.rejects(goBack({ kernel: 2, volumes: 3, alarms: 1 }, "0.2.0, a test", levels), {
    message: /^fleet 0\.2\.0 lacks levels of this node's data \(alarms 1, volumes 3\): demote/,
  });
});

Deno.test("the two builds of 0.1.0 print no levels, and are known by their commits", async () => {
  await goBack({ volumes: 1 }, "0.1.0, commit ee5c4e6");
  await assert.rejects(goBack({ volumes: 2 }, "0.1.0, commit ee5c4e6"), /\(volumes 2\)/);
  await assert.rejects(goBack({ volumes: 1 }, "0.1.0, commit 3cc8c55"), /\(volumes 1\)/);
});
