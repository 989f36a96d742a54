import { FleetError } from "../../base/errors.ts";
import { textOrEmpty } from "../host/maybe_file.ts";
import { labCgroup, labFolder, labId, namespacePrefix, uplinkName } from "./layout.ts";
import { capture, isAlive, signalPid, until } from "./process.ts";

const CGROUPS = "/sys/fs/cgroup";
const NAMESPACES = "/run/netns";
/** Maximum rounds of SIGKILL. One is not enough: a process can fork before the signal arrives. */
const MAX_ROUNDS = 50;
/** The environment variable that marks a lab's processes. Its value is the lab's folder. */
export const LAB_VARIABLE = "FLEET_LAB";

/** The names of a lab's network namespaces, found without the lab's state file. */
function namespacesOf(id: string): string[] {
  try {
    return [...Deno.readDirSync(NAMESPACES)].map((entry) => entry.name)
      .filter((name) => name.startsWith(namespacePrefix(id))).sort();
  } catch {
    return [];
  }
}

/**
 * The link target of `/proc/PID/ns/net` for processes in the named network namespace; undefined if
 * there is no such namespace.
 */
export function namespaceLink(name: string): string | undefined {
  try {
    return `net:[${Deno.statSync(`${NAMESPACES}/${name}`).ino}]`;
  } catch {
    return undefined;
  }
}

/** Processes whose network namespace is one of `links`. */
export function processesInside(links: ReadonlySet<string>): number[] {
  return pids().filter((pid) => links.has(link(pid, "net")));
}

/**
 * Translates `inner`, a pid as seen inside a lab host, to the same process's pid on the real
 * machine. `namespace` is the lab host's network namespace. The pid `likely` is checked first,
 * because a search of all processes takes milliseconds.
 */
export function findInner(namespace: string, inner: number, likely?: number): number | undefined {
  const wanted = namespaceLink(namespace);
  if (wanted === undefined) return undefined;
  const matches = (pid: number) => link(pid, "net") === wanted && innerPid(pid) === inner;
  return likely !== undefined && matches(likely) ? likely : pids().find(matches);
}

/**
 * A process's pid in a host's pid namespace; undefined for processes of the machine and of
 * containers. A container on the host's network has a pid 1, too.
 */
function innerPid(pid: number): number | undefined {
  const numbersOf = (process: number | "self") =>
    /^NSpid:\s+(.+)$/m.exec(textOrEmpty(`/proc/${process}/status`))?.[1]?.split(/\s+/) ?? [];
  const numbers = numbersOf(pid);
  return numbers.length === numbersOf("self").length + 1 ? Number(numbers.at(-1)) : undefined;
}

/**
 * Every process of a lab. Processes are found by the lab's network namespaces, its cgroups or
 * {@link LAB_VARIABLE}, never by program name.
 */
function processesOf(name: string): number[] {
  const id = labId(name);
  const links = new Set(namespacesOf(id).map(namespaceLink).filter((l) => l !== undefined));
  if (links.has(link(Deno.pid, "net"))) {
    throw new FleetError("conflict", `this runs inside lab ${name}: leave its host first`);
  }
  const mark = `${LAB_VARIABLE}=${labFolder(name)}`;
  const cgroup = `${labCgroup(id)}/`;
  return pids().filter((pid) =>
    pid !== Deno.pid &&
    (links.has(link(pid, "net")) || textOrEmpty(`/proc/${pid}/cgroup`).includes(cgroup) ||
      textOrEmpty(`/proc/${pid}/environ`).split("\0").includes(mark))
  ).filter(isAlive);
}

/** Processes in the cgroups below `cgroup`. */
export function processesInCgroup(cgroup: string): number[] {
  return pids().filter((pid) => textOrEmpty(`/proc/${pid}/cgroup`).includes(`${cgroup}/`))
    .filter(isAlive);
}

/**
 * Kills the processes that `find` returns, until it returns none. Thaws what is frozen in `cgroup`,
 * because under cgroup v1 a frozen process cannot end.
 * @throws FleetError timeout if a process cannot be killed
 */
