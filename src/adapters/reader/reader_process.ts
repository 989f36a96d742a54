import { FleetError } from "../../base/errors.ts";
import { type Answer, messagesOf } from "./protocol.ts";

export interface ReaderOptions {
  /** The command that runs `serveJobs`. */
  readonly command: string;
  readonly args: readonly string[];
  /** Resident memory of the process. V8's heap gets half of it. */
  readonly memoryMib: number;
  /** Processor time of one request. Unlike real time, it does not depend on the machine's load. */
  readonly cpuSeconds: number;
  /** Real time of one request. */
  readonly timeoutMs: number;
  /** The process stays this long after a request, because its start can take seconds. */
  readonly idleMs: number;
}

const WATCH_MS = 100;
/** The unit of times in /proc, on every architecture that fleet supports. */
const TICKS_PER_SECOND = 100;

/** One child process, which answers one request at a time and is killed beyond its limits. */
export class ReaderProcess {
  hasEnded = false;
  readonly #options: ReaderOptions;
  readonly #child: Deno.ChildProcess;
  readonly #input: WritableStreamDefaultWriter<Uint8Array>;
  readonly #answers: AsyncGenerator<string>;
  readonly #isOutOfMemory: Promise<boolean>;

  constructor(options: ReaderOptions) {
    const { command, args, memoryMib } = options;
    this.#options = options;
    this.#child = new Deno.Command(command, {
      args: [...args],
      // The runtime does not start in a folder that was deleted.
      cwd: "/",
      env: { DENO_V8_FLAGS: `--max-old-space-size=${memoryMib / 2}`, OTEL_DENO: "false" },
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    this.#input = this.#child.stdin.getWriter();
    this.#answers = messagesOf(this.#child.stdout);
    this.#isOutOfMemory = reportsFullHeap(this.#child.stderr);
    void this.#child.status.then(() => this.hasEnded = true);
  }

  /** @throws FleetError invalid if the request exceeds a limit; the process has then ended */
  async ask(request: unknown, signal: AbortSignal | undefined): Promise<Answer> {
    const { promise: stopped, reject } = Promise.withResolvers<never>();
    const [began, before] = [performance.now(), usageOf(this.#child.pid)];
    const watch = setInterval(() => {
      const { mib, seconds } = usageOf(this.#child.pid);
      const { memoryMib, cpuSeconds, timeoutMs } = this.#options;
      if (signal?.aborted) reject(signal.reason);
      else if (mib > memoryMib) reject(tooCostly("memory"));
      else if (seconds - before.seconds > cpuSeconds) reject(tooCostly("time"));
      else if (performance.now() - began > timeoutMs) {
        reject(new FleetError("timeout", "the manager is too busy to read files: try again"));
      }
    }, WATCH_MS);
    try {
      return await Promise.race([this.#exchange(request), stopped]);
    } catch (error) {
      await this.end();
      throw error;
    } finally {
      clearInterval(watch);
    }
  }

  async end(): Promise<void> {
    this.hasEnded = true;
    try {
      this.#child.kill("SIGKILL");
    } catch {
      // The process has ended already.
    }
    await Promise.allSettled([
      this.#input.close(),
      this.#answers.return(undefined),
      this.#isOutOfMemory,
      this.#child.status,
    ]);
  }

  async #exchange(request: unknown): Promise<Answer> {
    // A write only fails if the process has ended, which is explained below.
    const line = new TextEncoder().encode(`${JSON.stringify(request)}\n`);
    await this.#input.write(line).catch(() => {});
    const { value = "" } = await this.#answers.next();
    try {
      return JSON.parse(value) as Answer;
    } catch {
      // The answer is missing or cut off. The parser's message would quote it.
      if (await this.#isOutOfMemory) throw tooCostly("memory");
      const { code, signal } = await this.#child.status;
      const how = signal ?? `exit code ${code}`;
      throw new FleetError(
        "unavailable",
        `the process that reads files ended with ${how}: check the manager's free memory and disk`,
      );
    }
  }
}

const tooCostly = (what: string) =>
  new FleetError("invalid", `reading the stack's files takes too much ${what}: make them smaller`);

async function reportsFullHeap(stderr: AsyncIterable<Uint8Array>): Promise<boolean> {
  let found = false;
  for await (const line of messagesOf(stderr)) found ||= /out of memory|invalid size/i.test(line);
  return found;
}

/** A process's resident memory and processor time; zeros once it has ended. */
function usageOf(pid: number): { readonly mib: number; readonly seconds: number } {
  try {
    const stat = Deno.readTextFileSync(`/proc/${pid}/stat`);
    // Fields 14 and 15 of proc_pid_stat(5). Field 2, the name, can contain spaces.
    const [user, system] = stat.slice(stat.lastIndexOf(")") + 2).split(" ").slice(11);
    const [, kib = 0] = /^VmRSS:\s*(\d+)/m.exec(Deno.readTextFileSync(`/proc/${pid}/status`)) ?? [];
    return { mib: Number(kib) / 1024, seconds: (Number(user) + Number(system)) / TICKS_PER_SECOND };
  } catch {
    return { mib: 0, seconds: 0 };
  }
}
