import { FleetError, messageOf } from "../../base/errors.ts";
import { labFolder, MAX_SLOT, nameFlag, stateFolder, uplinkName } from "./layout.ts";
import { withFileLock } from "./lock.ts";
import { must } from "./process.ts";
import type { RouterSpec } from "./topology.ts";

/** The properties of a lab that cannot be derived from its name, stored in `lab.json`. */
export interface LabState {
  readonly format: 1;
  /** The third octet of the lab's addresses. */
  readonly slot: number;
  readonly hosts: number;
  /** The command that starts fleet; empty in a lab without agents. */
  readonly binary: readonly string[];
  readonly agentArgs: readonly string[];
  /**
   * Engine folders, assigned to the hosts round-robin; missing or empty if the hosts use the
   * machine's own engine.
   */
  readonly engines?: readonly string[];
  readonly routers?: readonly RouterSpec[];
  readonly ipv6?: boolean;
}

/**
 * The lock that is held while a lab chooses its subnet. The lock is machine-wide, because labs in
 * different state folders share the machine's subnets.
 */
const CLAIM_LOCK = "/run/lock/fleet-lab.lock";
const CLAIM_TIMEOUT_MS = 10_000;
/**
 * How long to wait for a lab's lock. Creating a lab holds the lock for a few seconds, and a command
 * that removes the lab must be able to wait that long.
 */
const USE_TIMEOUT_MS = 20_000;

/**
 * Prevents two processes from creating or removing labs of the same name at once.
 * @throws FleetError conflict
 */
export async function withLab<T>(
  name: string,
  work: () => Promise<T>,
  timeoutMs = USE_TIMEOUT_MS,
): Promise<T> {
  await Deno.mkdir(stateFolder(), { recursive: true, mode: 0o755 });
  try {
    return await withFileLock(`${stateFolder()}/.${name}.lock`, `lab ${name}`, timeoutMs, work);
  } finally {
    // Removing the folder fails while it contains other labs, so only the last lab removes it.
    await Deno.remove(stateFolder()).catch(() => {});
  }
}

/**
 * Chooses the lowest free subnet, writes the state and calls `occupy`, which gives the machine an
 * address in this subnet. From then on, other labs see that the subnet is in use.
 */
export async function claim(
  name: string,
  wanted: Omit<LabState, "format" | "slot">,
  occupy: (state: LabState) => Promise<void>,
): Promise<LabState> {
  await Deno.mkdir("/run/lock", { recursive: true });
  return await withFileLock(CLAIM_LOCK, "the choice of subnets", CLAIM_TIMEOUT_MS, async () => {
    const state: LabState = { format: 1, slot: await freeSlot(name), ...wanted };
    await Deno.mkdir(labFolder(name), { mode: 0o711 });
    await writeState(name, state);
    await occupy(state);
    return state;
  });
}

/**
 * @throws FleetError not-found if the lab does not exist
 * @throws FleetError corrupt if the lab's `lab.json` is missing or invalid
 */
export function readState(name: string): LabState {
  const path = `${labFolder(name)}/lab.json`;
  const remove = `fleet lab down${nameFlag(name)} removes it`;
  let text: string;
  try {
    text = Deno.readTextFileSync(path);
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
    if (labNames().includes(name)) {
      throw new FleetError("corrupt", `the start of lab ${name} was interrupted: ${remove}`);
    }
    throw new FleetError(
      "not-found",
      `there is no lab "${name}"; fleet lab up${nameFlag(name)} makes one`,
    );
  }
  try {
    const state = JSON.parse(text) as LabState;
    if (state.format !== 1) throw new Error(`format ${state.format} is unknown`);
    return state;
  } catch (error) {
    throw new FleetError("corrupt", `${path} is damaged (${messageOf(error)}): ${remove}`);
  }
}

/** Names of the labs in the state folder, sorted. */
export function labNames(): string[] {
  try {
    return [...Deno.readDirSync(stateFolder())]
      .filter((entry) => entry.isDirectory && !entry.name.startsWith("."))
      .map((entry) => entry.name).sort();
  } catch {
    return [];
  }
}

async function writeState(name: string, state: LabState): Promise<void> {
  const path = `${labFolder(name)}/lab.json`;
  await Deno.writeTextFile(`${path}.new`, JSON.stringify(state, null, 2));
  await Deno.rename(`${path}.new`, path);
}

/** The lowest subnet that no address and no route of this machine uses. */
async function freeSlot(name: string): Promise<number> {
  const routes = await must(["ip", "-4", "route", "show", "table", "all"]);
  for (let slot = 0; slot <= MAX_SLOT; slot++) {
    const taken = routes.split("\n").some((line) =>
      line.includes(` 10.77.${slot}.`) || line.startsWith(`10.77.${slot}.`)
    );
    if (!taken) return slot;
  }
  throw new FleetError(
    "unavailable",
    `no subnet in 10.77.0.0/16 is free for lab ${name} (device ${uplinkName("…")}): remove a lab`,
  );
}
