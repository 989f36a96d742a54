/** Whether a process and its children work, by the kernel's counters. */

/**
 * The least rise between two samples that counts as work. A program that hangs still prints its
 * status and runs its timers. `ticks` are hundredths of a second.
 */
const WORK = { bytes: 32 * 1024, ticks: 100, wakeUps: 20 };
const MAX_PROCESSES = 64;

type Counters = typeof WORK;

/** Empty if the process has ended. */
const proc = (path: string): Promise<string> => Deno.readTextFile(`/proc/${path}`).catch(() => "");
const field = (text: string, name: string): number =>
  Number(new RegExp(`^${name}:?\\s+(\\d+)`, "m").exec(text)?.[1] ?? 0);

async function countersOf(pid: string): Promise<Counters> {
  const [io, stat, status] = [
    await proc(`${pid}/io`),
    await proc(`${pid}/stat`),
    await proc(`${pid}/status`),
  ];
  const sum = (values: number[]) => values.reduce((all, value) => all + value, 0);
  // `sync` only waits while the kernel writes. A sixteenth of a page outweighs the logs of idle apps.
  const flushed = stat.includes("(sync)") ? field(await proc("vmstat"), "nr_written") * 256 : 0;
  return {
    bytes: flushed +
      sum(["rchar", "wchar", "read_bytes", "write_bytes"].map((name) => field(io, name))),
    ticks: sum(stat.slice(stat.lastIndexOf(")") + 2).split(" ").slice(11, 15).map(Number)),
    // Listing a network share moves no bytes. A runtime with threads also wakes up when it is idle.
    wakeUps: field(status, "Threads") === 1 ? field(status, "voluntary_ctxt_switches") : 0,
  };
}

/** The ids of the process and its descendants. Not every kernel has the file `children`. */
async function familyOf(root: number): Promise<string[]> {
  const children = new Map<string, string[]>();
  for await (const { name } of Deno.readDir("/proc")) {
    if (!/^\d+$/.test(name)) continue;
    const parent = String(field(await proc(`${name}/status`), "PPid"));
    children.set(parent, [...children.get(parent) ?? [], name]);
  }
  const family = [String(root)];
  for (const pid of family) {
    if (family.length < MAX_PROCESSES) family.push(...children.get(pid) ?? []);
  }
  return family;
}

/** Returns a function that says whether the process has worked since its last call. */
export function workSampler(root: number): () => Promise<boolean> {
  const last = new Map<string, Counters>();
  const hasWorked = async (pid: string) => {
    const [before, now] = [last.get(pid), await countersOf(pid)];
    last.set(pid, now);
    return (["bytes", "ticks", "wakeUps"] as const).some((key) =>
      now[key] - (before?.[key] ?? 0) >= WORK[key]
    );
  };
  return async () => {
    if (await hasWorked(String(root))) return true;
    const family = await familyOf(root);
    for (const pid of last.keys()) if (!family.includes(pid)) last.delete(pid);
    return (await Promise.all(family.slice(1).map(hasWorked))).includes(true);
  };
}
