/**
 * Tests fleet with the Docker Engine of each Debian release:
 *
 *     deno task engines [--table | --all]
 *
 * First runs `tests/lab/engines/engines_test.ts` on a cluster with all engine versions, and writes the
 * results into the table of docs/reference/engines.md. Then runs the main lab tests with each
 * engine alone. `--table` only writes the table; `--all` runs all of tests/lab with each engine.
 */
import { compile } from "./compile.ts";
import { fetchEngine, SUITES } from "./fetch_engine.ts";
import { fromRoot } from "./run.ts";
import { setup } from "./setup.ts";
import { ENGINE_TESTS, onEngines, realJob, realTests, usesMachines } from "./testing/real_jobs.ts";
import { finish, runJobs } from "./testing/session.ts";

const MAIN = [...ENGINE_TESTS, "images/images", "images/images_full_disk", "images/images_import"];
const PAGE = fromRoot("docs/reference/engines.md");
const BEGIN = "<!-- written by deno task engines -->";
const END = "<!-- end -->";

/**
 * Writes the results table into docs/reference/engines.md, with a row for each capability and a
 * column for each engine version.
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
  await setup("tests");
  await compile();
  for (const suite of SUITES) console.log(`${suite}: Docker Engine ${await fetchEngine(suite)}`);
  const found = fromRoot("dist/engines/results.json");
  await Deno.remove(found).catch(() => {});
  const table = { ...realJob("engines/engines"), env: { FLEET_ENGINE_RESULTS: found } };
  const results = await runJobs([onEngines(table, ...SUITES)]);
  const text = await Deno.readTextFile(found).catch(() => undefined);
  if (text !== undefined) await writeTable(JSON.parse(text));
  if (Deno.args.includes("--table")) finish(results);
  const jobs = (Deno.args.includes("--all") ? realTests() : MAIN).map((name) => realJob(name))
    .filter(({ area }) => !usesMachines(area))
    .flatMap((job) => SUITES.map((suite) => onEngines(job, suite)));
  finish([...results, ...await runJobs(jobs)]);
}
