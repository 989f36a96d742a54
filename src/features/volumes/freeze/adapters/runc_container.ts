/**
 * Finds what is behind a running container on this machine: its shim, runc's state file and its
 * cgroup. The shim is containerd's process for one container. It starts runc for each request of
 * the engine, and is the parent of the container's first process and of each `exec`.
 */

/** The unit of the times in `/proc/PID/stat`. */
const TICK_MS = 10;

export interface RuncContainer {
  readonly id: string;
  readonly pid: number;
  readonly shimPid: number;
  /** runc reads this file first, whatever it is asked to do with the container. */
  readonly stateFile: string;
  /** The cgroup's `cgroup.freeze` or, with cgroup v1, its `freezer.state`. */
  readonly freezerFile: string;
}

/** What a container's shim runs beside the container's first process. */
export interface ShimWork {
  /** The command lines of the runc processes. */
  readonly requests: string[][];
  /** The ages of the programs that an `exec` has started, such as a health check. */
  readonly execAgesMs: number[];
}

interface RuncState {
  readonly init_process_pid: number;
  readonly cgroup_paths: Readonly<Record<string, string>>;
}

/**
 * Returns undefined if the container has ended, has another runtime than runc, or is out of this
 * process's sight.
 * @param pid the container's first process, according to the engine
 */
export function findRuncContainer(id: string, pid: number): RuncContainer | undefined {
  try {
    const shimPid = readStat(pid)!.parentPid;
    // The shim works in the container's bundle, whose path ends with `NAMESPACE/ID`.
    const bundle = Deno.readLinkSync(`/proc/${shimPid}/cwd`);
    const { root } = JSON.parse(Deno.readTextFileSync(`${bundle}/options.json`));
    const stateFile = `${root}/${bundle.split("/").at(-2)}/${id}/state.json`;
    const state: RuncState = JSON.parse(Deno.readTextFileSync(stateFile));
    if (state.init_process_pid !== pid) return undefined;
    const freezerFile = freezerFileOf(state.cgroup_paths);
    Deno.openSync(freezerFile, { write: true }).close();
    return { id, pid, shimPid, stateFile, freezerFile };
  } catch {
    return undefined;
  }
}

/** `paths` has the container's cgroup folder for each controller. That of cgroup v2 has no name. */
function freezerFileOf(paths: RuncState["cgroup_paths"]): string {
  return paths.freezer ? `${paths.freezer}/freezer.state` : `${paths[""]}/cgroup.freeze`;
}

/** Looks at all processes once, because not every kernel lists the children of a process. */
export function readShimWork(containers: readonly RuncContainer[]): Map<string, ShimWork> {
  const work = new Map<string, ShimWork>(
    containers.map(({ id }) => [id, { requests: [], execAgesMs: [] }]),
  );
  const uptimeMs = parseFloat(readOrEmpty("/proc/uptime")) * 1_000;
  for (const { name } of Deno.readDirSync("/proc")) {
    const pid = Number(name);
    const stat = pid > 0 ? readStat(pid) : undefined;
    const container = containers.find(({ shimPid }) => shimPid === stat?.parentPid);
    if (!stat || !container || pid === container.pid) continue;
    const { requests, execAgesMs } = work.get(container.id)!;
    const isInContainer = readOrEmpty(`/proc/${pid}/cgroup`).includes(container.id);
    if (isInContainer) execAgesMs.push(uptimeMs - stat.startedMs);
    else requests.push(readOrEmpty(`/proc/${pid}/cmdline`).split("\0"));
  }
  return work;
}

/** See proc_pid_stat(5). `startedMs` counts from the boot. */
function readStat(pid: number): { parentPid: number; startedMs: number } | undefined {
  const text = readOrEmpty(`/proc/${pid}/stat`);
  if (text === "") return undefined;
  // The program's name can contain spaces and brackets.
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return { parentPid: Number(fields[1]), startedMs: Number(fields[19]) * TICK_MS };
}

/** A process can end at any time. */
function readOrEmpty(path: string): string {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return "";
  }
}
