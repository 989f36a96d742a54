/** Remembers which jobs have passed on a checkout, so that an interrupted run can resume. */
import { createHash } from "node:crypto";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { fileNameOf, type Job, type Result } from "./job.ts";

/** Prints the hash and name of each file, whether or not it is committed, and of each link. */
const DESCRIBE = `set -e
git rev-parse --git-dir >/dev/null
git ls-files -z --cached --others --exclude-standard | sort -zu | xargs -0r sh -c '
  find "$@" -maxdepth 0 -printf "%m %l %p\\n" -type f -exec sha256sum {} + 2>/dev/null; true' sh`;

/** `--record` writes the durations after the jobs have passed. */
const DURATIONS = / scripts\/testing\/durations\.json$/;
const DOCS = / docs\/pictures\/|\.md$/;

/** Hashes of the variables and the checkout, with and without its docs. */
interface State {
  readonly all: string;
  readonly code: string;
}

const hashFor = ({ readsDocs }: Job, state: State | undefined): string | undefined =>
  readsDocs ? state?.all : state?.code;

/** Variables such as `FLEET_LAB_ENGINE` change what a job tests. These do not. */
const NEUTRAL_VARIABLES = ["FLEET_LAB_DIR", "FLEET_LOGS", "FLEET_TEST_NO_SKIP"];

interface Pass {
  /** A hash of the checkout and the variables. */
  readonly state: string;
  readonly passed: number;
}

/** One file for each job, with its last pass. So runs at the same time keep each other's passes. */
export class Passes {
  readonly #checkout: string;
  readonly #state: State | undefined;

  private constructor(checkout: string, state: State | undefined) {
    this.#checkout = checkout;
    this.#state = state;
  }

  /** A folder without git has no list of its files, so nothing is remembered there. */
  static async of(checkout: string): Promise<Passes> {
    return new Passes(checkout, await stateOf(checkout));
  }

  /** The job's result, if its last run passed on the checkout as it is now. */
  earlier(job: Job): Result | undefined {
    try {
      const { state, passed } = JSON.parse(Deno.readTextFileSync(this.#fileOf(job))) as Pass;
      if (state !== hashFor(job, this.#state)) return undefined;
      return { job, seconds: 0, passed, failed: 0, failures: [], skipped: [] };
    } catch {
      // The job has not passed, or an interruption has cut its file.
      return undefined;
    }
  }

  /** A job does not count if it skipped a test, or if the checkout has changed under it. */
  async note({ job, passed, failed, skipped }: Result): Promise<void> {
    await Deno.mkdir(`${this.#checkout}/dist/test-passes`, { recursive: true });
    const state = hashFor(job, this.#state);
    const counts = state !== undefined && passed > 0 && failed === 0 && skipped.length === 0 &&
      hashFor(job, await stateOf(this.#checkout)) === state;
    await Deno.writeTextFile(this.#fileOf(job), counts ? JSON.stringify({ state, passed }) : "");
  }

  #fileOf(job: Job): string {
    return `${this.#checkout}/dist/test-passes/${fileNameOf(job)}.json`;
  }
}

async function stateOf(cwd: string): Promise<State | undefined> {
  const files = await must(["sh", "-c", DESCRIBE], { cwd }).catch(() => undefined);
  if (files === undefined) return undefined;
  const variables = Object.entries(Deno.env.toObject())
    .filter(([name]) =>
      /^(FLEET|COMPARISON|REWRITE)_/.test(name) && !NEUTRAL_VARIABLES.includes(name)
    );
  const lines = files.split("\n").filter((line) => !DURATIONS.test(line)).sort();
  const hash = (lines: readonly string[]): string =>
    createHash("sha256").update([...lines, ...variables.sort()].join("\n")).digest("hex");
  return { all: hash(lines), code: hash(lines.filter((line) => !DOCS.test(line))) };
}