export async function killAll(find: () => number[], cgroup?: string): Promise<void> {
  for (let round = 0; round < MAX_ROUNDS; round++) {
    // Skip zombies: they have already exited, so they need no further signal.
    const found = find().filter(isAlive);
    if (found.length === 0) return;
    for (const pid of found) signalPid(pid, "SIGKILL");
    const haveEnded = () => {
      if (cgroup !== undefined) thaw(`${CGROUPS}/freezer${cgroup}`);
      return !found.some(isAlive);
    };
    await until(`end of processes ${found.join(", ")}`, haveEnded, 10_000, 5);
  }
  throw new FleetError("timeout", `processes keep coming back: ${find().join(", ")}`);
}

function thaw(path: string): void {
  try {
    Deno.writeTextFileSync(`${path}/freezer.state`, "THAWED", { create: false });
    for (const entry of Deno.readDirSync(path)) {
      if (entry.isDirectory) thaw(`${path}/${entry.name}`);
    }
  } catch { /* The cgroup is gone, or the machine has cgroup v2. */ }
}

/** Removes everything that a lab can leave behind, even if the lab was only partly created. */
export async function removeEverything(name: string): Promise<void> {
  const id = labId(name);
  await killAll(() => processesOf(name), labCgroup(id));
  removeCgroup(labCgroup(id));
  await unmountUnder(labFolder(name));
  // Remove the lab's uplink device explicitly, because the kernel removes the devices of a deleted
  // namespace only after a delay.
  if (await exists(`/sys/class/net/${uplinkName(id)}`)) {
    await capture(["ip", "link", "del", uplinkName(id)]);
  }
  await removeNamespaces(namespacesOf(id));
  await Deno.remove(labFolder(name), { recursive: true }).catch((error: unknown) => {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  });
}

export async function removeNamespaces(names: readonly string[]): Promise<void> {
  for (const name of names) {
    const { code, stderr } = await capture(["ip", "netns", "del", name]);
    // `ip netns add` creates a file, then mounts the namespace on it. If it was interrupted in
    // between, there is only the file to remove.
    if (code !== 0 && /Invalid argument/.test(stderr)) await Deno.remove(`${NAMESPACES}/${name}`);
  }
}

/** Whether anything of a lab still exists. */
export async function anythingLeft(name: string): Promise<boolean> {
  const id = labId(name);
  return await exists(labFolder(name)) || namespacesOf(id).length > 0 ||
    await exists(`/sys/class/net/${uplinkName(id)}`) || processesOf(name).length > 0;
}

/**
 * Removes a cgroup and its descendants from every cgroup hierarchy. Cgroups that still contain
 * processes are left in place.
 */
export function removeCgroup(cgroup: string): void {
  const visit = (path: string): void => {
    let entries: Deno.DirEntry[];
    try {
      entries = [...Deno.readDirSync(path)];
    } catch {
      return;
    }
    for (const entry of entries) if (entry.isDirectory) visit(`${path}/${entry.name}`);
    removeFolder(path);
  };
  for (const root of cgroupRoots()) {
    visit(root + cgroup);
    // The parent folder of all labs is removed with the last lab.
    removeFolder(root + cgroup.slice(0, cgroup.indexOf("/", 1)));
  }
}

function cgroupRoots(): string[] {
  try {
    const entries = [...Deno.readDirSync(CGROUPS)].filter((entry) => entry.isDirectory);
    return [CGROUPS, ...entries.map((entry) => `${CGROUPS}/${entry.name}`)];
  } catch {
    return [];
  }
}

function removeFolder(path: string): void {
  try {
    Deno.removeSync(path);
  } catch { /* Missing, or not empty. */ }
}

async function unmountUnder(folder: string): Promise<void> {
  const mounts = textOrEmpty("/proc/self/mountinfo").split("\n");
  const targets = mounts.map((line) => line.split(" ")[4] ?? "")
    .filter((target) => target.startsWith(`${folder}/`));
  for (const target of targets.reverse()) await capture(["umount", "-l", target]);
}

function pids(): number[] {
  return [...Deno.readDirSync("/proc")].filter((entry) => /^\d+$/.test(entry.name))
    .map((entry) => Number(entry.name)).sort((a, b) => a - b);
}

function link(pid: number, namespace: string): string {
  try {
    return Deno.readLinkSync(`/proc/${pid}/ns/${namespace}`);
  } catch {
    return "";
  }
}

async function exists(path: string): Promise<boolean> {
  return await Deno.lstat(path).then(() => true, () => false);
}
