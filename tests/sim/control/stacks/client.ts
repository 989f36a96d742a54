import { FleetError } from "@/src/base/errors.ts";
import type { Backend } from "@/src/api/backend.ts";
import type { DeployAnswer, DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { api } from "../../../scenario/cluster_api.ts";
import type { Managers } from "../managers.ts";

/** Lets virtual time pass until `work` is done. */
export type PassWhile = <T>(work: Promise<T>) => Promise<T>;

/**
 * The real routes for stacks, on the node `nodeId` of a simulated cluster. Time passes only while
 * the leader has a call, so the routes' own waits cannot change a run.
 */
export class StackClient {
  readonly #app: (request: Request) => Promise<Response>;

  /** @param more further parts of the backend, such as the way to the nodes */
  constructor(
    managers: Managers,
    nodeId: string,
    passWhile: PassWhile,
    more: Partial<Backend> = {},
  ) {
    const backend = {
      localState: () => ({ state: "active", nodeId, manager: true }),
      read: (look: (view: unknown, nowMs: number) => unknown) =>
        Promise.resolve({ value: look(managers.truth, managers.clock.now()), stale: false }),
      call: (method: never, args: never) => passWhile(managers.call(method, args)),
      ...more,
    };
    this.#app = api({ backend: backend as unknown as Backend }).app;
  }

  /** @throws FleetError unavailable if the leader was lost, Error for all other refusals */
  async ask<T>(method: string, path: string, body?: unknown): Promise<T> {
    const response = await this.#app(
      new Request(`http://fleet${path}`, {
        method,
        ...(body !== undefined && { body: JSON.stringify(body) }),
        headers: { "content-type": "application/json" },
      }),
    );
    const text = await response.text();
    if (response.ok) return JSON.parse(text || "null");
    const message = `${method} ${path}: ${response.status} ${text}`;
    throw response.status === 503 ? new FleetError("unavailable", message) : new Error(message);
  }

  deploy(stack: string, request: DeployRequest): Promise<DeployAnswer> {
    return this.ask("POST", `/fleet/stacks/${stack}/deploy`, { Resolve: "never", ...request });
  }

  async rollBack(stack: string, From: number): Promise<DeployAnswer> {
    const path = `/fleet/stacks/${stack}/versions/${From}`;
    const { File } = await this.ask<{ File: string }>("GET", path);
    return await this.deploy(stack, { File, From, Prune: true, TimeoutMs: 60_000 });
  }

  cancel(stack: string): Promise<void> {
    return this.ask("POST", `/fleet/stacks/${stack}/cancel`);
  }

  /** Undefined if nothing of the stack is up. */
  async down(stack: string): Promise<Deployment | undefined> {
    const path = `/fleet/stacks/${stack}/down`;
    return (await this.ask<{ Deployment?: Deployment }>("POST", path, {})).Deployment;
  }
}
