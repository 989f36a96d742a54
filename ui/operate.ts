import {
  failureOf,
  type Operation,
  type OperationRequest,
} from "@/src/features/stacks/operations/operation.model.ts";
import type { Upkeep } from "./stack_upkeep.ts";

type Send = <T>(method: string, path: string, body?: unknown) => Promise<T>;

/**
 * Has the leader stop, start or restart services, and returns its warnings at the end.
 * @param onDone gets the ids of the services that are done, also before a failure
 * @throws the reason of a failure
 */
export async function operate(
  send: Send,
  Kind: Upkeep,
  ids: readonly string[],
  onDone?: (ids: string[]) => void,
): Promise<readonly string[]> {
  const request: OperationRequest = { Kind, Services: ids.map((ID) => ({ ID, Goal: "started" })) };
  let record = await send<Operation>("POST", "/api/fleet/operations", request);
  for (;;) {
    onDone?.(record.Services.filter(({ State }) => State === "done").map(({ ID }) => ID));
    if (record.Result === "done") return record.Warnings;
    if (record.Result === "failed") throw new Error(failureOf(record));
    record = await send("GET", `/api/fleet/operations/${record.ID}?after=${record.Version.Index}`);
  }
}
