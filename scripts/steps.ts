import { pathToFileURL } from "node:url";
import { fromRoot } from "./run.ts";

/** One part of a check, with its time limit. */
export interface Step {
  readonly name: string;
  /** Arguments of `deno`. */
  readonly args: readonly string[];
  /**
   * Splits the step into parallel processes, one for each list. Each process gets its list appended
   * to `args`.
   */
  readonly parts?: readonly (readonly string[])[];
  /**
   * Treats `parts` as lists of folders. Each process runs a single module that imports all test
   * files in the process's folders. Code that the test files share then loads once instead of once
   * per file.
   */
  readonly joined?: boolean;
  readonly deadlineSeconds: number;
  /**
   * If true, the numbers of passed and failed tests are parsed from the step's output. Otherwise
   * the whole step counts as one test.
   */
  readonly tests?: boolean;
  /**
   * Retries the files with failed tests once, on their own, because a test can fail under machine
   * load. Applies only if few files failed. Tests that pass on the retry are listed at the end of
   * the run.
   */
  readonly secondChance?: boolean;
  /** Shows the output while the step runs, not only after a failure. */
  readonly live?: boolean;
  /**
   * If set, each test file runs in its own process, and the last element of `args` is the folder of
   * test files. The files are shared among parallel workers, called lanes. This array has one entry
   * per lane: the environment variables that isolate that lane from the others.
   */
  readonly lanes?: readonly Readonly<Record<string, string>>[];
  /**
   * The time limit for each test file in a lane, so that one hanging file cannot use up the time
   * for the others.
   */
  readonly fileDeadlineSeconds?: number;
}

export interface Totals {
  readonly passed: number;
  readonly failed: number;
  /** A short summary of each failure, printed again at the end of the run. */
  readonly failures?: readonly string[];
  /** A short summary of each flaky test: a test that failed but passed on the retry. */
  readonly unsteady?: readonly string[];
}

/** The test folders, split into two groups that take about the same time to run. */
const UNIT = [
  ["src"],
  ["cli", "ui", "scripts", "tests/architecture", "tests/scenario", "tests/sim", "tests/vm/support"],
];

/**
 * The steps that check formatting, lint and types, run all tests that need only Deno, and run a
 * short benchmark.
 */
export const OK_STEPS: readonly Step[] = [
  { name: "format", args: ["fmt", "--check"], deadlineSeconds: 60 },
  { name: "lint", args: ["lint", "--quiet"], deadlineSeconds: 60 },
  {
    name: "types",
    args: ["check", "--quiet", "main.ts", "client", "cli", "src", "ui", "tests", "scripts"],
    deadlineSeconds: 300,
  },
  {
    name: "unit, scenario and architecture tests",
    args: ["test", "-A", "--quiet", "--no-check", "--unstable-http", "--unstable-net"],
    parts: UNIT,
    joined: true,
    deadlineSeconds: 600,
    tests: true,
  },
  {
    // This test has its own process, because garbage from other tests would distort its timing.
    name: "speed of a few hot paths, against fixed work",
    args: [
      ...["test", "-A", "--quiet", "--no-check", "--unstable-http", "--unstable-net"],
      "tests/bench/speed_test.ts",
    ],
    deadlineSeconds: 60,
    tests: true,
    secondChance: true,
  },
];

/**
 * Maximum number of failed test files to retry. If more files fail, machine load is not the cause,
 * so no file is retried.
 */
const MAX_SECOND_CHANCES = 3;
/** How long a step may take to end after SIGTERM, before it gets SIGKILL. */
const GRACE_MS = 5_000;
/**
 * How long to keep reading output after a process exits. A leftover daemon can hold the pipe open.
 */
const DRAIN_MS = 2_000;

/**
 * Runs all steps in order, even after a failure, so that one run shows every failure. Only an
 * interrupt ends the run early.
 */
