import type { Clock } from "@/src/base/clock.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import { findPerson, hasHadAccounts } from "./core/find_person.ts";
import { rolesOf } from "@/src/core/pki/route_roles.ts";
import { decodeFromNode } from "@/src/model/calls/from_agent.ts";
import { obj, opt, str } from "@/src/model/json.ts";
import type { RouteTable } from "@/src/model/calls/rpc.ts";
import { FORMAT } from "@/src/model/upgrade/format.ts";
import { accountForNode } from "@/src/model/upgrade/gate.ts";
import { accountSupport } from "@/src/model/upgrade/levels.ts";
import type { View } from "@/src/model/view.ts";
import type { Manager } from "@/src/roles/manager/manager.ts";
import { NO_ACCOUNTS, storedAddresses } from "@/src/roles/node/identity.ts";
import { callLeader } from "@/src/roles/node/leader_dial.ts";
import type { StateFiles } from "@/src/roles/node/ports.ts";
import type { Running } from "@/src/roles/node/running.ts";
import type { FoundPerson, Proof } from "@/src/model/access/person.ts";

/** The parts of a running node that are needed to find an account. */
type AccountsNode = Pick<Running, "manager" | "dialer" | "identity">;

const ProofBody = obj({ name: opt(str), token: opt(str) });
/** Timeout for a manager's response. The client's request is blocked in the meantime. */
const TIMEOUT_MS = 5_000;
/** How long a worker caches a manager's response about a client. */
const KEPT_MS = 2_000;
/** How often a worker that admits every certificate asks whether that is still right. */
const RECHECK_MS = 30_000;
/** Maximum number of cached responses; the oldest are evicted first. */
const MAX_KEPT = 1_000;

/** A manager's answer when a worker looks up a client's account. */
interface Answer {
  readonly found: FoundPerson | null;
  /** Whether the cluster has ever had an account. */
  readonly some: boolean;
}

/** Finds the accounts of this node's API clients. */
export class Accounts {
  readonly #running: () => AccountsNode | undefined;
  readonly #clock: Clock;
  readonly #files: StateFiles;
  readonly #kept = new Map<
    string,
    { readonly answer: Promise<Answer>; readonly untilMs: number }
  >();
  #cancelRecheck: () => void = () => {};

  constructor(running: () => AccountsNode | undefined, clock: Clock, files: StateFiles) {
    this.#running = running;
    this.#clock = clock;
    this.#files = files;
  }

  /** Keeps a worker's knowledge fresh, because the worker relies on it once the managers are lost. */
  start(): void {
    this.#cancelRecheck = this.#clock.after(RECHECK_MS, () => {
      this.start();
      const running = this.#running();
      if (!running || running.manager || !this.#hadNone(running)) return;
      this.#askLeader(running, { name: "" }).catch(() => {});
    });
  }

  close(): void {
    this.#cancelRecheck();
  }

  /**
   * The account of a client; undefined if it has none.
   * @throws FleetError unavailable when no manager can answer the lookup
   */
  async find(proof: Proof): Promise<FoundPerson | undefined> {
    const running = this.#running();
    if (!running) {
      // While the cluster has no accounts, a node that is locked or starting accepts every client.
      if (this.#files.read(NO_ACCOUNTS) !== undefined) return undefined;
      throw new FleetError("unavailable", "this node's manager does not run");
    }
    const { manager } = running;
    if (manager) {
      // Fast path for clusters without accounts, the common case: skip `read`, which would first
      // contact the other managers.
      if (!hasHadAccounts(manager.store) && this.#hadNone(running)) return undefined;
      const { value, stale } = await manager.read((view) =>
        answerTo(view, proof, this.#clock.now())
      );
      if (!stale) this.#remember(running.identity.nodeId, value.some);
      return value.found ?? undefined;
    }
    try {
      return (await this.#ask(running, proof)).found ?? undefined;
    } catch (error) {
      if (this.#hadNone(running)) return undefined;
      throw new FleetError("unavailable", withCause("no manager answers", error));
    }
  }

  /**
   * Call this after any account has changed, so that `find` stops assuming that the cluster has no
   * accounts.
   */
  begin(): void {
    if (this.#files.read(NO_ACCOUNTS) !== undefined) this.#files.remove(NO_ACCOUNTS);
  }

  /** Asks the leader about a client, unless a recent response is cached. */
  #ask(running: AccountsNode, proof: Proof): Promise<Answer> {
    const key = JSON.stringify([running.identity.nodeId, proof]);
    const now = this.#clock.monotonic();
    const known = this.#kept.get(key);
    if (known && now < known.untilMs) return known.answer;
    const answer = this.#askLeader(running, proof);
    this.#kept.delete(key);
    this.#kept.set(key, { answer, untilMs: now + KEPT_MS });
    for (const oldest of this.#kept.keys()) {
      if (this.#kept.size <= MAX_KEPT) break;
      this.#kept.delete(oldest);
    }
    return answer;
  }

  async #askLeader({ identity, dialer }: AccountsNode, proof: Proof): Promise<Answer> {
    const late = new AbortController();
    const cancel = this.#clock.after(
      TIMEOUT_MS,
      () => late.abort(new FleetError("timeout", `no answer within ${TIMEOUT_MS / 1_000} s`)),
    );
    try {
      const addresses = storedAddresses(identity);
      const limits = { signal: late.signal };
      const body = { ...proof, ...accountSupport(FORMAT) };
      const answer = await callLeader(dialer, addresses, "accounts.find", body, limits) as Answer;
      this.#remember(identity.nodeId, answer.some);
      return answer;
    } finally {
      cancel();
    }
  }

  /**
   * Whether the cluster had no accounts when this node last checked. The result is kept in a file,
   * so that it survives a restart.
   */
  #hadNone({ identity }: AccountsNode): boolean {
    return this.#files.read(NO_ACCOUNTS) === identity.nodeId;
  }

  #remember(nodeId: string, some: boolean): void {
    const had = this.#files.read(NO_ACCOUNTS) === nodeId;
    if (some && had) this.#files.remove(NO_ACCOUNTS);
    if (!some && !had) this.#files.write(NO_ACCOUNTS, nodeId);
  }
}

const answerTo = (view: View, proof: Proof, nowMs: number): Answer => ({
  found: findPerson(view, proof, nowMs) ?? null,
  some: hasHadAccounts(view),
});

/**
 * Registers the leader's route for account lookups. Workers call it to find the account of a client
 * that uses the API over TCP.
 */
export function registerAccountRoute(
  table: RouteTable,
  manager: () => Manager,
  clock: Clock,
): void {
  table.route("accounts.find", rolesOf("accounts.find"), (body, { peer }) => {
    if (!manager().leaderWork) throw new FleetError("unavailable", "this manager does not lead");
    const { name, token } = decodeFromNode(ProofBody, body, "accounts.find");
    const proof = token === undefined ? { name: name ?? "" } : { token };
    const { store } = manager();
    const { found, some } = answerTo(store, proof, clock.now());
    const worker = "nodeId" in peer ? store.get("node", peer.nodeId) : undefined;
    return Promise.resolve({ found: found && accountForNode(worker, found), some });
  });
}
