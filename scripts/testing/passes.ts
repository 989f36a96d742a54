/** Remembers which jobs have passed on a checkout, so that an interrupted run can resume. */
import { createHash } from "node:crypto";
import { must } from "../../src/adapters/lab_hosts/process.ts";
import { fileNameOf } from "./job.ts";
import type { Job, Result } from "./job.ts";

/**
 * Prints the commit, its uncommitted changes, and the name and hash of each file that git does not
 * know. Durations are left out, because `--record` writes them after the jobs have passed.
 */
const DESCRIBE = `set -e
git rev-parse HEAD
git diff --binary HEAD -- . :!scripts/testing/durations.json
git ls-files -z --others --exclude-standard | xargs -0r sh -c '
  for path; do echo "$path"; [ ! -f "$path" ] || sha256sum <"$path"; done' sh`;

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
  readonly #state: string | undefined;

  private constructor(checkout: string, state: string | undefined) {
    this.#checkout = checkout;
    this.#state = state;
  }

  /** A folder without git has no commit, so nothing is remembered there. */
  static async of(checkout: string): Promise<Passes> {
    return new Passes(checkout, await stateOf(checkout));
  }

  /** The job's result, if its last run passed on the checkout as it is now. */
  earlier(job: Job): Result | undefined {
    try {
      const { state, passed } = JSON.parse(Deno.readTextFileSync(this.#fileOf(job))) as Pass;
      if (state !== this.#state) return undefined;
      return { job, seconds: 0, passed, failed: 0, failures: [], skipped: [] };
    } catch {
      // The job has not passed, or an interruption has cut its file.
      return undefined;
    }
  }

  /** A job does not count if it skipped a test, or if the checkout has changed under it. */
  async note({ job, passed, failed, skipped }: Result): Promise<void> {
    await Deno.mkdir(`${this.#checkout}/dist/test-passes`, { recursive: true });
    const state = this.#state;
    const counts = state !== undefined && passed > 0 && failed === 0 && skipped.length === 0 &&
      await stateOf(this.#checkout) === state;
    await Deno.writeTextFile(this.#fileOf(job), counts ? JSON.stringify({ state, passed }) : "");
  }

  #fileOf(job: Job): string {
    return `${this.#checkout}/dist/test-passes/${fileNameOf(job)}.json`;
  }
}

async function stateOf(cwd: string): Promise<string | undefined> {
  const files = await must(["sh", "-c", DESCRIBE], { cwd }).catch(() => undefined);
  if (files === undefined) return undefined;
  const variables = Object.entries(Deno.env.toObject())
    .filter(([name]) =>
      /^(FLEET|COMPARISON|REWRITE)_/.test(name) && !NEUTRAL_VARIABLES.includes(name)
    );
  return createHash("sha256").update(files).update(variables.sort().join("\n")).digest("hex");
}
