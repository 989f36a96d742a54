/**
 * Runs restic, the program that stores all backups, as a child process of the agent. It passes
 * restic's output on in bounded pieces, ends a run that cannot succeed, and turns failures into
 * errors for people.
 */
import { FleetError } from "@/src/base/errors.ts";
import { isOlder } from "@/src/base/versions.ts";
import { type RepositoryAccess, RESTIC } from "../model/backup_repository.ts";
import { exposeToOomKiller } from "@/src/adapters/host/oom_score.ts";
import { silentMounts } from "@/src/features/volumes/disks/adapters/silent_mounts.ts";
import type { ResticErrors } from "./restic_errors.ts";
import { checkStorage, exitFailure, LockedError, lostLock } from "./restic_failures.ts";
import { JsonListSplitter } from "./json_list.ts";
import type { Faults } from "@/src/base/faults.ts";
import { MeasuredCommand } from "@/src/adapters/host/progress.ts";
import {
  lastDocument,
  MAX_CHARS,
  readErrors,
  readOutput,
  type Receivers,
  tooLong,
} from "./restic_output.ts";
import { shellArguments } from "./byte_arguments.ts";
import { forgetRun, noteRun, stopWith } from "./own_runs.ts";
import { clearLocks } from "./stale_locks.ts";
import { announcesRetry } from "./restic_words.ts";

/**
 * The exit code of `backup` if some files could not be read. Other commands have failed with it.
 */
const INCOMPLETE = 3;
/** The flags of every `restore`, each with the first version of restic that knows it. */
const RESTORE_FLAGS = [
  // Without it, the holes in files take up space.
  { flag: "--sparse", since: "0.15" },
  // From 0.17 on, restic removes the attributes that a snapshot lacks, and SELinux refuses that.
  { flag: "--exclude-xattr=security.selinux", since: "0.18" },
];

/** The options of one run of restic. */
interface Run extends Receivers {
  readonly cwd?: string;
  readonly signal: AbortSignal;
  /** restic's standard input. */
  readonly input?: Uint8Array;
}

/** Runs restic commands against one repository, as child processes of the agent. */
export class Restic {
  readonly #access: RepositoryAccess;
  /** The folder of restic's cache. */
  readonly cache: string;
  readonly #faults: Faults | undefined;

  /** `faults` gets a note on each snapshot that restic cannot read, for the list of problems. */
  constructor(access: RepositoryAccess, cache: string, faults?: Faults) {
    this.#faults = faults;
    this.#access = access;
    this.cache = cache;
  }

  /**
   * Runs one restic command. If the repository is locked, removes stale locks and tries once more.
   * Returns the names of files that could not be read.
   * @throws FleetError not-found if the repository does not exist; unauthorized; or unavailable,
   * with restic's message
   */
  command(args: readonly string[], run: Run): Promise<string[]> {
    const path = this.#access.url.replace(/^local:/, "");
    // A repository in a folder can be on a mount that hangs. `silentMounts` then ends the run.
    const folders = path.startsWith("/") ? [path] : [];
    return silentMounts.during(
      folders,
      run.signal,
      (signal) => this.#runOrUnlock(args, { ...run, signal }),
    );
  }