export async function runSteps(
  steps: readonly Step[],
  env: Readonly<Record<string, string>> = {},
): Promise<Totals> {
  let [passed, failed] = [0, 0];
  const failures: string[] = [];
  const unsteady: string[] = [];
  for (const step of steps) {
    const started = performance.now();
    if (step.live) console.log(`--- ${step.name}`);
    const result = await runStep(step, env);
    const seconds = ((performance.now() - started) / 1000).toFixed(1);
    const count = step.tests ? `, ${result.passed} passed, ${result.failed} failed` : "";
    console.log(`${result.failed === 0 ? "ok    " : "FAILED"} ${step.name} (${seconds} s${count})`);
    passed += result.passed;
    failed += result.failed;
    failures.push(...result.failures ?? []);
    unsteady.push(...result.unsteady ?? []);
    if (Deno.exitCode !== 0) break;
  }
  return { passed, failed, failures, unsteady };
}

async function runStep(step: Step, env: Readonly<Record<string, string>>): Promise<Totals> {
  const first = step.lanes
    ? await runLanes(step, step.lanes, env)
    : await runParts(step, step.parts ?? [[]], env);
  const last = step.args.at(-1)!;
  // If the step ran a single test file, retry that file. Do not rely on the file named in the
  // failure report, which may be a helper module that defines the failing part of the test.
  const files = isTestFile(last) && first.failed > 0 ? [last] : first.failedFiles;
  if (
    !step.secondChance || first.cut || files.length === 0 || files.length > MAX_SECOND_CHANCES ||
    !files.every(isTestFile) || Deno.exitCode !== 0
  ) return first;
  console.log(`--- once more, alone: ${files.join(", ")}`);
  const flags = step.args.filter((arg) => arg === "test" || arg.startsWith("-"));
  const deadlineSeconds = Math.min(
    step.deadlineSeconds,
    (step.fileDeadlineSeconds ?? Infinity) * files.length,
  );
  const second = await runOnce({ ...step, deadlineSeconds, args: [...flags, ...files] }, env);
  if (second.failed > 0 || second.passed === 0) {
    return { ...first, failures: second.failures ?? [] };
  }
  return {
    passed: first.passed + first.failed,
    failed: 0,
    unsteady: first.failures ?? [],
  };
}

async function runParts(
  step: Step,
  parts: NonNullable<Step["parts"]>,
  env: Readonly<Record<string, string>>,
): Promise<Run> {
  const runs = parts.map((part) =>
    step.joined
      ? runJoined(step, part, env)
      : runOnce({ ...step, args: [...step.args, ...part] }, env)
  );
  return sumOf(await Promise.all(runs));
}

/** Runs all test files below `folders` in one process, from a module that imports them. */
async function runJoined(
  step: Step,
  folders: readonly string[],
  env: Readonly<Record<string, string>>,
): Promise<Run> {
  const files = folders.flatMap((folder) => testFilesBelow(absolute(folder))).sort();
  const temporary = await Deno.makeTempDir({ prefix: "fleet-tests-" });
  try {
    const path = `${temporary}/all_test.ts`;
    const imports = files.map((file) => `import ${JSON.stringify(pathToFileURL(file).href)};\n`);
    await Deno.writeTextFile(path, imports.join(""));
    // Without `--config`, Deno would look for its configuration next to the generated module.
    const args = [...step.args, "--config", fromRoot("deno.json"), path];
    return await runOnce({ ...step, args }, env);
  } finally {
    await Deno.remove(temporary, { recursive: true });
  }
}

function testFilesBelow(folder: string): string[] {
  return [...Deno.readDirSync(folder)].flatMap(({ name, isDirectory }) => {
    const path = `${folder}/${name}`;
    return isDirectory ? testFilesBelow(path) : isTestFile(name) ? [path] : [];
  });
}

function sumOf(runs: readonly Run[]): Run {
  const sum = (value: (run: Run) => number) => runs.reduce((total, run) => total + value(run), 0);
  return {
    passed: sum(({ passed }) => passed),
    failed: sum(({ failed }) => failed),
    failures: runs.flatMap(({ failures = [] }) => failures),
    cut: runs.some(({ cut }) => cut),
    failedFiles: runs.flatMap(({ failedFiles }) => failedFiles),
    output: "",
  };
}

