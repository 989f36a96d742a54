import {
  failureOf,
  type Operation,
  type OperationRequest,
} from "@/src/features/stacks/operations/operation.model.ts";
import { ApiFailure } from "./api.ts";
import type { Upkeep } from "./stack_upkeep.ts";

type Send = <T>(method: string, path: string, body?: unknown) => Promise<T>;

const RETRY_MS = 1_000;
/** The leader keeps an ended operation for five minutes. */
const MAX_TRIES = 300;

/** The operation of one dialog. A retry continues it until its result is known. */
export class Operator {
  #key = crypto.randomUUID();

  constructor(private readonly send: Send) {}

  /**
   * Has the leader stop, start or restart services, and returns its warnings at the end.
   * @param onDone gets the ids of the services that are done, also before a failure
   * @throws the reason of a failure
   */
  async run(
    Kind: Upkeep,
    ids: readonly string[],
    onDone?: (ids: string[]) => void,
  ): Promise<readonly string[]> {
    const Services = ids.map((ID) => ({ ID, Goal: "started" as const }));
    const request: OperationRequest = { Kind, Services, Key: this.#key };
    let record = await this.send<Operation>("POST", "/api/fleet/operations", request);
    for (;;) {
      onDone?.(record.Services.filter(({ State }) => State === "done").map(({ ID }) => ID));
      if (record.Result !== "running") break;
      record = await this.#nextState(record);
    }
    this.#key = crypto.randomUUID();
    if (record.Result === "failed") throw new Error(failureOf(record));
    return record.Warnings;
  }

  /** Waits for a change of the operation. It goes on without the page, so a lost request is repeated. */
  async #nextState({ ID, Kind, Version }: Operation): Promise<Operation> {
    const path = `/api/fleet/operations/${ID}?after=${Version.Index}`;
    for (let tries = 0; tries < MAX_TRIES; tries++) {
      try {
        return await this.send<Operation>("GET", path);
      } catch (error) {
        if (error instanceof ApiFailure && error.status < 500) throw error;
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
    throw new Error(
      `The ${Kind} has begun, but no manager answers. Check it before you repeat it.`,
    );
  }
}