  async #runOrUnlock(args: readonly string[], run: Run): Promise<string[]> {
    try {
      return await this.#runOnce(args, run);
    } catch (error) {
      if (!(error instanceof LockedError)) throw error;
    }
    await this.clearLocks(run.signal);
    return await this.#runOnce(args, run);
  }

  /** Removes the locks of runs that have ended. */
  clearLocks(signal: AbortSignal): Promise<void> {
    const run = async (...args: string[]): Promise<string[]> => {
      const lines: string[] = [];
      // An old restic spends most of a minute on a lock that is damaged, or has just gone.
      const retried = new AbortController();
      await this.command(args, {
        signal: AbortSignal.any([signal, retried.signal]),
        onLine: (line) => lines.push(line),
        onError: (line) => args[0] === "cat" && announcesRetry(line) && retried.abort(),
      });
      return lines;
    };
    return clearLocks({ cache: this.cache, run });
  }

  async #runOnce(args: readonly string[], run: Run): Promise<string[]> {
    const { signal } = run;
    signal.throwIfAborted();
    const child = this.#spawn(args, run);
    const noted = args.includes("--no-lock") ? undefined : noteRun(this.cache, child.pid);
    // `giveUp` stops restic if its errors show that it cannot succeed, or its output cannot be
    // read.
    const giveUp = new AbortController();
    const onEnded = stopWith(AbortSignal.any([signal, giveUp.signal]), child);
    const readingErrors = readErrors(child.stderr, giveUp, run.onError);
    // A failure to read the output is thrown only after restic has ended, so that no process stays.
    let outputError: unknown;
    await readOutput(child.stdout, run).catch((error: unknown) => {
      // If `output` has failed, its owner has that error already, so it is not thrown again.
      if (!run.output) outputError = error;
      giveUp.abort();
    });
    const { code } = await child.status;
    onEnded();
    const errors = await readingErrors;
    await noted;
    if (noted && code === 0 && !errors.hasLeftLock) await forgetRun(this.cache, child.pid);
    signal.throwIfAborted();
    if (outputError) throw outputError;
    return this.#resultOf(args[0], code, errors);
  }

  /** Returns the files that a backup could not read. @throws FleetError if the run has failed */
  #resultOf(command: string | undefined, code: number, errors: ResticErrors): string[] {
    for (const id of errors.unreadSnapshots) this.#faults?.note("backup-unread", id);
    // Some versions of `restic forget` exit with 0 although they could not delete a snapshot.
    const hasFailedToForget = command === "forget" && errors.hasLeftFiles;
    // `hopeless` is the reason for which fleet has stopped restic: a failure that no retry mends.
    const wasStopped = errors.hopeless !== undefined || errors.hasLostLock;
    if (code === 0 && !wasStopped && !hasFailedToForget) return [];
    // This throws if the storage is at fault, as when it is full or read-only.
    checkStorage(this.#access, errors);
    if (errors.hasLostLock) throw lostLock(this.#access);
    if (code === INCOMPLETE && command === "backup") return unreadable(errors);
    throw exitFailure(this.#access, code, errors);
  }

  #spawn(args: readonly string[], { cwd, input }: Run): Deno.ChildProcess {
    const { url, password, key = "", env } = this.#access;
    const words = ["--cache-dir", this.cache, "--cleanup-cache", ...args];
    const options: Deno.CommandOptions = {
      env: {
        ...env,
        RESTIC_REPOSITORY: url,
        RESTIC_PASSWORD: password,
        RESTIC_KEY_HINT: key,
        RESTIC_PROGRESS_FPS: "1",
        LC_ALL: "C",
      },
      ...(cwd === undefined ? {} : { cwd }),
      stdin: input ? "piped" : "null",
      stdout: "piped",
      stderr: "piped",
    };
    // `MeasuredCommand` is a `Deno.Command` whose work counts as progress of the present node call.
    const command = words.every((word) => word.isWellFormed())
      ? new MeasuredCommand("restic", { ...options, args: words })
      : new MeasuredCommand("sh", { ...options, args: shellArguments(["restic", ...words]) });
    const child = command.spawn();
    // If memory runs out, Linux must kill restic rather than a container.
    exposeToOomKiller(child);
    // If restic ends before it has read its input, its exit code says why.
    if (input) new Blob([input.slice()]).stream().pipeTo(child.stdin).catch(() => {});
    return child;
  }

  /** Runs a command and returns the JSON document that it prints. */
  async json<T>(args: readonly string[], run: Omit<Run, "onLine" | "onBytes">): Promise<T> {
    const lines: string[] = [];
    await this.command([...args, "--json"], { ...run, onLine: (line) => lines.push(line) });
    // No output counts as the document `null`. Undefined means output without any JSON.
    const value = lines.length === 0 ? null : lastDocument(lines);
    if (value !== undefined) return value as T;
    throw new FleetError("unavailable", `restic ${args[0]} printed no JSON: try another version`);
  }

  /**
   * Runs a command that prints a JSON list of any length, and passes each object to `take`.
   * @throws FleetError unavailable if the list does not end
   */
  async list<T>(
    args: readonly string[],
    run: Omit<Run, "onLine" | "onBytes">,
    take: (item: T) => void,
  ): Promise<void> {
    const list = new JsonListSplitter();
    const onBytes = (bytes: Uint8Array): void => {
      for (const json of list.take(bytes)) take(JSON.parse(json));
      if (list.heldChars > MAX_CHARS) throw tooLong();
    };
    await this.command([...args, "--json"], { ...run, onBytes });
    if (list.isComplete) return;
    throw new FleetError("unavailable", `restic ${args[0]} printed no whole list: try again`);
  }

  /** Such as `0.18.1`; empty if restic does not tell it. */
  async version(signal: AbortSignal): Promise<string> {
    let version = "";
    const onLine = (line: string): void => {
      version ||= /^restic (\d+\.\d+\.\d+)/.exec(line)?.[1] ?? "";
    };
    await this.command(["version"], { signal, onLine });
    return version;
  }

  /** The flags for `restore` that this machine's restic knows. */
  async restoreFlags(signal: AbortSignal): Promise<string[]> {
    const version = await this.version(signal);
    return RESTORE_FLAGS.filter(({ since }) => !isOlder(version, since)).map(({ flag }) => flag);
  }

  /** Creates the repository. `oldFormat` chooses the format that every version of restic opens. */
  async init(oldFormat: boolean, signal: AbortSignal): Promise<void> {
    const args = ["init"];
    // An old restic knows neither the new format nor this flag.
    if (oldFormat && !isOlder(await this.version(signal), RESTIC.compressing)) {
      args.push("--repository-version", "1");
    }
    await this.command(args, { signal });
  }
}

/** The files that a backup could not read. If none is named in JSON, returns the error lines. */
function unreadable({ unreadFiles, text }: ResticErrors): string[] {
  return unreadFiles.length > 0 ? unreadFiles : text.split("\n").filter((line) => line.trim());
}
