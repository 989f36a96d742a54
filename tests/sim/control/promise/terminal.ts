/** Sends a person's requests to the real routes on one machine, in virtual time. */
import { setImmediate } from "node:timers";
import type { Backend } from "@/src/api/backend.ts";
import type { ManagerState } from "@/src/model/cluster/manager_state.ts";
import { sleep } from "@/src/base/clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { answerConnection, type HttpAnswer } from "@/src/base/http/answer.ts";
import type { ExchangeRequest } from "@/src/model/calls/exchange.ts";
import { api } from "../../../scenario/cluster_api.ts";
import { answerOf } from "./answers.ts";
import type { Machine } from "./machine.ts";
import type { World } from "./world.ts";
import { withOwnStatuses } from "@/src/core/store/own_statuses.ts";

const LONGEST_REQUEST_MS = 15 * 60_000;

/** A route has answered with an error. */
export class Refusal extends Error {}

export class Terminal {
  readonly #app: (request: Request) => Promise<Response>;
  #machine: Machine;
  /** How many of the request's waits need virtual time. No time passes during its other waits. */
  #waits = 0;

  constructor(private readonly world: World) {
    this.#machine = world.machines[0]!;
    this.#app = api({ backend: this.#backend() }).app;
  }

  /**
   * Makes the runtime's clocks virtual, because routes use them. Returns a function that undoes it.
   */
  takeOverClocks(): () => void {
    const { time } = this.world;
    const real = { now: Date.now, timeout: AbortSignal.timeout, setTimeout };
    Date.now = () => this.#machine.clock.now();
    AbortSignal.timeout = (ms) => {
      const limit = new AbortController();
      time.after(ms, () => limit.abort(new DOMException("timed out", "TimeoutError")));
      return limit.signal;
    };
    const setVirtualTimeout = (run: () => void, ms = 0) =>
      void this.#wait(sleep(time, ms)).then(run);
    Object.assign(globalThis, { setTimeout: setVirtualTimeout });
    return () => {
      Date.now = real.now;
      AbortSignal.timeout = real.timeout;
      Object.assign(globalThis, { setTimeout: real.setTimeout });
    };
  }

  /** @throws Refusal */
  async ask<T>(machine: Machine, method: string, path: string, body?: unknown): Promise<T> {
    const { world } = this;
    this.#machine = machine;
    if (method !== "GET") world.trace(`${machine.name}$ ${path} ${JSON.stringify(body ?? {})}`);
    const request = new Request(`http://fleet${path}`, {
      method,
      ...(method !== "GET" && { body: JSON.stringify(body ?? {}) }),
      headers: { "content-type": "application/json" },
    });
    const answer = this.#app(request).then(async (response) => ({
      isOk: response.ok,
      value: JSON.parse(await response.text() || "null"),
    }));
    const { isOk, value } = await this.#passWhile(answer);
    if (isOk) return value;
    world.trace(`refused: ${value.message}`);
    throw new Refusal(value.message);
  }

  async #passWhile<T>(work: Promise<T>): Promise<T> {
    const { time } = this.world;
    const endMs = time.now() + LONGEST_REQUEST_MS;
    let isOver = false;
    work.finally(() => isOver = true).catch(() => {});
    while (!isOver) {
      if (this.#waits === 0) await new Promise((resolve) => setImmediate(resolve));
      else await time.pass(endMs - time.now(), () => isOver || this.#waits === 0);
      if (time.now() >= endMs) throw new Error("a request does not end");
    }
    return await work;
  }

  #wait<T>(work: Promise<T>): Promise<T> {
    this.#waits++;
    return work.finally(() => this.#waits--);
  }

  #backend(): Partial<Backend> {
    const { quorum, managers } = this.world;
    return {
      localState: () => ({
        state: "active",
        nodeId: this.#machine.id,
        manager: quorum.memberOn(this.#machine) !== undefined,
        nodeAddr: this.#machine.address,
        error: "",
        remoteManagers: [],
      }),
      managerState: () => this.managersSeenBy(this.#machine),
      managersHeard: async () =>
        this.managersSeenBy(quorum.hasLeader(this.#machine) ? quorum.leader! : this.#machine),
      read: async (read) => {
        const member = quorum.memberOn(this.#machine);
        if (!member) throw new FleetError("unavailable", "this node is no manager");
        quorum.replicate();
        const stale = !quorum.hasLeader(this.#machine);
        const nowMs = member.clock.now();
        const own = stale ? this.#machine.node.agent?.waitingStatuses() : undefined;
        return { value: read(withOwnStatuses(member.store, own, nowMs), nowMs), stale };
      },
      call: async (method, args) => {
        if (!quorum.hasLeader(this.#machine)) throw new FleetError("unavailable", "no leader");
        return await this.#wait(managers.call(method, args));
      },
      watch: (listener) => managers.truth.onApply(listener),
      exchange: async (request, signal) =>
        answerConnection(await this.#wait(this.#exchange(request, signal))),
    };
  }

  managersSeenBy(machine: Machine): ManagerState {
    const { world, world: { quorum } } = this;
    const managers = quorum.managers.map((other) => ({
      nodeId: other.id,
      addr: other.address,
      reachable: other.hasAgent && world.reaches(machine, other),
      voter: true,
    }));
    const leaderId = quorum.hasLeader(machine) ? quorum.leader!.id : "";
    return { leaderId, managers, silentNodes: quorum.memberOn(machine)?.work?.silentNodes ?? [] };
  }

  /** The node's whole answer. */
  async #exchange(
    { nodeId = "", path }: ExchangeRequest,
    signal: AbortSignal,
  ): Promise<HttpAnswer> {
    const node = this.world.machineOfNode(nodeId);
    if (node?.id !== nodeId || !this.world.quorum.hasLeader(node)) {
      throw new FleetError("unavailable", `${nodeId} does not answer`);
    }
    const answer = answerOf(node, path, signal);
    const chunks = await Array.fromAsync(answer.body);
    async function* body() {
      yield* chunks;
    }
    return { ...answer, body: body() };
  }
}
