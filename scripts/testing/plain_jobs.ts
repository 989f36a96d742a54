/** The jobs that need neither root nor an engine. */
import { testFilesBelow, usesRealComponents } from "./files.ts";
import { testJob } from "./job.ts";
import type { Job } from "./job.ts";

const FOLDERS = ["client", "cli", "src", "ui", "tests", "scripts"];
const SPEED_TEST = "tests/bench/speed_test.ts";
/** Each of these folders has its own process, so that the lanes end at about the same time. */
const LARGE_FOLDERS = [
  "src/adapters",
  "src/core",
  "src/features",
  "src/roles",
  "tests/scenario",
  "tests/sim",
];

/** The checks that every commit must pass. */
export function okJobs(): Job[] {
  const files = FOLDERS.flatMap(testFilesBelow)
    .filter((file) => !usesRealComponents(file) && file !== SPEED_TEST);
  const byFolder = Map.groupBy(
    files,
    (file) => LARGE_FOLDERS.find((folder) => file.startsWith(`${folder}/`)) ?? "the other folders",
  );
  return [
    { name: "format", args: ["fmt", "--check"] },
    { name: "lint", args: ["lint", "--quiet"] },
    { name: "types", args: ["check", "--quiet", "main.ts", ...FOLDERS] },
    ...[...byFolder].map(([folder, files]) => testJob(`unit tests of ${folder}`, files)),
    testJob("speed of hot paths", [SPEED_TEST]),
  ];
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
];

export function simulationJobs(length: "short" | "long"): Job[] {
  return SIMULATORS.map(({ subject, args, first = 1, short, all }) => {
    const [from, to] = length === "short" ? [first, short] : [short + 1, all];
    return {
      name: `simulation of ${subject}, seeds ${from} to ${to}`,
      args: ["run", "-A", "--no-check", ...args, `--from=${from}`, `--seeds=${to - from + 1}`],
      deadlineSeconds: 1_800,
    };
  });
}
