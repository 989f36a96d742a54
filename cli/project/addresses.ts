/** Waits for the ports and domains of a stack, and words their addresses. */
import { compareText } from "@/src/base/compare_text.ts";
import { causeSuffix, withCause } from "@/src/base/errors.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { ApiError } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import type { Address, Entrance } from "@/src/features/domains/model/served.ts";
import { servedPorts } from "@/src/model/ports/served_ports.ts";
import { NotConvergedError } from "../exit_codes.ts";
import { AGAIN, poll } from "../poll.ts";
import type { VerbContext } from "../verb.ts";

/** A range of ports would fill the screen. */
const MAX_PER_SERVICE = 8;
/** How long a program gets to open its port, and a new proxy to be pulled and to start. */
const PORT_WAIT_MS = 3_000;
const PROXY_WAIT_MS = 30_000;
const POLL_MS = 250;
const SLOW_POLL_MS = 1_000;
/** Enough failed polls in a row for the election of a leader. */
const MAX_FAILURES = 20;

type Context = Pick<VerbContext, "client" | "env" | "warn">;

export const readEntrances = ({ client }: Context, stack: string): Promise<Entrance[]> =>
  client.get(`/fleet/stacks/${segment(stack)}/entrances`);

/** The service's name in the compose file. */
const keyOf = ({ Name }: Entrance, stack: string): string => Name.slice(stack.length + 1);

interface PortWait {
  /** The services to wait for; all if it is empty. */
  readonly keys: readonly string[];
  readonly timeoutMs: number;
  /** The entrances, if the manager has just checked them. */
  readonly known?: Entrance[] | undefined;
}

/**
 * Waits until the programs of a stack listen on the ports to which their domains lead. Returns the
 * entrances as they are then.
 * @throws NotConvergedError if the judge gives a service up, or the time is over
 */
export function untilPortsOpen(
  context: Context,
  stack: string,
  { keys, timeoutMs, known }: PortWait,
): Promise<Entrance[]> {
  const { env, warn } = context;
  if (known?.every(({ Shut }) => !Shut)) return Promise.resolve(known);
  const beganMs = env.now();
  const toldDomains = new Set<string>();
  const everyMs = () => toldDomains.size > 0 ? SLOW_POLL_MS : POLL_MS;
  return poll(env, { everyMs, maxFailures: MAX_FAILURES }, async () => {
    const entrances = await readEntrances(context, stack);
    const awaited = entrances.filter((one) =>
      keys.length === 0 || keys.includes(keyOf(one, stack))
    );
    const failed = awaited.find(({ Shut }) => Shut?.Failure);
    if (failed) throw new NotConvergedError(`${failed.Name} ${failed.Shut!.Failure}`);
    const [shut] = awaited.flatMap(({ Shut }) => Shut ?? []);
    if (!shut) return entrances;
    const waitedMs = env.now() - beganMs;
    if (waitedMs >= timeoutMs) {
      throw new NotConvergedError(withCause(`${shut.Domain} is not served`, shut.Why));
    }
    if (waitedMs >= PORT_WAIT_MS && !toldDomains.has(shut.Domain)) {
      toldDomains.add(shut.Domain);
      warn(withCause(`Waiting for ${shut.Domain}`, shut.Why));
    }
    return AGAIN;
  });
}

/** Gives the addresses that are on their way a moment, and returns the entrances as they are then. */
export async function afterPending(
  context: Context,
  stack: string,
  entrances: Entrance[],
): Promise<Entrance[]> {
  if (patienceMs(entrances) === 0) return entrances;
  const { env } = context;
  const beganMs = env.now();
  return await poll(env, { everyMs: POLL_MS, maxFailures: MAX_FAILURES }, async () => {
    const present = await readEntrances(context, stack);
    return env.now() - beganMs >= patienceMs(present) ? present : AGAIN;
  });
}

function patienceMs(entrances: readonly Entrance[]): number {
  const addresses = entrances.flatMap(({ Addresses }) => Addresses);
  if (addresses.some(({ IsNew }) => IsNew)) return PROXY_WAIT_MS;
  return addresses.some(({ State }) => State === "pending") ? PORT_WAIT_MS : 0;
}

/** One line for each domain and published port: its address if it is served, and otherwise why not. */
export function addressLines(stack: string, entrances: readonly Entrance[]): string[] {
  const rows = entrances.toSorted((a, b) => compareText(a.Name, b.Name)).flatMap((entrance) =>
    textsOf(entrance).map((text) => ({ key: keyOf(entrance, stack), text }))
  );
  const width = Math.max(0, ...rows.map(({ key }) => key.length));
  return rows.map(({ key, text }) => `  ${key.padEnd(width)}  ${text}`);
}

function textsOf({ Addresses, Notes }: Entrance): string[] {
  const texts = [...new Set([...Addresses.map(addressText), ...Notes])];
  if (texts.length <= MAX_PER_SERVICE) return texts;
  return [...texts.slice(0, MAX_PER_SERVICE), `and ${texts.length - MAX_PER_SERVICE} more`];
}

/** Only a served address is shown as a link. */
function addressText({ Url, State, Why, On }: Address): string {
  const name = Url.replace(/^https?:\/\//, "");
  if (State === "unchecked") return `${name} (not checked)`;
  if (State !== "served") {
    return `${name} is not served${State === "pending" ? " yet" : ""}${causeSuffix(Why)}`;
  }
  return [On ? `${Url} only on ${On.join(", ")}` : Url, Why].filter(Boolean).join(": ");
}

/** Returns when the nodes of the services' tasks lead their ports to them. */
export async function untilServed(
  { client }: Context,
  services: readonly ApiService[],
): Promise<void> {
  const open = services.filter((one) => servedPorts(one).length > 0);
  // A node answers once its rules are written. A refusal means that the service is gone.
  const ask = ({ ID }: ApiService): Promise<unknown> =>
    client.get(`/fleet/services/${segment(ID)}/served`)
      .catch((error: unknown) => error instanceof ApiError ? undefined : Promise.reject(error));
  await Promise.all(open.map(ask));
}
