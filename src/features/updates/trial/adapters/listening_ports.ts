/**
 * Reads from `/proc` the ports on which a container's own processes listen, so that a safe update
 * can compare the new version with the old one. Containers can share a network, so a socket counts
 * only if a process of this container has it open.
 */
import { type EngineApi, engineGet } from "@/src/adapters/docker/engine.ts";
import { LISTEN, parseSockets } from "@/src/adapters/host/connections.ts";
import { MAX_PORTS, type OwnPorts } from "../../job/model/update_calls.ts";

/**
 * Linux picks random ports from here on. Such a port differs with each start, so it counts only if
 * the container exposes it.
 */
const FIRST_RANDOM_PORT = 32_768;
/** The kernel's state of a UDP socket that accepts packets from anybody. */
const UNCONNECTED = 0x07;
const SOCKET_TABLES = [
  { table: "tcp", protocol: "tcp", serverState: LISTEN },
  { table: "tcp6", protocol: "tcp", serverState: LISTEN },
  { table: "udp", protocol: "udp", serverState: UNCONNECTED },
  { table: "udp6", protocol: "udp", serverState: UNCONNECTED },
];

const MAX_PROCESSES = 20_000;
/**
 * Only the first processes of a container, and the first files of each, are read. That is enough,
 * because a server opens its ports before it has many files or children.
 */
const MAX_OWN_PROCESSES = 200;
const MAX_FILES = 1_000;

interface Container {
  readonly Id: string;
  readonly State: { readonly Pid: number };
  readonly Config: { readonly ExposedPorts?: object | null };
}

/** Undefined if the container does not run. */
export async function readOwnPorts(
  engine: EngineApi,
  container: string,
  signal: AbortSignal,
): Promise<OwnPorts | undefined> {
  const path = `/containers/${encodeURIComponent(container)}/json`;
  const { Id, State, Config } = await engineGet<Container>(engine, path, signal);
  if (!State.Pid) return undefined;
  const Exposed = Object.keys(Config.ExposedPorts ?? {});
  const Listening = (await portsOf(State.Pid, await processesOf(Id)))
    .filter((port) => parseInt(port) < FIRST_RANDOM_PORT || Exposed.includes(port));
  return {
    Listening: Listening.slice(0, MAX_PORTS),
    Exposed: Exposed.slice(0, MAX_PORTS),
  };
}

/** Empty for a missing file: a process can end while it is read, and Linux may lack IPv6. */
const textOf = (path: string): Promise<string> => Deno.readTextFile(path).catch(() => "");

async function namesIn(folder: string, limit: number): Promise<string[]> {
  const names: string[] = [];
  try {
    for await (const { name } of Deno.readDir(folder)) {
      names.push(name);
      if (names.length === limit) break;
    }
  } catch { /* The process has ended. */ }
  return names;
}

interface Process {
  readonly pid: string;
  /** The text of `/proc/PID/cgroup`. */
  readonly groups: string;
}

async function readProcesses(): Promise<Process[]> {
  const pids = (await namesIn("/proc", MAX_PROCESSES)).filter((name) => /^\d+$/.test(name));
  const processes: Process[] = [];
  for (const pid of pids) processes.push({ pid, groups: await textOf(`/proc/${pid}/cgroup`) });
  return processes;
}

/** A trial asks about all containers of its app at once, so they share one reading. */
let reading: Promise<Process[]> | undefined;

/** The pids of a container. Each cgroup driver puts the container's id into its group's name. */
async function processesOf(id: string): Promise<string[]> {
  reading ??= readProcesses().finally(() => reading = undefined);
  const own = (await reading).filter(({ groups }) => groups.includes(id));
  return own.slice(0, MAX_OWN_PROCESSES).map(({ pid }) => pid);
}

/** The ports of these processes in the network of process `networkPid`, such as `80/tcp`. */
export async function portsOf(networkPid: number, pids: readonly string[]): Promise<string[]> {
  const openFiles = await openFilesOf(pids);
  // The kernel takes several milliseconds to list a TCP table, even an empty one.
  if (!openFiles.values().some((file) => file.startsWith("socket:"))) return [];
  const ports = new Set<string>();
  for (const { table, protocol, serverState } of SOCKET_TABLES) {
    const sockets = parseSockets(await textOf(`/proc/${networkPid}/net/${table}`));
    for (const { port, state, inode } of sockets) {
      const isOwn = openFiles.has(`socket:[${inode}]`);
      if (state === serverState && isOwn) ports.add(`${port}/${protocol}`);
    }
  }
  return [...ports].sort((a, b) => parseInt(a) - parseInt(b));
}

/** The targets of the processes' file descriptors. A socket appears as `socket:[INODE]`. */
async function openFilesOf(pids: readonly string[]): Promise<Set<string>> {
  const files = new Set<string>();
  for (const pid of pids) {
    const descriptors = await namesIn(`/proc/${pid}/fd`, MAX_FILES);
    const links = descriptors.map((fd) => Deno.readLink(`/proc/${pid}/fd/${fd}`).catch(() => ""));
    for (const link of await Promise.all(links)) files.add(link);
  }
  return files;
}
