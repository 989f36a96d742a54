/**
 * Proves that the simulator finds each old fault, and that today's code passes the same seed.
 *
 *     deno run -A tests/sim/control/data/find_old_faults.ts [NAME]
 */
import { OLD_FAULTS, type OldFault, patchedText, patchesOf, sourceOf } from "./old_faults.ts";
import { drawDataOptions } from "./options.ts";
import { simulateData } from "./run.ts";

const MAX_SEEDS = 40;
const SEARCH = "--search";

const run = ({ options }: OldFault, seed: number) =>
  simulateData({ ...drawDataOptions(seed), ...options });

/** Runs in a process that has the patched file. Prints the first seed that shows the fault. */
async function search(fault: OldFault): Promise<void> {
  for (let seed = 1; seed <= MAX_SEEDS; seed++) {
    const { failure = "" } = await run(fault, seed);
    if (fault.failure.test(failure)) return console.log(`${seed} ${failure}`);
  }
}

async function searchPatched(name: string, fault: OldFault): Promise<string> {
  const folder = await Deno.makeTempDir();
  try {
    const config = new URL("../../../../deno.json", import.meta.url);
    const { imports } = JSON.parse(await Deno.readTextFile(config));
    // Unlike deno.json, a plain import map needs an entry for the files inside each package.
    for (const [name, target] of Object.entries<string>(imports)) {
      if (!name.endsWith("/")) imports[`${name}/`] = `${target.replace(":", ":/")}/`;
    }
    const root = imports["@/"] = import.meta.resolve("@/");
    for (const [i, patch] of patchesOf(fault).entries()) {
      const { href } = sourceOf(patch);
      imports[href] = imports[href.replace(root, "@/")] = `file://${folder}/patched${i}.ts`;
      await Deno.writeTextFile(`${folder}/patched${i}.ts`, patchedText(patch));
    }
    await Deno.writeTextFile(`${folder}/imports.json`, JSON.stringify({ imports }));
    const { stdout } = await new Deno.Command(Deno.execPath(), {
      args: [
        ...["run", "-A", "--quiet", "--no-check", "--config", config.pathname],
        ...["--import-map", `${folder}/imports.json`, import.meta.filename!, SEARCH, name],
      ],
      stderr: "inherit",
    }).output();
    return new TextDecoder().decode(stdout).trim();
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

async function proveAll(names: readonly string[]): Promise<void> {
  let failed = 0;
  for (const name of names) {
    const found = await searchPatched(name, OLD_FAULTS[name]!);
    const problem = found === ""
      ? `none of ${MAX_SEEDS} seeds finds it`
      : (await run(OLD_FAULTS[name]!, parseInt(found))).failure;
    if (problem !== undefined) failed++;
    console.log(problem === undefined ? `${name}: seed ${found}` : `FAILED ${name}: ${problem}`);
  }
  console.log(`old faults: ${names.length - failed} passed, ${failed} failed`);
  if (failed > 0) Deno.exitCode = 1;
}

if (Deno.args[0] === SEARCH) await search(OLD_FAULTS[Deno.args[1]!]!);
else await proveAll(Deno.args.length > 0 ? Deno.args : Object.keys(OLD_FAULTS));
