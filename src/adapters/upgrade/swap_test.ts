import assert from "node:assert/strict";
import {
  guardPath,
  type Membership,
  placesOf,
  stage,
  swap,
  TRIAL_STARTS,
  versionOf,
} from "./swap.ts";
import { silentLogger } from "../../base/log.ts";
import { FORMAT } from "../../model/upgrade/format.ts";
import { levelsFor } from "../../model/upgrade/levels.ts";
import { Upgrader } from "./upgrader.ts";

async function withFolder(run: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-swap-" });
  try {
    await run(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

const names = async (folder: string) =>
  (await Array.fromAsync(Deno.readDir(folder))).map(({ name }) => name).sort();

Deno.test("an executable that an interrupted upgrade left is removed", async () => {
  await withFolder(async (folder) => {
    const executable = `${folder}/fleet`;
    await Deno.writeTextFile(executable, "old");
    await stage(executable, new TextEncoder().encode("cut short"));
    const path = await stage(executable, new TextEncoder().encode("new"));
    assert.deepEqual((await names(folder)).map((name) => `${folder}/${name}`), [path, executable]);
    assert.equal((await Deno.stat(path)).mode! & 0o777, 0o755);
  });
});

Deno.test("an executable that never starts properly is rolled back by the guard, and only once", async () => {
  await withFolder(async (folder) => {
    const executable = `${folder}/fleet`;
    const { trial, previous, rolledBack } = placesOf(executable);
    await Deno.writeTextFile(executable, "#!/bin/sh\necho old\n", { mode: 0o755 });
    const start = async () => {
      await new Deno.Command("/bin/sh", { args: [guardPath(folder)], stderr: "null" }).output();
      return await Deno.readTextFile(executable);
    };
    const staged = await stage(executable, new TextEncoder().encode("#!/bin/sh\nexit 1\n"));
    await swap(executable, staged, "2.0.0", folder);
    assert.equal(await Deno.readTextFile(trial), "2.0.0 0\n");
    for (let i = 1; i <= TRIAL_STARTS; i++) assert.match(await start(), /exit 1/);
    assert.match(await start(), /echo old/);
    assert.equal(await Deno.readTextFile(rolledBack), "2.0.0 3\n");
    assert.deepEqual(
      [await start(), await Deno.stat(previous).catch(() => undefined)],
      ["#!/bin/sh\necho old\n", undefined],
    );
  });
});

Deno.test("a file that is not a program for this machine is refused in one sentence", async () => {
  const file = await Deno.makeTempFile();
  try {
    // The file is not executable, so the system refuses to start it.
    await assert.rejects(versionOf(file), {
      kind: "invalid",
      message: /^the new executable does not run here; /,
    });
  } finally {
    await Deno.remove(file);
  }
});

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