/**
 * Runs test files in parallel lanes, one file at a time per lane. With `live`, a file's output is
 * shown when the file has finished.
 */
async function runLanes(
  step: Step,
  lanes: NonNullable<Step["lanes"]>,
  env: Readonly<Record<string, string>>,
): Promise<Run> {
  const folder = step.args.at(-1)!;
  const flags = step.args.slice(0, -1);
  const files = testFilesBelow(absolute(folder)).sort()
    .map((path) => path.slice(absolute(folder).length + 1));
  const deadline = performance.now() + step.deadlineSeconds * 1000;
  const runs: Run[] = [];
  const failedFiles: string[] = [];
  await Promise.all(lanes.map(async (lane) => {
    for (;;) {
      const file = files.shift();
      if (file === undefined || Deno.exitCode !== 0 || runs.some(({ cut }) => cut)) return;
      const args = [...flags, `${folder}/${file}`];
      const left = Math.max(1, (deadline - performance.now()) / 1000);
      const deadlineSeconds = Math.min(left, step.fileDeadlineSeconds ?? Infinity);
      const run = await runOnce({ ...step, args, deadlineSeconds, live: false }, {
        ...env,
        ...lane,
      });
      if (step.live) console.log(run.output.trimEnd());
      runs.push({ ...run, cut: run.cut && (deadlineSeconds === left || Deno.exitCode !== 0) });
      // `run.failedFiles` lacks files that failed before their first test, so check `run.failed`.
      if (run.failed > 0) failedFiles.push(`${folder}/${file}`);
    }
  }));
  const all = sumOf(runs);
  // Files that were not run count as failed.
  return { ...all, failed: all.failed + files.length, failedFiles };
}

const absolute = (folder: string) => folder.startsWith("/") ? folder : fromRoot(folder);
const isTestFile = (name: string) => name.endsWith("_test.ts");

interface Run extends Totals {
  /** True if the step was stopped early, by its time limit or by an interrupt. */
  readonly cut: boolean;
  readonly failedFiles: readonly string[];
  readonly output: string;
}

async function runOnce(step: Step, env: Readonly<Record<string, string>>): Promise<Run> {
  const child = new Deno.Command(Deno.execPath(), {
    args: [...step.args],
    cwd: fromRoot(""),
    env: { NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1", ...env },
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
    // Use a separate process group, so that one signal ends the step and all processes it started.
    detached: true,
  }).spawn();
  let cut = false;
  const stop = () => {
    cut = true;
    void endGroup(child);
  };
  const timer = setTimeout(() => {
    console.log(`${step.name}: not done after ${step.deadlineSeconds} s, stopping it`);
    stop();
  }, step.deadlineSeconds * 1000);
  const interrupted = () => {
    stop();
    Deno.exitCode = 130;
  };
  for (const signal of ["SIGINT", "SIGTERM"] as const) Deno.addSignalListener(signal, interrupted);
  try {
    const drained = new AbortController();
    const streams = Promise.all([
      collect(child.stdout, step.live === true, drained.signal),
      collect(child.stderr, step.live === true, drained.signal),
    ]);
    const status = await child.status;
    const drainTimer = setTimeout(() => drained.abort(), DRAIN_MS);
    const [stdout, stderr] = await streams;
    clearTimeout(drainTimer);
    const totals = step.tests
      ? countTests(stdout, status.success)
      : { passed: status.success ? 1 : 0, failed: status.success ? 0 : 1 };
    if (totals.failed > 0 && !step.live && !step.lanes) console.log(essence(stdout) + stderr);
    return {
      ...totals,
      cut,
      failures: step.tests ? failuresIn(stdout) : [],
      failedFiles: step.tests ? failedFilesIn(stdout) : [],
      output: stdout + stderr,
    };
  } finally {
    clearTimeout(timer);
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      Deno.removeSignalListener(signal, interrupted);
    }
  }
}

