/** The jobs that need neither root nor an engine. */
import { relative, resolve } from "node:path";
import { fromRoot } from "../run.ts";
import { testFilesBelow, usesRealComponents } from "./files.ts";
import { type Job, TEST, testJob } from "./job.ts";

const FOLDERS = ["client", "cli", "src", "ui", "tests", "scripts"];
const SPEED_TEST = "tests/bench/speed_test.ts";
/**
 * Each of these folders has its own process, so that the lanes end at about the same time. A file
 * belongs to the first folder that has it.
 */
const LARGE_FOLDERS = [
  "src/adapters",
  "src/core",
  "src/features/volumes",
  "src/features",
  "src/roles",
  "tests/scenario/access",
  "tests/scenario/backups",
  "tests/scenario/releases",
  "tests/scenario/stacks",
  "tests/scenario/volumes",
  "tests/scenario",
  "tests/sim",
];

/** The files and folders that the type check covers. */
export const SOURCES: readonly string[] = ["main.ts", ...FOLDERS];

/** The test files that need no engine. */
export const plainTests = (): string[] =>
  FOLDERS.flatMap(testFilesBelow).filter((file) => !usesRealComponents(file));

/** These tests run real restic and rsync for minutes, so they belong to the area `volumes`. */
export const isVolumeAdapterTest = (file: string): boolean =>
  /^src\/features\/(volumes|backups)\b.*[/.]adapters(\/|_test\.ts$)/.test(file);

/** The checks that every commit must pass. */
export function okJobs(): Job[] {
  return [
    { name: "format", args: ["fmt", "--check"] },
    { name: "lint", args: ["lint", "--quiet"] },
    { name: "types", args: ["check", "--quiet", ...SOURCES] },
    ...plainTestJobs(plainTests().filter((file) => !isVolumeAdapterTest(file)), "unit tests"),
  ];
}

/** Divides test files among processes. The jobs' names begin with `kind`. */
export function plainTestJobs(files: readonly string[], kind: string): Job[] {
  const byFolder = Map.groupBy(
    files.filter((file) => file !== SPEED_TEST),
    (file) => LARGE_FOLDERS.find((folder) => file.startsWith(`${folder}/`)) ?? "the other folders",
  );
  return [
    ...[...byFolder].map(([folder, files]) => testJob(`${kind} of ${folder}`, files)),
    ...files.includes(SPEED_TEST) ? [testJob("speed of hot paths", [SPEED_TEST])] : [],
  ];
}

/**
 * The job for the tests in `paths` that have `filter` in their names. No path stands for all.
 * @throws Error for a path without such a test
 */
export function chosenTestsJob(paths: readonly string[], filter?: string): Job {
  const all = plainTests();
  const files = paths.flatMap((path) => {
    const place = relative(fromRoot(""), resolve(Deno.env.get("INIT_CWD") ?? "", path));
    const found = all.filter((file) => place === "" || `${file}/`.startsWith(`${place}/`));
    if (found.length > 0) return found;
    throw new Error(`${path} has no unit test: name a _test.ts file, or a lab in deno task test`);
  });
  const args = filter === undefined ? TEST : [...TEST, `--filter=${filter}`];
  return { name: "chosen tests", args, files: paths.length > 0 ? files : all };
}

/**
 * The unit tests have the seeds before `first`, the short run has those up to `short`, and the long
 * run has the others.
 */
const SIMULATORS = [
  { subject: "consensus", args: ["tests/sim/main.ts"], first: 41, short: 100, all: 500 },
  { subject: "the control plane", args: ["tests/sim/control/main.ts"], short: 20, all: 200 },
  {
    subject: "data",
    args: ["tests/sim/control/main.ts", "--data"],
    first: 31,
    short: 60,
    all: 100,
  },
  { subject: "promises", args: ["tests/sim/control/main.ts", "--promise"], short: 4, all: 1000 },
];

export function simulationJobs(length: "short" | "long"): Job[] {
  return SIMULATORS.map(({ subject, args, first = 1, short, all }) => {
    const [from, to] = length === "short" ? [first, short] : [short + 1, all];
    return {
      name: `simulation of ${subject}, seeds ${from} to ${to}`,
      args: ["run", "-A", "--no-check", ...args, `--from=${from}`, `--seeds=${to - from + 1}`],
      deadlineSeconds: 3_600,
    };
  });
}
