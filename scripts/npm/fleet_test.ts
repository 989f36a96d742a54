import assert from "node:assert/strict";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { fromRoot } from "../run.ts";

/**
 * Creates a stub of the npm package, laid out as if npm had installed it from fleet's repository,
 * and calls `body`. `deno` is the text of a shell script that stands in for Deno.
 */
async function withPackage(
  deno: string,
  body: (start: () => ReturnType<typeof capture>, cache: string) => Promise<void>,
): Promise<void> {
  const folder = await Deno.makeTempDir();
  const root = `${folder}/node_modules/fleet`;
  try {
    for (const name of ["cli", "src", "ui", "scripts/npm"]) {
      await Deno.mkdir(`${root}/${name}`, { recursive: true });
    }
    for (const name of ["main.ts", "deno.json", "deno.lock", "install.sh"]) {
      await Deno.writeTextFile(`${root}/${name}`, "");
    }
    await Deno.writeTextFile(`${root}/package.json`, "{}");
    await Deno.copyFile(fromRoot("scripts/npm/fleet.cjs"), `${root}/scripts/npm/fleet.cjs`);
    await Deno.mkdir(`${folder}/node_modules/deno`);
    await Deno.writeTextFile(`${folder}/node_modules/deno/package.json`, "{}");
    await Deno.writeTextFile(`${folder}/node_modules/deno/deno`, deno, { mode: 0o755 });
    const cache = `${folder}/cache`;
    const start = () =>
      capture(["node", `${root}/scripts/npm/fleet.cjs`, "version"], {
        env: { FLEET_CACHE_DIR: cache },
      });
    await body(start, cache);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("a failed first start from npm leaves no copy of the sources in the cache", async () => {
  await withPackage("#!/bin/sh\nexit 1\n", async (start, cache) => {
    const { code, stderr } = await start();
    assert.equal(code, 1);
    assert.match(stderr, /error: the first start needs the npm registry, and failed\n$/);
    assert.deepEqual(await Array.fromAsync(Deno.readDir(cache)), []);
  });
});

/** A stub for Deno. It writes the flags file when asked to bundle, and otherwise prints `started`. */
const DENO = `#!/bin/sh
for last; do :; done
case $* in
  *bundle.ts*) mkdir "$last" && echo '["run"]' >"$last/flags.json" ;;
  *) echo started ;;
esac
`;

Deno.test("an upgrade with npm keeps the bundle of a running agent, and removes others", async () => {
  await withPackage(DENO, async (start, cache) => {
    await start();
    const [own] = await Array.fromAsync(Deno.readDir(cache));
    const place = own!.name.replace(/\w+$/, "");
    await Deno.rename(`${cache}/${own!.name}`, `${cache}/${place}running`);
    await Deno.mkdir(`${cache}/${place}unused`);
    const args = ["-c", "read line", `${cache}/${place}running/main.js`];
    await using agent = new Deno.Command("sh", { args, stdin: "piped" }).spawn();
    await start();
    await agent.stdin.close();
    const names = (await Array.fromAsync(Deno.readDir(cache))).map(({ name }) => name).sort();
    assert.deepEqual(names, [own!.name, `${place}running`]);
  });
});

Deno.test("a first start from npm removes what an interrupted one has left", async () => {
  await withPackage(DENO, async (start, cache) => {
    for (const name of [".npm-old", ".npm-new"]) {
      await Deno.mkdir(`${cache}/${name}`, { recursive: true });
    }
    await Deno.utime(`${cache}/.npm-old`, 0, 0);
    const { stdout, stderr } = await start();
    assert.equal(stdout, "started\n", stderr);
    const names = (await Array.fromAsync(Deno.readDir(cache))).map(({ name }) => name).sort();
    assert.match(names.join(" "), /^\.npm-new npm-\w+-\w+$/);
  });
});
