/**
 * Creates the record in which the leader tracks a deployment. A stack has at most one open
 * deployment, so a new one ends the last.
 */
import type { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import { storeStack } from "../../records/core/data_list.ts";
import { advance } from "./deployment_step.ts";
import { DEFAULT_TIMEOUT_MS, type Deployment, type StackData } from "../../records/model/stack.ts";
import { giveUp } from "../../operations/core/records.ts";
import { currentDeployment } from "../../versions/model/stack_lookups.ts";
import { putDeployment } from "../../records/core/deployment_job.ts";
import { downId, findOperation } from "../../operations/operation.model.ts";

const MAX_TIMEOUT_MS = 7 * 24 * 3_600_000;

type NewDeployment = Omit<Deployment, "Version" | "CreatedAt" | "UpdatedAt">;

/** A record that has just begun, with `settings` in place of the defaults. */
export function newDeployment(
  tx: Transaction,
  Stack: string,
  settings: Partial<NewDeployment> = {},
): Omit<NewDeployment, "ID"> {
  const TimeoutMs = Math.min(settings.TimeoutMs ?? DEFAULT_TIMEOUT_MS, MAX_TIMEOUT_MS);
  const Until = timeText(tx.nowMs + TimeoutMs);
  const defaults = { Step: "judge", Result: "deploying", Goal: "stable", Services: [] } as const;
  return { Stack, ...defaults, ...settings, TimeoutMs, Until };
}

/**
 * Makes `record` the stack's open deployment, and judges it a first time. So a deployment that has
 * changed nothing can have its result at once.
 * @param Data the volumes and folders that the stack records as the sources of its mounts
 * @returns the record as it is stored
 */
export function openDeployment(
  tx: Transaction,
  record: NewDeployment,
  Data: readonly StackData[] = [],
): Deployment {
  endLastDeployment(tx, record);
  if (record.Step !== "stop") endRemoval(tx, record.Stack);
  storeStack(tx, record.Stack, { Data, Current: record.ID });
  putDeployment(tx, record);
  advance(tx, record.ID);
  return tx.get("deployment", record.ID)!;
}

function endLastDeployment(tx: Transaction, next: NewDeployment): void {
  const last = currentDeployment(tx, next.Stack);
  if (!last || last.Step === "done") return;
  const isTakenDown = next.Step === "stop" && last.Step !== "stop";
  const ending = isTakenDown ? "interrupted" : "replaced";
  const Result = last.Result === "deploying" ? ending : last.Result;
  putDeployment(tx, { ...last, Step: "done", Result });
}

/** A `fleet down` that still removes services one by one must not remove the new ones. */
function endRemoval(tx: Transaction, stack: string): void {
  const removal = findOperation(tx, downId(stack));
  if (removal?.Result === "running") giveUp(tx, removal, `${stack} was deployed meanwhile`);
}
