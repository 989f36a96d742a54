/** Counts what a day's commands load and ask, with the real bundle and a cluster in memory. */
import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { composeCluster, logAnswer } from "@/tests/support/compose_cluster.ts";
import { COMMAND_FLAGS, programScripts, RUN_FLAGS } from "./bundle.ts";

interface Work {
  readonly files: number;
  readonly kib: number;
  readonly requests: number;
}

/**
 * Files and bytes have some room, because any change can move chunks between packs. Raise a limit
 * only for work that a change needs, and say why in its commit.
 */
const LIMITS: Readonly<Record<string, Work>> = {
  "compose ps": { files: 9, kib: 1_000, requests: 1 },
  "compose logs": { files: 8, kib: 1_000, requests: 3 },
  "compose up -d": { files: 12, kib: 1_550, requests: 2 },
  "compose restart web": { files: 12, kib: 1_400, requests: 5 },
  "node ls": { files: 10, kib: 1_150, requests: 3 },
};
/** The launcher checks each file of the bundle at each start. */
const MAX_SCRIPTS = 120;
/** Deno loads the code behind these names at their first use, in 5 to 30 ms each. */
const SLOW_GLOBALS = [
  "fetch",
  "Headers",
  "Response",
  "ReadableStream",
  "Buffer",
  "process",
  "setTimeout",
];
const PROJECT = "services: {web: {image: x, ports: ['80:80'], depends_on: [db]}, db: {image: x}}";

/** Makes the program print each import and each use of a slow global. */
const WATCH = `
const note = (name) => Deno.stdout.writeSync(new TextEncoder().encode("\\nuses " + name + "\\n"));
globalThis.notedImport = (name) => (note(name), import(name));
for (const name of ${JSON.stringify(SLOW_GLOBALS)}) {
  const value = globalThis[name];
  Object.defineProperty(globalThis, name, { get: () => (note(name), value) });
}`;

async function writeWatched(scripts: ReadonlyMap<string, string>, folder: string): Promise<void> {
  for (const [name, text] of scripts) {
    const watched = text.replaceAll(/(?<![.\w])import\(/g, "notedImport(");
    await Deno.writeTextFile(`${folder}/${name}`, name === "main.js" ? WATCH + watched : watched);
  }
}

Deno.test("a day's commands load few files, nothing slow of Deno's, and ask little", async (t) => {
  const scripts = await programScripts();
  assert.ok(scripts.size <= MAX_SCRIPTS, `the bundle has ${scripts.size} scripts`);
  await using stack = new AsyncDisposableStack();
  const folder = await Deno.makeTempDir();
  stack.defer(() => Deno.remove(folder, { recursive: true }));
  await writeWatched(scripts, folder);
  await Deno.writeTextFile(`${folder}/compose.yaml`, `name: shop\n${PROJECT}`);
  let requests = 0;
  const cluster = stack.use(composeCluster({
    answer({ path }) {
      requests++;
      return path.endsWith("/logs") ? logAnswer([]) : undefined;
    },
  }));
  const fleet = (line: string): Promise<string> =>
    must([Deno.execPath(), ...RUN_FLAGS, ...COMMAND_FLAGS, "main.js", ...line.split(" ")], {
      cwd: folder,
      env: { FLEET_HOST: cluster.agent.host, HOME: folder, DENO_DIR: `${folder}/.deno` },
    });
  await fleet("compose up -d");

  for (const [line, limits] of Object.entries(LIMITS)) {
    await t.step(line, async () => {
      requests = 0;
      const used = [...(await fleet(line)).matchAll(/^uses (?:\.\/)?(.+)$/gm)]
        .map(([, name]) => name!);
      assert.deepEqual(used.filter((name) => !scripts.has(name)), []);
      const files = ["main.js", ...used];
      const bytes = files.reduce((sum, name) => sum + scripts.get(name)!.length, 0);
      const work: Work = { files: files.length, kib: Math.round(bytes / 1024), requests };
      const isWithin = (["files", "kib", "requests"] as const)
        .every((unit) => work[unit] <= limits[unit]);
      assert.ok(isWithin, `${JSON.stringify(work)} exceeds ${JSON.stringify(limits)}`);
    });
  }
});
