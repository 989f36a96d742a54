/**
 * Plans a deployment on the manager that has the request: what would change, what speaks against
 * it, and the call with which the leader stores it. Planning changes no stack.
 */
import { newPorts, plannedPorts } from "@/src/core/problems/firewalls.ts";
import { askFirewalls } from "@/src/api/node_firewalls.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { type FleetError, kindOf } from "@/src/base/errors.ts";
import type { StackPlan } from "@/src/core/stack/plan/plan.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { changedVolumes } from "../../data/core/changed_volumes.ts";
import type { LostData } from "../../request/lost_data.model.ts";
import type { DeployAnswer, DeployRequest } from "../../request/request.model.ts";
import type { OlderImage } from "../../images/core/files_behind.ts";
import { STANDBY_STAYS } from "../../standby/core/file_standby.ts";
import { shownPlan } from "../core/shown_plan.ts";
import type { CheckedPlan } from "../core/check_plan.ts";
import { deployArguments, newVersion } from "../core/deploy_call.ts";
import type { Draft } from "../core/draft_plan.ts";
import { planWithNodes } from "./plan_with_nodes.ts";
import { beginPlanning, type Planning, readCluster } from "./planning.ts";
import { type UpdateSafety, updateSafety } from "../core/update_safety.ts";
import type { DeployCall } from "../deploy_arguments.model.ts";

/** How often a request is planned, if a service changes between the plan and its writes. */
export const MAX_PLAN_ATTEMPTS = 5;

export interface Planned {
  /** What the client gets if nothing is deployed. */
  readonly answer: DeployAnswer;
  /** The arguments with which the leader makes the deployment. */
  readonly args: DeployCall;
  /** The comparison of the compose file with the cluster, from which the plan was made. */
  readonly draft: Draft;
  /** Why the deployment cannot be made. */
  readonly refusals: readonly FleetError[];
  /** The data that the services need, and that their nodes have lost. */
  readonly lost: readonly LostData[];
  /** The refusal for lost data, if the person has not agreed to start without that data. */
  readonly unconsented: FleetError | undefined;
  /** The older images that the files ask for only because they lack an edit made in the cluster. */
  readonly behind: readonly OlderImage[];
  /** The ids of the services that the deployment leaves as they are. */
  readonly unchanged: readonly string[];
}

/**
 * Plans the request against the cluster as it is now.
 * @throws FleetError out-of-sequence if an object changes meanwhile, so that a new attempt can help
 */
export async function makePlan(planning: Planning): Promise<Planned> {
  const { draft, facts, checked, nodeData } = await planWithNodes(planning);
  const { input, parts, freedSubnets: freed } = planning;
  const safety = await readCluster(
    planning,
    (view) => updateSafety(view, input, facts, checked),
  );
  const warnings = await allWarnings(planning, checked, nodeData, safety);
  const version = await readCluster(
    planning,
    (view) => newVersion(view, input, draft, checked, warnings),
  );
  const { Folder, Takeover } = input.request;
  return {
    answer: answerOf(planning, draft, checked, safety, warnings),
    args: deployArguments(input, draft, checked, { author: parts.actor, version, freed }),
    draft,
    refusals: checked.refusals,
    // Two fields of a loss are only for the plan, and clients do not get them.
    lost: checked.lost.map(({ nodeId: _nodeId, services: _services, ...shown }) => shown),
    unconsented: checked.unconsented,
    // Only a client's files can lack an edit that was made in the cluster.
    behind: Folder && !Takeover ? safety.olderImages.filter((image) => image.behind) : [],
    unchanged: unchangedIds(checked.plan),
  };
}

/** The plan for an editor, which asks at each pause in the typing. No registry is asked for it. */
export async function quickPlan(
  parts: RouteParts,
  stack: string,
  request: DeployRequest,
  signal: AbortSignal,
): Promise<Omit<Planned, "args">> {
  const planning = await beginPlanning(parts, stack, request, { signal, isQuick: true });
  for (let attempt = 1;; attempt++) {
    try {
      return await makePlan(planning);
    } catch (error) {
      if (kindOf(error) !== "out-of-sequence" || attempt === MAX_PLAN_ATTEMPTS) throw error;
    }
  }
}

async function allWarnings(
  planning: Planning,
  checked: CheckedPlan,
  nodeData: readonly NodeData[],
  safety: UpdateSafety,
): Promise<string[]> {
  const { request, parsed } = planning.input;
  const specs = checked.plan.services.map(({ spec }) => spec);
  const firewalls = await firewallWarnings(planning, specs);
  // A client that has read the files has printed the parser's remarks on them already.
  const remarks = request.Folder ? [] : parsed.notes;
  const warnings = [
    ...remarks,
    ...planning.images.warnings,
    ...checked.warnings,
    ...firewalls,
    ...changedVolumes(specs, nodeData),
    ...safety.warnings,
  ];
  return [...new Set(warnings)];
}

/** One sentence for each problem that the nodes' firewalls have with the services' ports. */
async function firewallWarnings(
  { parts, signal, isQuick, input }: Planning,
  specs: readonly ServiceSpec[],
): Promise<string[]> {
  // A dry run asks about all ports, and a deployment only about new ones. An everyday deployment
  // opens no new port, so it waits for no node.
  const portsOf = input.request.DryRun ? plannedPorts : newPorts;
  const asked = isQuick ? [] : specs;
  const { Problems } = await askFirewalls(parts, (view) => portsOf(view, asked), signal);
  return Problems.map(({ Subject, Sentence, WayOut }) => `node ${Subject}: ${Sentence}; ${WayOut}`);
}

/**
 * The answer for a request that deploys nothing, as the version 0 and the empty `Services` say.
 * `DeployAnswer` explains the fields.
 */
function answerOf(
  { input, images }: Planning,
  { standbyLines = [] }: Draft,
  { plan, undoes, failures }: CheckedPlan,
  { safeUpdate, offeredFor }: UpdateSafety,
  warnings: readonly string[],
): DeployAnswer {
  const shown = shownPlan(plan, input.request);
  return {
    Version: 0,
    Services: [],
    Warnings: warnings,
    Plan: {
      ...shown,
      Lines: [...shown.Lines, ...standbyLines, ...safeUpdate?.Lines ?? []],
      Changes: [...shown.Changes, ...standbyLines.filter((line) => line !== STANDBY_STAYS)],
    },
    Pulls: [...images.lacking],
    ...(offeredFor.length > 0 && { NewImages: offeredFor }),
    ...(safeUpdate && { IsSafe: true }),
    ...(undoes.length > 0 && { Undoes: undoes }),
    ...(failures.length > 0 && { Failures: failures }),
  };
}

function unchangedIds(plan: StackPlan): string[] {
  return plan.services.flatMap(({ current, step }) => current && step === "none" ? current.ID : []);
}
