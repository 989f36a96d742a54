import assert from "node:assert/strict";
import { fromRoot } from "./source_files.ts";

/** Specifiers of a file's static imports and re-exports, excluding type-only ones. */
async function loadedWith(file: string): Promise<string[]> {
  const code = await Deno.readTextFile(fromRoot(file));
  const imports = /^(?:import|export) (?!type )(?:[^"';]*? from )?"([^"]+)";$/gm;
  return [...code.matchAll(imports)].map(([, specifier]) => specifier!);
}

/** The files that load together with `entries`, and their imports of packages and built-ins. */
async function closureOf(entries: string[]): Promise<{ files: string[]; packages: string[] }> {
  const files = [...entries];
  const packages: string[] = [];
  for (const file of files) {
    for (const specifier of await loadedWith(file)) {
      if (!specifier.startsWith(".")) {
        packages.push(`${file} imports ${specifier}`);
        continue;
      }
      const next = new URL(specifier, `file:///${file}`).pathname.slice(1);
      if (!files.includes(next)) files.push(next);
    }
  }
  return { files, packages };
}

Deno.test("short commands start without Node's modules, which take longer to load than all else", async () => {
  const entries = ["main.ts", "cli/program.ts", "cli/node/ls.ts", "cli/service/ls.ts"];
  const { files, packages } = await closureOf(entries);
  assert(files.length > 20 && files.includes("src/wiring/cli_environment.ts"));
  assert.deepEqual(packages.filter((line) => line.includes(" node:")), []);
});

Deno.test("an agent starts without the large modules that it rarely needs", async () => {
  const { files, packages } = await closureOf(["src/wiring/agent_main.ts", "src/wiring/agent.ts"]);
  assert(files.includes("src/api/routes/services/stacks.ts"));
  assert.deepEqual(
    packages.filter((line) => / (yaml|node:zlib|node:fs\/promises)$/.test(line)),
    [],
  );
});

Deno.test("the agent's bundle leaves out the table of commands, which imports every verb", async () => {
  const files = ["src/wiring/agent_main.ts"];
  for (const file of files) {
    const code = await Deno.readTextFile(fromRoot(file));
    const later = [...code.matchAll(/(?<!@link )\bimport\("([^"]+)"\)/g)].map(([, path]) => path!);
    for (const specifier of [...await loadedWith(file), ...later]) {
      if (!specifier.startsWith(".")) continue;
      const next = new URL(specifier, `file:///${file}`).pathname.slice(1);
      if (!files.includes(next)) files.push(next);
    }
  }
  assert(files.includes("src/wiring/agent.ts"));
  assert(!files.includes("cli/commands.ts"));
});
