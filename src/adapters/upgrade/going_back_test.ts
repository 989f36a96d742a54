import assert from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import { FORMAT } from "../../model/upgrade/format.ts";
import { levelsFor } from "../../model/upgrade/levels.ts";
import type { Membership } from "./going_back.ts";
import { Upgrader } from "./upgrader.ts";

/**
 * Rehearses the step back to an executable with this format, and asserts that nothing has changed.
 * Without a format, the executable prints none, as 0.1.0 does.
 */
async function goBack(membership: Membership | undefined, format?: number): Promise<void> {
  const levels = format === undefined ? "" : JSON.stringify(levelsFor(format));
  const folder = await Deno.makeTempDir();
  const [executable, source] = [`${folder}/fleet`, `${folder}/older`];
  await Deno.writeTextFile(executable, "running");
  await Deno.writeTextFile(
    source,
    `#!/bin/sh\n[ $1 = __levels ] && echo '${levels}' || echo 'fleet version 0.2.0, a test'\n`,
  );
  try {
    await new Upgrader({
      executable,
      agentArgs: [],
      dataDir: folder,
      version: "0.3.0",
      variable: () => undefined,
      logger: silentLogger,
      membership: () => Promise.resolve(membership),
      stop: () => assert.fail("a rehearsal stops no agent"),
    }).upgrade({ source, unsigned: true, force: true, allowDowngrade: true, rehearse: true });
  } finally {
    const left = [...Deno.readDirSync(folder)].map(({ name }) => name).sort();
    const content = await Deno.readTextFile(executable);
    await Deno.remove(folder, { recursive: true });
    assert.deepEqual([left, content], [["fleet", "older"], "running"]);
  }
}

Deno.test("a manager goes back only until the store is migrated, even with --force", async () => {
  await goBack({ storeFormat: FORMAT - 1 }, FORMAT - 1);
  await assert.rejects(goBack({ storeFormat: FORMAT }, FORMAT - 1), {
    message: /^fleet 0\.2\.0 is too old for the cluster's data: demote/,
  });
});

Deno.test("a node goes back further than one release only outside a cluster", async () => {
  await goBack({}, FORMAT - 1);
  for (const format of [FORMAT - 2, undefined]) {
    await assert.rejects(goBack({}, format), /too old for this node's files: leave the cluster/);
    await goBack(undefined, format);
  }
});
