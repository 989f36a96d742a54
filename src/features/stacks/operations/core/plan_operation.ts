/**
 * Checks a request for an operation, and makes its first record: the services in the order of their
 * dependencies.
 */
import { authorised } from "@/src/core/access/changes.ts";
import { FleetError } from "@/src/base/errors.ts";
import { dependencyGroups, needsAmong } from "@/src/model/services/dependencies.ts";
import { isJobMode, modeOf } from "@/src/model/services/service.ts";
import { checkNotHeld } from "@/src/model/stacks/stack_hold.ts";
import type { View } from "@/src/model/view.ts";
import { writeFor } from "./step.ts";
import { isStop, type NewOperation, type Target } from "../operation.model.ts";
import { updateFor } from "../operation_spec.model.ts";
import { graceFor, type Request } from "./grace_period.ts";
import type { Person } from "@/src/model/access/person.ts";

/** The record must fit in an entry of the log, beside the changes of a step. */
const MAX_RECORD_CHARS = 500_000;

export interface Requester {
  /** Undefined for a client with all rights. */
  readonly person: Person | undefined;
  /** The name for the audit log. */
  readonly actor: string;
  /** The manager that has the request. */
  readonly nodeId: string;
}

/**
 * Makes the operation's first record, and checks the person's rights. For a `down`, which removes
 * the services, the caller must check the rights itself.
 * @param request with the full ids of existing services
 */
export function planOperation(view: View, requester: Requester, request: Request): NewOperation {
  // `graceFor` decides about `GraceSeconds` and `Kills`, so the request's values are left out here.
  const { Services: entries, GraceSeconds: _, Kills: __, ...options } = request;
  const entryOf = new Map(entries.map((entry) => [view.get("service", entry.ID)!, entry]));
  const serviceNamed = (name: string) => view.byName("service", name);
  // Each group depends only on earlier groups. A stop takes them in the opposite order.
  const groups = dependencyGroups([...entryOf.keys()], serviceNamed);
  const services = (isStop(request) ? groups.reverse() : groups).flat();
  const operation: NewOperation = {
    ...options,
    Actor: requester.actor,
    Via: requester.nodeId,
    Result: "running",
    Services: [],
    ...graceFor(requester.person, request, services),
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
    return needsCheck ? checkedTarget(view, requester, operation, target) : target;
  });
  if (JSON.stringify([targets, request.Key]).length > MAX_RECORD_CHARS) {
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
  { person }: Requester,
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
  // This refuses a job that the operation would have to change.
  writeFor(view, operation, target, service);
  if (!target.Files && target.NodeID === undefined) return target;
  // With other files or another node, the check holds only for this version of the spec.
  return { ...target, Spec: SpecVersion?.Index ?? 0, ...(allowed?.onCopies && { OnCopies: true }) };
}
