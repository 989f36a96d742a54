/**
 * Tests fleet with the Docker Engine of each Debian release:
 *
 *     deno task engines [--table | --all]
 *
 * First runs `tests/lab/engines/engines_test.ts` on a cluster with all engine versions, and writes the
 * results into the table of docs/engines.md. Then runs the main lab tests with each engine alone.
 * `--table` only writes the table; `--all` runs all of tests/lab with each engine.
 */
import { compile } from "./compile.ts";
import { engineFolder, fetchEngine, SUITES } from "./fetch_engine.ts";
import { fromRoot } from "./run.ts";
import { setup } from "./setup.ts";
import { close, runSteps } from "./steps.ts";
import type { Totals } from "./steps.ts";

const TEST = ["test", "-A", "--quiet", "--no-check", "--unstable-http", "--unstable-net"];
const TABLE_TEST = "tests/lab/engines/engines_test.ts";
/** The tests that depend most on the engine. */
const MAIN = [
  "services/main_job",
  "engines/docker_contract",
  "networks/overlay",
  "networks/mesh",
  "clients/passthrough",
  "stacks/stack",
  "images/images",
  "images/images_full_disk",
  "images/images_import",
]
  .map((name) => `tests/lab/${name}_test.ts`);
const TEST_SECONDS = 900;
const ALL_SECONDS = 3_600;
const PAGE = fromRoot("docs/engines.md");
const BEGIN = "<!-- written by deno task engines -->";
const END = "<!-- end -->";

/**
 * Runs a test file or folder in labs whose hosts are assigned `engines` in order: the first host
 * uses the first engine, the second host uses the second, and so on.
 */
async function test(
  path: string,
  engines: readonly string[],
  results: Readonly<Record<string, string>> = {},
): Promise<Totals> {
  return await runSteps([{
    name: `${path} on ${engines.map((folder) => folder.split("/").at(-1)).join(", ")}`,
    args: [...TEST, path],
    deadlineSeconds: path.endsWith(".ts") ? TEST_SECONDS : ALL_SECONDS,
    tests: true,
    secondChance: true,
    live: true,
  }], {
    FLEET_LAB_DIR: `/var/lib/fleet-lab-engines-${Deno.pid}`,
    FLEET_LAB_ENGINE: engines.join(":"),
    ...results,
  });
}

/**
 * Writes the results table into docs/engines.md, with a row for each capability and a column for
 * each engine version.
 */
async function writeTable(results: Record<string, Record<string, boolean>>): Promise<void> {
  const versions = [...new Set(Object.values(results).flatMap((worked) => Object.keys(worked)))]
    .sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  const rows = Object.entries(results)
    .map(([name, worked]) => [name, ...versions.map((version) => worked[version] ? "yes" : "no")]);
  const lines = [["Docker Engine", ...versions], ["", ...versions].map(() => "---"), ...rows]
    .map((row) => `| ${row.join(" | ")} |`);
  const [before, rest = ""] = (await Deno.readTextFile(PAGE)).split(BEGIN);
  const after = rest.split(END)[1];
  if (after === undefined) throw new Error(`${PAGE} has no place for the table: ${BEGIN}, ${END}`);
  await Deno.writeTextFile(PAGE, `${before}${BEGIN}\n${lines.join("\n")}\n${END}${after}`);
  console.log(`${PAGE} has the table`);
}

if (import.meta.main) {
  await setup();
  await compile();
  for (const suite of SUITES) console.log(`${suite}: Docker Engine ${await fetchEngine(suite)}`);
  const engines = SUITES.map((suite) => engineFolder(suite));
  const found = fromRoot("dist/engines/results.json");
  await Deno.remove(found).catch(() => {});
  const all = [await test(TABLE_TEST, engines, { FLEET_ENGINE_RESULTS: found })];
  const text = await Deno.readTextFile(found).catch(() => undefined);
  if (text !== undefined) await writeTable(JSON.parse(text));
  const files = Deno.args.includes("--all") ? ["tests/lab"] : MAIN;
  for (const engine of Deno.args.includes("--table") ? [] : engines) {
    for (const file of files) all.push(await test(file, [engine]));
  }
  close({
    passed: all.reduce((sum, { passed }) => sum + passed, 0),
    failed: all.reduce((sum, { failed }) => sum + failed, 0),
    failures: all.flatMap(({ failures = [] }) => failures),
    unsteady: all.flatMap(({ unsteady = [] }) => unsteady),
  });
}
