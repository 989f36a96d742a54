/**
 * Plans a deployment, and asks the nodes about what the store cannot tell: their subnets, devices,
 * ports and data. A question is only asked if the plan's check shows that the answer matters.
 */
import { nodesData } from "@/src/api/data_feature.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { giveTurn } from "@/src/base/abortable.ts";
import { FleetError } from "@/src/base/errors.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { MACHINE_CALLS } from "@/src/model/calls/kernel_calls.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import type { View } from "@/src/model/view.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { currentVersion } from "../../versions/core/history.ts";
import type { FreedSubnet } from "../../writes/write.model.ts";
import { containerVolumes } from "../../data/container_volumes.handlers.ts";
import { missingVolumes } from "../../data/external_volumes.calls.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { Version } from "../../records/model/stack.ts";
import { refreshEquipment } from "../../placement/equipment.handlers.ts";
import { takenPorts } from "../../placement/taken_ports.calls.ts";
import type { PlanFacts } from "../core/check_context.ts";
import { type CheckedPlan, checkPlan } from "../core/check_plan.ts";
import { type Draft, draftPlan } from "../core/draft_plan.ts";
import { type Planning, readCluster } from "./planning.ts";
import type { PlanInput } from "../core/plan_input.ts";

/** The number of outdated subnets that one plan can clear. */
const MAX_FREED_SUBNETS = 32;
/** With more services, two checks in one turn of the event loop would delay the heartbeats. */
const MANY_SERVICES = 50;
const NODE_TIMEOUT_MS = 10_000;

/** A draft, what is known about it so far, and the result of checking the two. */
interface CheckedDraft {
  readonly draft: Draft;
  readonly facts: PlanFacts;
  readonly checked: CheckedPlan;
}

interface PlanWithData extends CheckedDraft {
  /** What the nodes have reported about the services' volumes and folders. */
  readonly nodeData: readonly NodeData[];
}

export async function planWithNodes(planning: Planning): Promise<PlanWithData> {
  const first = await draftAndCheck(planning);
  const hasTakenPorts = await maybeAskForPorts(planning, first);
  // A new draft keeps new data off the nodes on which other programs have the ports.
  const final = hasTakenPorts ? await draftAndCheck(planning) : first;
  return await checkWithData(planning, final);
}

async function draftAndCheck(planning: Planning): Promise<CheckedDraft> {
  const mark = crypto.randomUUID().slice(0, 6);
  const draft = await readCluster(planning, (view) => {
    if (planning.input.request.IsNew) checkNameIsFree(view, planning.input.stack);
    return draftPlan(view, planning.input, { nowMs: Date.now(), mark });
  });
  checkNoNewerVersion(planning.input.request, draft.current);
  const facts = await findImagesAndVolumes(planning, draft);
  const first = await check(planning, draft, facts);
  const withSubnets = await freeOutdatedSubnets(planning, first);
  return await maybeRefreshEquipment(planning, withSubnets);
}

async function check(planning: Planning, draft: Draft, facts: PlanFacts): Promise<CheckedDraft> {
  if (facts.services.length > MANY_SERVICES) await giveTurn();
  const { input } = planning;
  const checked = await readCluster(
    planning,
    (view) => checkPlan({ view, nowMs: Date.now(), input, draft, facts }),
  );
  return { draft, facts, checked };
}

/** @throws FleetError conflict if the stack exists. One that is down still has its file and data. */
function checkNameIsFree(view: View, stack: string): void {
  if (servicesOf(view, stack).length === 0 && !currentVersion(view, stack)) return;
  throw new FleetError(
    "conflict",
    `${stack} exists already: choose another name, or edit that app`,
  );
}

/**
 * @throws FleetError conflict if somebody has deployed a version since the person opened the file
 */
function checkNoNewerVersion({ After }: DeployRequest, newest: Version | undefined): void {
  if (After === undefined || !newest || newest.Number <= After) return;
  throw new FleetError(
    "conflict",
    `${newest.Author} has deployed version ${newest.Number} of ${newest.Stack} since you opened this: look at what changes, and deploy again`,
  );
}

/** Resolves the services' images, and meanwhile asks the nodes for new external volumes. */
async function findImagesAndVolumes(planning: Planning, draft: Draft): Promise<PlanFacts> {
  const { parts, signal, isQuick, input, images } = planning;
  const resolve = (service: ServicePlan): Promise<ServicePlan> => {
    const asked = isQuick ? { ...service, resolveImage: false } : service;
    return images.resolve(asked, draft, input.rollbackTo);
  };
  const external = newExternalVolumes(draft);
  const [volumeRefusals, services] = await Promise.all([
    external.length > 0 ? missingVolumes(nodeLink(parts.own), external, signal) : [],
    Promise.all(draft.plan.services.map(resolve)),
  ]);
  // The question comes after the slow pulls, during which a container can be replaced.
  const asked = isQuick ? [] : services;
  const looseVolumes = await containerVolumes(parts.own, asked, images.volumePaths, signal);
  return {
    services,
    looseVolumes,
    imageVolumes: images.volumePaths,
    withoutHealthCheck: images.withoutHealthCheck,
    volumeRefusals,
    freedSubnets: planning.freedSubnets,
    replacedPaths: planning.replacedPaths,
    strangers: new Map(),
  };
}

