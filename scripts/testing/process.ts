/** Runs one job in a process group, with a time limit. */
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { fromRoot } from "../run.ts";
import type { Job } from "./job.ts";

/** Three times the time of the longest lab of CI. */
const DEADLINE_SECONDS = 1_800;
/** How long a job may take to end after SIGTERM, before it gets SIGKILL. */
const GRACE_MS = 5_000;

/**
 * Resolves to true if the job succeeds. Its output goes to the file `log` and not to a pipe, which
 * a leftover daemon could hold open.
 */
export async function runProcess(job: Job, log: string, signal: AbortSignal): Promise<boolean> {
  await using cleanup = new AsyncDisposableStack();
  const args = [...job.args];
  if (job.files) {
    const module = cleanup.adopt(await writeModule(job.files), (path) => Deno.remove(path));
    // Without `--config`, Deno would look for its configuration next to the generated module.
    args.push("--config", fromRoot("deno.json"), module);
  }
  await Deno.writeTextFile(log, "");
  if (signal.aborted) return false;
  const child = new Deno.Command("sh", {
    args: ["-c", 'exec "$@" >>"$0" 2>&1', log, Deno.execPath(), ...args],
    cwd: fromRoot(""),
    env: { NO_COLOR: "1", DENO_NO_UPDATE_CHECK: "1", ...job.env },
    stdin: "null",
    detached: true,
  }).spawn();
  const seconds = job.deadlineSeconds ?? DEADLINE_SECONDS;
  let ending: Promise<void> | undefined;
  const stop = () => void (ending ??= endGroup(child));
  cleanup.adopt(setTimeout(stop, seconds * 1000), clearTimeout);
  signal.addEventListener("abort", stop);
  cleanup.defer(() => signal.removeEventListener("abort", stop));
  const { success } = await child.status;
  if (!ending) return success;
  await ending;
  const why = signal.aborted ? "interrupted" : `not done after ${seconds} s, and stopped`;
  await Deno.writeTextFile(log, `\n${why}\n`, { append: true });
  return false;
}

/** Writes a temporary module that imports all `files`, and returns its path. */
async function writeModule(files: readonly string[]): Promise<string> {
  const path = await Deno.makeTempFile({ prefix: "fleet-", suffix: "_test.ts" });
  const urls = files.map((file) => pathToFileURL(resolve(fromRoot(""), file)));
  await Deno.writeTextFile(path, urls.map((url) => `import ${JSON.stringify(url)};\n`).join(""));
  return path;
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
