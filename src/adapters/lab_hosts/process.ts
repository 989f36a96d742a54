import { FleetError } from "../../base/errors.ts";
import { textOrEmpty } from "../host/maybe_file.ts";

export interface Output {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface CaptureOptions {
  readonly stdin?: string | Uint8Array;
  /** Added to the caller's environment; with `clearEnv` it is the whole environment. */
  readonly env?: Record<string, string>;
  readonly clearEnv?: boolean;
  readonly cwd?: string;
  /** After this time the program and its children are killed; the exit code is 137. */
  readonly timeoutMs?: number;
}

const MAX_DEPTH = 8;
/**
 * The default timeout of {@link until}. It is long enough for a busy machine to elect a new leader
 * and start containers.
 */
const UNTIL_MS = 60_000;

/**
 * Runs a program and waits for it to exit. A non-zero exit code is not an error.
 * @throws when the program cannot be started
 */
export async function capture(
  argv: readonly string[],
  options: CaptureOptions = {},
): Promise<Output> {
  const { stdin, timeoutMs, ...settings } = options;
  const [command, ...args] = argv;
  const child = new Deno.Command(command!, {
    ...settings,
    args,
    stdin: stdin === undefined ? "null" : "piped",
    stdout: "piped",
    stderr: "piped",
  }).spawn();
  const timer = timeoutMs === undefined
    ? undefined
    : setTimeout(() => killTree(child.pid), timeoutMs);
  try {
    const output = child.output();
    if (stdin !== undefined) {
      const bytes = typeof stdin === "string" ? new TextEncoder().encode(stdin) : stdin;
      // Ignore write errors, because a program may close its input early. Its exit code shows
      // whether it failed.
      const writer = child.stdin.getWriter();
      await writer.write(bytes as Uint8Array<ArrayBuffer>).catch(() => {});
      await writer.close().catch(() => {});
    }
    const { code, stdout, stderr } = await output;
    const decoder = new TextDecoder();
    return { code, stdout: decoder.decode(stdout), stderr: decoder.decode(stderr) };
  } finally {
    clearTimeout(timer);
  }
}

/** Runs a program that must succeed. @throws FleetError internal with the program's error output */
export async function must(argv: readonly string[], options: CaptureOptions = {}): Promise<string> {
  const { code, stdout, stderr } = await capture(argv, options);
  if (code !== 0) {
    throw new FleetError("internal", `${argv.join(" ")}: ${stderr.trim() || `exit code ${code}`}`);
  }
  return stdout;
}

/**
 * Polls until `ready` returns true. Use it for external conditions that have no event to wait for.
 * @throws FleetError timeout, with `what` in its message; or the abort reason of `signal`
 */
export async function until(
  what: string,
  ready: () => Promise<boolean> | boolean,
  timeoutMs = UNTIL_MS,
  pollMs = 25,
  signal?: AbortSignal,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  while (!await ready()) {
    signal?.throwIfAborted();
    if (performance.now() > deadline) {
      throw new FleetError("timeout", `${what}: not so after ${timeoutMs / 1000} s`);
    }
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}

/**
 * Whether a process with this pid is running. A zombie counts as running while some of its threads
 * are still exiting, because those threads keep the process's files open and its locks held.
 */
export function isAlive(pid: number): boolean {
  try {
    const stat = Deno.readTextFileSync(`/proc/${pid}/stat`);
    if (!/^\d+ \(.*\) [ZX]/s.test(stat)) return true;
    return [...Deno.readDirSync(`/proc/${pid}/task`)].length > 1;
  } catch {
    return false;
  }
}

/**
 * Maximum attempts to read a process's environment. Retries are needed because the environment is
 * empty or incomplete for a few microseconds during `execve`.
 */
const ENVIRONMENT_LOOKS = 100;

/**
 * Whether the environment of a process contains `entry` (`NAME=value`).
 * @throws NotFound when the process has ended
 */
export function hasInEnvironment(pid: number, entry: string): boolean {
  for (let look = 0; look < ENVIRONMENT_LOOKS; look++) {
    if (Deno.readTextFileSync(`/proc/${pid}/environ`).split("\0").includes(entry)) return true;
  }
  return false;
}

/** Sends a signal; does nothing when the process has ended. */
export function signalPid(pid: number, signal: Deno.Signal): void {
  try {
    Deno.kill(pid, signal);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound) && !isEsrch(error)) throw error;
  }
}

/**
 * Kills a process and its children, down to {@link MAX_DEPTH} levels. Killing only `pid` is not
 * enough: `nsenter` runs its program as a child process, and that child would survive.
 */
export function killTree(pid: number, depth = 0): void {
  const children = textOrEmpty(`/proc/${pid}/task/${pid}/children`).trim().split(/\s+/)
    .filter(Boolean).map(Number);
  signalPid(pid, "SIGKILL");
  if (depth < MAX_DEPTH) { for (const child of children) killTree(child, depth + 1); }
}

function isEsrch(error: unknown): boolean {
  return error instanceof Error && /ESRCH/.test(error.message);
}
