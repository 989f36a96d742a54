/**
 * Turns a plan into writes, and rehearses them. The cluster as it would be afterwards then shows
 * which data the services need, and whether their tasks get nodes.
 */
import { withAuth } from "@/src/model/images/pull_auth.ts";
import { checkNoneHidden } from "@/src/model/access/restored_values.ts";
import type { FleetError } from "@/src/base/errors.ts";
import type { DataOnNode } from "@/src/core/control/feature.ts";
import { startingNode } from "@/src/core/scheduler/project_home.ts";
import type { ObservedStack, ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import type { View } from "@/src/model/view.ts";
import { storeStack } from "../../records/core/data_list.ts";
import { type Loss, lostData } from "../../data/core/lost_data.ts";
import { neededData, type NeededMount } from "../../data/core/needed_data.ts";
import { newlyWritten } from "../../data/core/second_writers.ts";
import { withConstraints } from "../../placement/core/constraints.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import { fitsNowhere, placementProblem } from "../../placement/core/try_placement.ts";
import { imageOf } from "../../images/core/spec_image.ts";
import { writesOf } from "../../writes/core/writes.ts";
import type { CheckContext } from "./check_context.ts";
import { appliedPlan, type CompletedPlan } from "./complete_plan.ts";
import type { PlanInput } from "./plan_input.ts";
import { type Rehearsal, rehearse } from "../../writes/core/rehearsal.ts";
import { onCopies } from "../../project_files/core/planned_originals.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";
import { putOn } from "../../placement/core/chosen_nodes.ts";

/**
 * The most services whose placement is tried, because each try reads all other services. Further
 * services count as placed.
 */
const MAX_TRIED_SERVICES = 100;

interface DataUse {
  /** The volumes and folders that the services' tasks would mount. */
  readonly needs: readonly NeededMount[];
  /** The part of `needs` to which new tasks would write. */
  readonly written: readonly NeededMount[];
  /** The part of `needs` that its nodes have lost. */
  readonly lost: readonly Loss[];
}

interface PlacementTrial {
  /** The changed services whose placement was tried. */
  readonly tried: readonly ServicePlan[];
  /** One sentence for each of them with a task that would get no node now. */
  readonly unplaced: readonly string[];
  /** For `fleet up`, one sentence for each of them that fits no node, even if all nodes were up. */
  readonly misfits: readonly string[];
}

export interface RehearsedPlan extends CompletedPlan, DataUse, PlacementTrial {
  readonly rehearsal: Rehearsal;
  /** What the person may not do, in any service of the file. */
  readonly forbidden: readonly FleetError[];
  /**
   * The id of the node on which the services will run together. Set only for a stack under
   * Compose's rules that has no services yet.
   */
  readonly home: string | undefined;
}

/** @param givenUp the lost data without which the services may start */
export function rehearsePlan(
  context: CheckContext,
  completed: CompletedPlan,
  givenUp: readonly DataOnNode[],
): RehearsedPlan {
  const { input, draft } = context;
  const { plan } = completed;
  const rehearsal = rehearseServices(context, completed, plan.services, givenUp);
  const { after } = rehearsal;
  const home = draft.observed.services.length === 0 ? plannedNode(after, input) : undefined;
  if (home) {
    const isFirstNode = !after.get("stack", input.stack)?.Home;
    storeStack(after, input.stack, {
      Home: { NodeID: home },
      ...(isFirstNode && putOn(after, home)),
    });
  }
  const { forbidden } = maybeRehearseWholeFile(context, completed, givenUp) ?? rehearsal;
  // Without the rights, a person learns nothing about data and other people's containers.
  const names = plan.services.map(({ name }) => name);
  const needs = forbidden.length > 0 ? [] : neededData(after, names);
  const lost = lostData(after, needs, context.nowMs);
  const written = newlyWritten(needs, plan.services);
  const canBePlaced = rehearsal.impossible.length === 0 && lost.length === 0;
  const placement = tryPlacement(after, canBePlaced ? plan.services : [], input.request);
  return { ...completed, ...placement, rehearsal, forbidden, home, needs, written, lost };
}

function rehearseServices(
  { view, nowMs, input, draft, facts }: CheckContext,
  completed: CompletedPlan,
  services: readonly ServicePlan[],
  givenUp: readonly DataOnNode[],
): Rehearsal {
  const { stack, request, person } = input;
  // `sent` has the specs as the leader will get them, and `gone` the services to remove.
  const sent = services.map((service) =>
    asSent(service, request, completed.takeoverConstraints.get(service.name))
  );
  const { gone } = appliedPlan(completed.plan, request);
  const planned = writesOf(stack, { gone, services: sent }, {
    networks: completed.newNetworks.map(({ spec }) => spec),
    files: draft.files,
    // Services that the person has not named keep their versions of secrets and configs.
    except: request.Selection?.Services.length ? idsOfOthers(draft.observed, services) : [],
  });
  // With `getsCopies`, services stop mounting the project's own files, and get the cluster's
  // copies.
  const writes = completed.getsCopies ? planned.map((write) => onCopies(view, write)) : planned;
  return rehearse(view, writes, { person, nowMs, freed: facts.freedSubnets, givenUp });
}

function idsOfOthers(observed: ObservedStack, services: readonly ServicePlan[]): string[] {
  return observed.services.map(({ ID }) => ID)
    .filter((id) => !services.some(({ current }) => current?.ID === id));
}

/**
 * Rehearses the services that are not selected too, because a person's rights must cover them. The
 * version keeps the whole file, and somebody with more rights may deploy it later. Undefined if all
 * services are selected, or if the client has all rights.
 */
function maybeRehearseWholeFile(
  context: CheckContext,
  completed: CompletedPlan,
  givenUp: readonly DataOnNode[],
): Rehearsal | undefined {
  const { input, draft, facts } = context;
  if (!input.person) return undefined;
  const unselected = draft.whole.services
    .filter(({ name }) => !facts.services.some((service) => service.name === name));
  if (unselected.length === 0) return undefined;
  return rehearseServices(context, completed, [...completed.requested, ...unselected], givenUp);
}

/**
 * Adds what is no part of the file: the person's registry login, and the constraint that keeps the
 * service on this node during a takeover from Docker Compose.
 */
function asSent(
  service: ServicePlan,
  request: DeployRequest,
  constraint: string | undefined,
): ServicePlan {
  // Refuses a secret variable whose value is still the placeholder from an exported file.
  checkNoneHidden(service.spec);
  const constraints = service.spec.TaskTemplate?.Placement?.Constraints ?? [];
  const spec = constraint
    ? withConstraints(service.spec, [...constraints, constraint])
    : service.spec;
  const imageWithoutDigest = withoutDigest(imageOf(spec));
  const login = request.SendLogins ? request.Folder?.Logins?.[imageWithoutDigest] : undefined;
  if (!login) return { ...service, spec };
  // The login is stored in the spec, so even an unchanged service must be written.
  const step = service.step === "none" ? "update" : service.step;
  return { ...service, spec: withAuth(spec, login), step };
}

/**
 * Under Compose's rules, the services of a project run together on one node. Returns
 * the id of that node, or undefined if the stack gets none.
 */
function plannedNode(after: View, input: PlanInput): string | undefined {
  const { stack, request, parsed, nodeId } = input;
  if (rulesOf(parsed.file) !== "compose") return undefined;
  // A project that is taken over stays on this node, where Compose has run it.
  if (request.Takeover?.Containers.length) return nodeId;
  const earlierId = after.get("stack", stack)?.Home?.NodeID;
  return startingNode(after, stack, { earlierId, folderId: request.Folder?.Node });
}

/** Asks the scheduler whether the tasks of the changed services would get nodes in `after`. */
function tryPlacement(
  after: View,
  services: readonly ServicePlan[],
  request: DeployRequest,
): PlacementTrial {
  const tried = services.filter(({ step }) => step !== "none").slice(0, MAX_TRIED_SERVICES);
  const stored = tried.map(({ name }) => after.byName("service", name)!);
  const unplaced = stored.flatMap((service) => placementProblem(after, service) ?? []);
  if (unplaced.length === 0 || !request.Selection) return { tried, unplaced, misfits: [] };
  const misfits = stored.flatMap((service) => fitsNowhere(after, service) ?? []);
  return { tried, unplaced, misfits };
}
