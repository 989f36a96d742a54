/**
 * Lists all reasons for which a plan cannot be deployed. The order matters: the first one gives
 * its kind to the error that a client gets.
 */
import { HostAccessError } from "@/src/core/access/service_change.ts";
import type { FleetError } from "@/src/base/errors.ts";
import { applicantsOf } from "@/src/core/stack/plan/policy_applicants.ts";
import { missingFlags } from "@/src/model/access/host_access.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { dataOnTwoNodesRefusals } from "../../data/core/data_on_two_nodes.ts";
import { duplicateServiceRefusals } from "../../data/core/duplicate_services.ts";
import { claimsVolumes, foreignVolumes } from "../../data/core/foreign_volumes.ts";
import { findRename } from "../../data/core/renamed_project.ts";
import { secondWriters } from "../../data/core/second_writers.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { CheckContext } from "./check_context.ts";
import type { RehearsedPlan } from "./rehearse_plan.ts";
import { asErrors, fileRefusals } from "./file_refusals.ts";

/**
 * Missing rights come first, then what is wrong with the file, then conflicts in the cluster.
 * @param takenNames sentences about names that the stack needs and another stack has
 */
export function refusalsOf(
  context: CheckContext,
  rehearsed: RehearsedPlan,
  takenNames: readonly string[],
): FleetError[] {
  const ofFile = fileRefusals(context, rehearsed.plan, takenNames);
  return [
    ...asErrors("forbidden", missingRights(context.view, rehearsed)),
    // A mistake in the file also makes writes fail. Its own refusal says more clearly why.
    ...ofFile.length > 0 ? ofFile : rehearsed.rehearsal.impossible,
    ...asErrors("conflict", clusterConflicts(context, rehearsed)),
  ];
}

function missingRights(view: View, { plan, forbidden }: RehearsedPlan): string[] {
  // A refusal of host access ends with a command that allows the access. That command must be
  // enough for the whole stack, so it also gets the flags that the cluster's policy lacks.
  const flags = missingFlags(applicantsOf(plan), clusterOf(view)?.Policy);
  return forbidden.map((error) =>
    error instanceof HostAccessError ? [error.message, ...flags].join(" ") : error.message
  );
}

/**
 * Data under an earlier name, volumes of other apps, data that is spread over nodes, tasks without a node, and other writers to
 * the services' data.
 */
function clusterConflicts(context: CheckContext, rehearsed: RehearsedPlan): string[] {
  const { view, input: { stack, request, base, nodeId }, facts } = context;
  // `after` is the cluster after the writes.
  const { plan, rehearsal: { after } } = rehearsed;
  const newSpecs = claimsVolumes(request) ? plan.services.map(({ spec }) => spec) : [];
  const foreign = foreignVolumes(view, stack, newSpecs, facts.strangers);
  // `written` is the other data to which new tasks would write.
  const written = rehearsed.written.filter(({ name }) => !foreign.has(name));
  const folder = (request.Folder ?? base?.Folder)?.Path;
  const takenOverOn = request.Takeover ? nodeId : undefined;
  const triedNames = rehearsed.tried.map(({ name }) => name);
  const rename = findRename(view, stack, request, newSpecs);
  return [
    ...rename?.kind === "refusal" ? [rename.sentence] : [],
    ...foreign.values(),
    ...request.Run ? [] : dataOnTwoNodesRefusals(view, after, triedNames, context.nowMs),
    ...placementRefusals(request, rehearsed),
    ...secondWriters(after, written, facts.strangers, { stack, folder, takenOverOn }),
    ...duplicateServiceRefusals(after, written, plan, { stack, folder }),
  ];
}

/**
 * The refusals for tasks that would get no node. Normally, a stack may wait for its nodes, and
 * `fleet up` is refused only for a service that fits no node at all (`misfits`). But a takeover
 * from Docker Compose has stopped the app by then, and a person waits for `fleet compose run`. So
 * these two are refused for any task that gets no node now (`unplaced`).
 */
function placementRefusals(request: DeployRequest, rehearsed: RehearsedPlan): readonly string[] {
  const needsNodeNow = request.Run || request.Takeover?.Containers.length;
  return needsNodeNow ? rehearsed.unplaced : rehearsed.misfits;
}