/** The names of the external volumes that a planned service will mount, and does not mount yet. */
function newExternalVolumes({ desired, plan }: Draft): string[] {
  const mountsNow = (service: ServicePlan, volume: string): boolean =>
    mountsOf(service.current?.Spec ?? {}).some(({ Source }) => Source === volume);
  const newUses = desired.externalVolumes.filter((use) =>
    plan.services.some((service) => service.name === use.service && !mountsNow(service, use.name))
  );
  return [...new Set(newUses.map((use) => use.name))];
}

/**
 * Asks about each subnet of a node that is in the plan's way. A node's report is up to 20 seconds
 * old, and `docker compose down` may have freed the subnet since.
 */
async function freeOutdatedSubnets(planning: Planning, first: CheckedDraft): Promise<CheckedDraft> {
  const keyOf = ({ nodeId, subnet }: FreedSubnet): string => `${nodeId} ${subnet}`;
  const asked = new Set<string>();
  let latest = first;
  while (asked.size < MAX_FREED_SUBNETS) {
    const next = latest.checked.blockingSubnets.find((subnet) => !asked.has(keyOf(subnet)));
    if (!next) break;
    asked.add(keyOf(next));
    const isFree = isFreedByTakeover(planning.input, next) || !await nodeStillHas(planning, next);
    if (!isFree) continue;
    // The facts refer to this list, so the next check sees the new entry.
    planning.freedSubnets.push({ nodeId: next.nodeId, subnet: next.subnet });
    latest = await check(planning, latest.draft, latest.facts);
  }
  return latest;
}

/**
 * Whether the subnet belongs to a network of Docker Compose that a takeover will remove. The dry
 * run comes before the client removes these networks, so the node still has them.
 */
function isFreedByTakeover(input: PlanInput, { nodeId, subnet }: FreedSubnet): boolean {
  const { DryRun, Takeover } = input.request;
  if (!DryRun || !Takeover || nodeId !== input.nodeId) return false;
  return Takeover.Subnets.includes(subnet);
}

/** A node that does not answer counts as still having the subnet. */
async function nodeStillHas(planning: Planning, { nodeId, subnet }: FreedSubnet): Promise<boolean> {
  const signal = AbortSignal.any([planning.signal, AbortSignal.timeout(NODE_TIMEOUT_MS)]);
  try {
    const link = nodeLink(planning.parts.own);
    const health = await callNode(link, nodeId, MACHINE_CALLS.health, {}, { signal });
    return health.Subnets?.includes(subnet) ?? true;
  } catch {
    return true;
  }
}

/**
 * If a task would get no node, the nodes report their devices again: a person may have added one.
 */
async function maybeRefreshEquipment(
  planning: Planning,
  latest: CheckedDraft,
): Promise<CheckedDraft> {
  if (!latest.checked.lacksNode || planning.isQuick) return latest;
  await refreshEquipment(planning.parts.own, planning.signal);
  return await check(planning, latest.draft, latest.facts);
}

/**
 * Asks once for each request which new ports other programs have, and notes that in `planning`.
 * @returns whether this call has found any such port
 */
async function maybeAskForPorts(planning: Planning, latest: CheckedDraft): Promise<boolean> {
  const { parts, signal, isQuick, input } = planning;
  if (input.takenPorts || isQuick || latest.checked.refusals.length > 0) return false;
  // A takeover starts on this node, where Docker Compose still has its ports.
  if (input.request.Takeover) return false;
  const specs = latest.facts.services.map(({ spec }) => spec);
  const taken = await takenPorts(nodeLink(parts.own), specs, signal);
  planning.input = { ...input, takenPorts: taken };
  return taken.size > 0;
}

/** Asks the nodes whether they have the services' data, and which other containers use it. */
async function checkWithData(planning: Planning, latest: CheckedDraft): Promise<PlanWithData> {
  const { draft, facts, checked } = latest;
  if (checked.needs.length === 0) return { ...latest, nodeData: [] };
  // `needs` are the volumes and folders that the tasks would mount. Normally, only those that the
  // cluster has recorded on some node (`places`) are asked about. But the plan may call data new
  // only if no node has it, so it then asks about unrecorded data too.
  const showsNewData = !planning.isQuick && checked.plan.services.some(({ newData }) => newData);
  const asked = checked.needs.filter(({ places }) => showsNewData || places.length > 0);
  const nodes = await nodesData(planning.parts.own, planning.signal);
  // "Plain users" are containers outside fleet. They matter for the data that new tasks write to.
  const [strangers, dataByNode] = await Promise.all([
    nodes.strangers(checked.written),
    nodes.refresh(asked),
  ]);
  const final = await check(planning, draft, { ...facts, strangers });
  return { ...final, nodeData: [...dataByNode.values()].flat() };
}
