/**
 * How nodes find a manager with a new address when no other manager can tell them. The manager
 * sends datagrams. They prove nothing: a node believes only the certificate at the sender's address.
 */
import { formatHostPort, isIPv4, parseHostPort } from "../../base/addresses.ts";
import { sleep } from "../../base/clock.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import type { Manager } from "../manager/manager.ts";
import { DEFAULT_PORT } from "../../model/nodes/node_ports.ts";
import { hostOf } from "./addresses.ts";
import { type Identity, saveIdentity } from "./identity.ts";
import type { FleetNodeOptions } from "./node_options.ts";
import type { Running } from "./running.ts";

/** Limits one round of announcements. Nodes that return make room for others. */
const MAX_TARGETS = 256;
/** Limits the connections that forged announcements can cause. */
const CHECK_PAUSE_MS = 200;

/** Tells absent nodes where this manager is: at their last addresses, and on its own LAN. */
export async function announceAddress(
  { datagrams }: FleetNodeOptions,
  { clusterId, nodeId, advertiseAddr, nat, places }: Identity,
  { store, runner }: Manager,
): Promise<void> {
  const absent = [...store.all("node")].filter(({ ID, Status, HostnameReleased }) =>
    ID !== nodeId && !HostnameReleased && (runner.leader === "" || Status.State !== "ready")
  );
  if (absent.length === 0) return;
  const { host, port } = parseHostPort(advertiseAddr, DEFAULT_PORT);
  const device = places?.find(({ address }) => address === host)?.name;
  const hosts = new Set([
    isIPv4(host) ? "255.255.255.255" : `ff02::1%${device}`,
    ...absent.slice(0, MAX_TARGETS).flatMap(({ Status }) => Status.Addr ?? []),
  ]);
  await datagrams.send(
    nat ? "0.0.0.0" : host,
    [...hosts].map((host) => ({ host, port: DEFAULT_PORT })),
    `fleet-manager ${clusterId} ${nodeId} ${port}`,
  );
}

/** Listens for announcements between `begin` and `end`. */
export class ManagerSearch {
  readonly #options: FleetNodeOptions;
  readonly #running: () => Running;
  #listening: AbortController | undefined;

  constructor(options: FleetNodeOptions, running: () => Running) {
    this.#options = options;
    this.#running = running;
  }

  begin(): void {
    const { identity, halted } = this.#running();
    if (
      this.#listening || halted ||
      identity.managers.every(({ nodeId }) => nodeId === identity.nodeId)
    ) return;
    const { datagrams, logger } = this.#options;
    const { signal } = this.#listening = new AbortController();
    const at = { host: hostOf(identity.listenAddr), port: DEFAULT_PORT };
    datagrams.listen(at, (text, sender) => this.#heard(text, sender, signal), signal).catch(
      (error: unknown) => {
        if (signal.aborted) return;
        logger.log("debug", `cannot listen for managers with a new address: ${messageOf(error)}`);
        this.end();
      },
    );
  }

  end(): void {
    this.#listening?.abort();
    this.#listening = undefined;
  }

  async #heard(text: string, host: string, signal: AbortSignal): Promise<void> {
    const running = this.#running();
    const { identity, manager } = running;
    const { logger, clock } = this.#options;
    const [, clusterId, nodeId = "", port] = /^fleet-manager (\S+) (\S+) (\d{1,5})$/.exec(text) ??
      [];
    if (clusterId !== identity.clusterId || nodeId === identity.nodeId) return;
    const addr = formatHostPort({ host, port: Number(port) });
    // A removed manager keeps a valid certificate for a while, so only known managers count.
    const known = (manager?.members() ?? identity.managers).find((one) => one.nodeId === nodeId);
    if (!known || known.addr === addr) return;
    try {
      if (await managerAt(this.#options, running, addr) === nodeId && !signal.aborted) {
        noteManager(this.#options, running, { nodeId, addr });
      }
    } catch (error) {
      logger.log("debug", `an announced address is not used: ${messageOf(error)}`);
    }
    await sleep(clock, CHECK_PAUSE_MS, signal);
  }
}

/**
 * Returns the id of this cluster's manager at `addr`. Works with an expired certificate, too.
 * @throws FleetError if there is none
 */
export async function managerAt(
  { network }: FleetNodeOptions,
  { credentials, identity }: Running,
  addr: string,
): Promise<string> {
  const caller = await network.dialAnonymously(addr, credentials.current().caPem);
  caller.close();
  const { peer } = caller;
  if (peer.role === "manager" && peer.clusterId === identity.clusterId) return peer.nodeId;
  throw new FleetError(
    "invalid",
    `${addr} is no manager of this cluster: fleet info on a manager shows its address`,
  );
}

/** Makes this node dial a manager at a checked address. */
export function noteManager(
  { files, logger }: FleetNodeOptions,
  running: Running,
  found: Identity["managers"][number],
): void {
  if (running.halted) throw new FleetError("unavailable", "this node is stopping; try again");
  const { managers } = running.identity;
  const before = managers.find(({ nodeId }) => nodeId === found.nodeId);
  running.identity = {
    ...running.identity,
    managers: [{ ...before, ...found }, ...managers.filter((one) => one !== before)],
  };
  running.manager?.foundAt(found);
  running.renewal.retryNow();
  logger.log("info", "a manager has a new address", { manager: found.nodeId, address: found.addr });
  saveIdentity(files, running.identity);
}
