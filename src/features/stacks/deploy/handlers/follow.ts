/**
 * Long polls for clients that follow a stack. The client sends what it has last seen as `after`,
 * and gets an answer when that changes, or after a time limit.
 */
import type { Backend } from "@/src/api/backend.ts";
import { next } from "@/src/api/routes/next.ts";
import { FleetError } from "@/src/base/errors.ts";
import { fnv32 } from "@/src/base/fnv.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { View } from "@/src/model/view.ts";
import { withOneOffs } from "../../records/core/stack_services.ts";
import type { Deployment } from "../../records/model/stack.ts";

/**
 * Returns a deployment's record as soon as its version index is above `after`, or at once if
 * `after` is undefined.
 * @throws FleetError not-found
 */
export async function nextRecord(
  backend: Backend,
  id: string,
  after: number | undefined,
  signal: AbortSignal,
): Promise<Deployment> {
  const record = await next(backend, {
    read: (view) => view.get("deployment", id),
    isNew: (current) => !current || after === undefined || current.Version.Index > after,
    matters: ({ table, object }) => table === "deployment" && object.ID === id,
  }, signal);
  if (record) return record;
  throw new FleetError("not-found", `the deployment ${id} is not kept: see fleet stack history`);
}

/**
 * Returns the stack's "mark" as soon as it differs from `after`. The mark is a hash that changes
 * with each change of the stack's services and tasks.
 */
export function nextMark(
  backend: Backend,
  stack: string,
  after: number | undefined,
  signal: AbortSignal,
): Promise<number> {
  return next(backend, {
    read: (view) => markOf(view, stack),
    isNew: (mark) => mark !== after,
    matters({ table, object }) {
      if (table === "service") return object.Spec.Labels?.[STACK_LABEL] === stack;
      return table === "task" && object.ServiceAnnotations?.Labels?.[STACK_LABEL] === stack;
    },
  }, signal);
}

/** A sum of hashes, so that the order of the services and tasks does not matter. */
function markOf(view: View, stack: string): number {
  const objects = withOneOffs(view, stack).flatMap((
    service,
  ) => [service, ...view.tasksOfService(service.ID)]);
  return objects.reduce((sum, { ID, Version }) => sum + fnv32(`${ID} ${Version.Index}`), 0);
}