/** Returns the ERRORS section of a test run's output, or the whole output if there is none. */
function essence(output: string): string {
  const errors = output.indexOf("\n ERRORS ");
  return errors < 0 ? output : output.slice(errors);
}

const FAILURE_LINES = 4;
const FAILURE_LINE_CHARS = 300;

/**
 * Extracts the failures from the output of `deno test`, each as the test's name and the start of
 * its error. {@link close} prints them again at the end of the run, where they are easy to find in
 * a long log.
 */
export function failuresIn(output: string): string[] {
  const found: string[] = [];
  // deno-lint-ignore no-control-regex -- the headline may be coloured
  const plain = output.replaceAll(/\x1b\[[0-9;]*m/g, "");
  for (const { 0: head, 1: name, index } of plain.matchAll(/^(\S.*) => \S+\nerror: /gm)) {
    const said: string[] = [];
    for (const line of plain.slice(index + head.length).split("\n", FAILURE_LINES + 1)) {
      if (said.length === FAILURE_LINES || /^\s+at /.test(line)) break;
      if (line.trim() !== "") said.push(`    ${line.slice(0, FAILURE_LINE_CHARS)}`);
    }
    found.push([`  ${name}`, ...said].join("\n"));
  }
  return found;
}

/** The files of failed tests in the output of `deno test`, without duplicates. */
export function failedFilesIn(output: string): string[] {
  // deno-lint-ignore no-control-regex -- the headline may be coloured
  const plain = output.replaceAll(/\x1b\[[0-9;]*m/g, "");
  const list = plain.slice(Math.max(0, plain.lastIndexOf("\n FAILURES ")));
  return [...new Set([...list.matchAll(/ => (\.\/\S+?):\d+:\d+$/gm)].map((match) => match[1]!))];
}

/**
 * Adds up the summaries: Deno's `ok | 12 passed | 0 failed`, and our own runners' `12 passed, 0
 * failed`. A failed step without a summary counts as one failure.
 */
export function countTests(output: string, success: boolean): Totals {
  let [passed, failed] = [0, 0];
  for (const match of output.matchAll(/(\d+) passed(?: \(\d+ steps?\))?(?: \||,) (\d+) failed/g)) {
    passed += Number(match[1]);
    failed += Number(match[2]);
  }
  return { passed, failed: success || failed > 0 ? failed : 1 };
}

async function endGroup(child: Deno.ChildProcess): Promise<void> {
  signalGroup(child.pid, "SIGTERM");
  const killer = setTimeout(() => signalGroup(child.pid, "SIGKILL"), GRACE_MS);
  await child.status;
  clearTimeout(killer);
  signalGroup(child.pid, "SIGKILL");
}

/** Signals a whole process group, by passing the negated process id (see kill(2)). */
function signalGroup(pid: number, signal: Deno.Signal): void {
  try {
    Deno.kill(-pid, signal);
  } catch { /* The whole group has ended. */ }
}

async function collect(
  stream: ReadableStream<Uint8Array>,
  live: boolean,
  signal: AbortSignal,
): Promise<string> {
  const reader = stream.getReader();
  const stop = () => void reader.cancel().catch(() => {});
  signal.addEventListener("abort", stop, { once: true });
  const decoder = new TextDecoder();
  let text = "";
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return text;
    text += decoder.decode(value, { stream: true });
    if (!live) continue;
    for (let written = 0; written < value.length;) {
      written += Deno.stdout.writeSync(value.subarray(written));
    }
  }
}

/**
 * Prints all failures and the totals, then exits. The exit code is 1 if any test failed or no test
 * passed.
 */
export function close({ passed, failed, failures = [], unsteady = [] }: Totals): never {
  if (unsteady.length > 0) {
    console.log(["Failed first, and passed when run again alone:", ...unsteady].join("\n"));
  }
  if (failures.length > 0) console.log(["What failed:", ...failures].join("\n"));
  console.log(`${passed} passed, ${failed} failed`);
  Deno.exit(failed === 0 && passed > 0 ? Deno.exitCode : 1);
}
