/**
 * Carries out an operation in the process that has the request. The leader normally does this, but
 * cannot while a manager is too old to store operations.
 */
import type { Backend } from "@/src/api/backend.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import { next } from "@/src/api/routes/next.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { kindOf } from "@/src/base/errors.ts";
import { timeText } from "@/src/model/meta.ts";
import { step, withWarnings, writeFor } from "./core/step.ts";
import { isStop, type NewOperation, type Operation, type Target } from "./operation.model.ts";

/** The most retries of a change that fails because the leader has written to its service. */
const MAX_CONFLICTS = 5;

const POLL_MS = 250;

/**
 * Takes the leader's steps in this process, with a record in memory. Resolves at the end. It reads
 * with the node's rights (`own`), and changes services with the person's rights (`backend`).
 */
export async function carryOut(
  { own, backend }: RouteParts,
  operation: NewOperation,
  signal: AbortSignal,
): Promise<Operation> {
  const CreatedAt = timeText(Date.now());
  let record: Operation = {
    ...operation,
    ID: "",
    Version: { Index: 0 },
    CreatedAt,
    UpdatedAt: CreatedAt,
  };
  while (record.Result === "running") {
    signal.throwIfAborted();
    // `next` waits until a step changes the record, or `POLL_MS` have passed.
    const taken = await next(own, {
      read: (view) => step(view, record, Date.now()),
      isNew: (candidate) => JSON.stringify(candidate.next) !== JSON.stringify(record),
      matters: ({ table }) => table === "task",
      maxWaitMs: POLL_MS,
    }, signal);
    record = taken.next;
    // A step has `renewed` tasks, which start without a change of their service, only if the last
    // old manager was upgraded during this loop. Their services are then changed as a whole.
    const ids = [
      ...taken.writes.map(({ args }) => args.id),
      ...taken.renewed.map(({ ServiceID }) => ServiceID),
    ];
    for (const id of new Set(ids)) {
      const target = record.Services.find(({ ID }) => ID === id)!;
      const warnings = await changeService(backend, record, target, signal);
      if (!isStop(record)) record = withWarnings(record, warnings);
    }
  }
  return record;
}

/** Makes the target's change, and retries after a concurrent write. Returns the warnings. */
async function changeService(
  backend: Backend,
  operation: Operation,
  target: Target,
  signal: AbortSignal,
): Promise<readonly string[]> {
  for (let conflicts = 0;; conflicts++) {
    const { value: write } = await backend.read(
      (view) => writeFor(view, operation, target, lookUp(view, "service", target.ID)),
      signal,
    );
    if (!write) return [];
    try {
      const answer = await backend.call(write.method, write.args, signal);
      return answer?.warnings ?? [];
    } catch (error) {
      if (kindOf(error) !== "out-of-sequence" || conflicts === MAX_CONFLICTS) throw error;
    }
  }
}
