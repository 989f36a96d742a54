/**
 * Checks a request to stop, start or restart services, and turns it into an "operation": a record
 * that lists the services (its "targets") in the order of their dependencies. The leader stores the
 * record, and changes one target after another.
 */
import { authorised } from "@/src/core/access/changes.ts";
import { lookUp } from "@/src/api/routes/lookup.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError } from "@/src/base/errors.ts";
import { checkManagersKnow } from "@/src/core/control/manager_versions.ts";
import { dependencyGroups, needsAmong } from "@/src/model/services/dependencies.ts";
import { isJobMode, modeOf } from "@/src/model/services/service.ts";
import { checkNotHeld } from "@/src/model/stacks/stack_hold.ts";
import type { View } from "@/src/model/view.ts";
import { managersOperate, OPERATIONS_LEVEL, writeFor } from "../core/step.ts";
import { isStop, type NewOperation, type Operation, type Target } from "../model/operation.ts";
import { updateFor } from "../model/operation_spec.ts";
import { refusePaused } from "../calls/paused.ts";
import { readAs } from "../../request/handlers/read_as.ts";
import { graceFor, type Request } from "../core/grace_period.ts";
import { carryOut } from "./carry_out.ts";
import { seenBy } from "@/src/api/sight/narrowed_view.ts";

/** The record must fit in an entry of the log, beside the changes of a step. */
const MAX_RECORD_CHARS = 500_000;

/**
 * Begins an operation, and returns its record for the client to follow. If a manager is too old,
 * this returns only once the operation has ended.
 * @throws FleetError not-found, invalid, forbidden, unavailable: all before the first change
 */
export async function operate(
  parts: RouteParts,
  request: Request,
  signal: AbortSignal,
): Promise<Operation> {
  const { operation, leaderCarriesOut } = await readAs(parts, (view) => ({
    operation: planOperation(view, parts, request),
    leaderCarriesOut: managersOperate(view),
  }), signal);
  if (request.Kind === "start") {
    await refusePaused(parts.own, operation.Services.map(({ ID }) => ID), signal);
  }
  if (!leaderCarriesOut) return await carryOut(parts, operation, signal);
  // This call is not audited, because the audit log gets the change of each service.
  return await parts.unaudited.call("stack.operate", operation, signal);
}

/**
 * Makes the operation's first record, and checks the person's rights. For a `down`, which removes
 * the services, the caller must check the rights itself.
 */
export function planOperation(view: View, parts: RouteParts, request: Request): NewOperation {
  // `graceFor` decides about `GraceSeconds` and `Kills`, so the request's values are left out here.
  const { Services: entries, GraceSeconds: _, Kills: __, ...options } = request;
  const seen = seenBy(view, parts.person);
  const find = (reference: string) => view.get("service", lookUp(seen, "service", reference).ID)!;
  const entryOf = new Map(entries.map((entry) => [find(entry.ID), entry]));
  const serviceNamed = (name: string) => view.byName("service", name);
  // Each group depends only on earlier groups. A stop takes them in the opposite order.
  const groups = dependencyGroups([...entryOf.keys()], serviceNamed);
  const services = (isStop(request) ? groups.reverse() : groups).flat();
  const operation: NewOperation = {
    ...options,
    Actor: parts.actor,
    Via: parts.own.localState().nodeId,
    Result: "running",
    Services: [],
    ...graceFor(view, parts, request, services),
  };
  const needsCheck = request.Kind !== "wait" && request.Kind !== "down";
  const targets = [...needsAmong(services, serviceNamed)].map(([service, Needs]): Target => {
    const target: Target = {
      ...entryOf.get(service),
      ID: service.ID,
      Name: service.Spec.Name!,
      Needs,
      State: "queued",
    };
    return needsCheck ? checkedTarget(view, parts, operation, target) : target;
  });
  if (JSON.stringify(targets).length > MAX_RECORD_CHARS) {
    throw new FleetError(
      "invalid",
      `these services are too many for one ${request.Kind}: name some of them`,
    );
  }
  return { ...operation, Services: targets };
}

/**
 * Checks that the person may change the service. The check runs even if the service needs no change
 * now, because it may need one when the leader reaches it.
 */
function checkedTarget(
  view: View,
  { person }: RouteParts,
  operation: NewOperation,
  target: Target,
): Target {
  const service = view.get("service", target.ID)!;
  const { ID: id, Spec, Version, SpecVersion } = service;
  // `updateFor` refuses a job, so the rights for a job are checked with its present spec.
  const update = isJobMode(modeOf(Spec)) ? { spec: Spec } : updateFor(operation, target, Spec);
  // `authorised` throws if the person lacks a right. It sets `onCopies` if the person may not mount
  // the host's paths. A client without `person` has all rights.
  const allowed = person &&
    authorised(view, person, "service.update", { id, version: Version.Index, ...update });
  checkNotHeld(service);
  // This also refuses a job that the operation would have to change.
  const write = writeFor(view, operation, target, service);
  if (write && isStop(operation) && Spec.Mode?.Global) {
    // This throws if a manager is too old to know such a stop.
    checkManagersKnow(view, "kernel", "stopped global services", OPERATIONS_LEVEL);
  }
  if (!target.Files && target.NodeID === undefined) return target;
  // With other files or another node, the check holds only for this version of the spec.
  return { ...target, Spec: SpecVersion?.Index ?? 0, ...(allowed?.onCopies && { OnCopies: true }) };
}
