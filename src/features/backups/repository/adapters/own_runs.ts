/**
 * Notes which processes were this node's runs of restic, and ends them. A lock names its holder
 * only by a host name and a process id, and two machines can have the same host name.
 */

/** No run lasts this long. */
const KEEP_MS = 30 * 24 * 60 * 60_000;
/** A note is written just after its process has started, and a slow disk can delay it. */
const NOTE_DELAY_MS = 60_000;
/** Grace period in which restic can remove its lock after being told to exit. */
const END_MS = 10_000;

const folderIn = (cache: string): string => `${cache}/runs`;

/**
 * Notes a run so that the note outlasts a power cut. Never throws: without the note, the lock of a
 * killed run only stays longer.
 */
export async function noteRun(cache: string, pid: number): Promise<void> {
  try {
    await Deno.mkdir(folderIn(cache), { recursive: true, mode: 0o700 });
    using note = await Deno.create(`${folderIn(cache)}/${pid}`);
    using folder = await Deno.open(folderIn(cache));
    await Promise.all([note.sync(), folder.sync()]);
    for await (const { name } of Deno.readDir(folderIn(cache))) {
      if (Date.now() - await notedMs(cache, Number(name)) > KEEP_MS) await forgetRun(cache, name);
    }
  } catch {
    // The disk may be full.
  }
}

/** Forgets a run that has left no lock. */
export const forgetRun = (cache: string, pid: number | string): Promise<void> =>
  Deno.remove(`${folderIn(cache)}/${pid}`).catch(() => {});

/** Whether a run of this node had this process id at that time, and may have left a lock. */
export const wasOwnRun = async (cache: string, pid: number, atMs: number): Promise<boolean> =>
  await notedMs(cache, pid) - NOTE_DELAY_MS <= atMs;

/** Infinite without a note. */
const notedMs = (cache: string, pid: number): Promise<number> =>
  Deno.stat(`${folderIn(cache)}/${pid}`).then(({ mtime }) => Number(mtime), () => Infinity);

/** Whether the process is a restic that uses this cache. */
export function isRunning(cache: string, pid: number): boolean {
  try {
    const words = Deno.readTextFileSync(`/proc/${pid}/cmdline`).split("\0");
    return words[1] === "--cache-dir" && words[2] === cache;
  } catch {
    return false;
  }
}

/**
 * Kills all restic processes that use this cache. The agent calls this at its start, when any such
 * process is left from its last run. Finds none on systems without /proc.
 */
export function endOrphans(cache: string): void {
  let found: Deno.DirEntry[] = [];
  try {
    found = [...Deno.readDirSync("/proc")].filter(({ name }) => /^\d+$/.test(name));
  } catch {
    return;
  }
  for (const { name } of found) {
    try {
      if (isRunning(cache, Number(name))) Deno.kill(Number(name), "SIGKILL");
    } catch {
      // The process has ended meanwhile.
    }
  }
}

/**
 * Makes restic end when `signal` is aborted. SIGINT lets restic remove its lock; SIGKILL follows
 * after {@link END_MS}. Call the returned function when restic has ended.
 */
export function stopWith(signal: AbortSignal, child: Deno.ChildProcess): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const kill = (how: Deno.Signal) => {
    try {
      child.kill(how);
    } catch {
      // The process has ended already.
    }
  };
  const stop = () => {
    kill("SIGINT");
    timer = setTimeout(() => kill("SIGKILL"), END_MS);
  };
  signal.addEventListener("abort", stop, { once: true });
  return () => {
    signal.removeEventListener("abort", stop);
    clearTimeout(timer);
  };
}
