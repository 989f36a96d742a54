/**
 * The manager's side of `fleet down` and `fleet stack rm`. Both remove a stack's services and
 * networks. Only `stack rm` also removes its secrets, configs and history. Data stays, unless
 * `down` is asked to remove the volumes.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodesData } from "@/src/api/data_feature.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { dataOfServices } from "../../data/core/own_data.ts";
import type { DownAnswer, DownRequest, Removal } from "../down_request.model.ts";
import type { Deployment } from "../../records/model/stack.ts";
import { nextRecord } from "../../deploy/handlers/follow.ts";
import { type OwnVolume, ownVolumes } from "./own_volumes.ts";
import { removeVolumes } from "./remove_volumes.ts";
import { currentDeployment } from "../../versions/model/stack_lookups.ts";
import { readAs } from "../../request/read_as.handlers.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { idsInStack, planDown } from "../plan_down.core.ts";
import { requesterOf } from "../../operations/begin_operation.handlers.ts";
import { withOneOffs } from "../../records/core/stack_services.ts";
import { dependencyGroups } from "@/src/model/services/dependencies.ts";

/** If a `down` has no result this long after its timeout, no leader is working on it. */
const LATE_MS = 120_000;
/** Services are removed first, because they use the other objects. */
const KINDS = ["service", "secret", "config", "network"] as const;

/**
 * Removes the services that the request names, or else all services and the networks. The history
 * stays.
 * @throws FleetError not-found, forbidden
 */
export async function takeDown(
  parts: RouteParts,
  name: string,
  request: DownRequest,
  signal: AbortSignal,
): Promise<DownAnswer> {
  const { own } = parts;
  const { Services: keys = [], Volumes, External = [], Only, ...stopOptions } = request;
  const { specs, ...downArgs } = await readAs(
    parts,
    (view) => planDown(view, requesterOf(parts), name, keys, stopOptions, Date.now()),
    signal,
  );

  let volumes: OwnVolume[] = [];
  if (Volumes) {
    const serviceNames = keys.length > 0 ? specs.map(({ Name = "" }) => Name) : [];
    const candidates = await ownVolumes(parts, name, serviceNames, Only, signal);
    volumes = candidates.filter((volume) => !External.includes(volume.name));
  }
  await refreshDataRecords(own, specs, signal);

  let deployment: Deployment | undefined;
  if (downArgs.services.length + downArgs.networks.length > 0) {
    deployment = (await own.call("stack.down", downArgs, signal)).deployment;
  }

  let Removals: Removal[] = [];
  if (volumes.length > 0) {
    deployment = await untilStopped(own, name, deployment, signal);
    const allHaveStopped = !deployment || deployment.Result === "converged";
    if (allHaveStopped) Removals = await removeVolumes(parts, name, volumes, signal);
  }
  const Kept = await readData(own, specs, signal);
  return { ...(deployment && { Deployment: deployment }), Kept, Removals };
}

/** The volumes and folders of these services, with their nodes. */
async function readData(own: Backend, specs: readonly ServiceSpec[], signal: AbortSignal) {
  const { value } = await own.read((view) => dataOfServices(view, specs), signal);
  return value;
}

/**
 * Asks the nodes about the services' data, and updates the cluster's records of it. The records
 * must show which data is filled now, so that a later deployment notices if it was emptied.
 */
async function refreshDataRecords(
  own: Backend,
  specs: readonly ServiceSpec[],
  signal: AbortSignal,
): Promise<void> {
  const data = await readData(own, specs, signal);
  const nodes = await nodesData(own, signal);
  await nodes.refresh(data.map(({ Name, NodeID }) => ({ name: Name, nodeIds: [NodeID] })));
}

/**
 * Waits for the end of the `down` that has just `begun`, or else of an earlier `down` whose tasks
 * are still stopping. Returns its last record, or undefined if there was nothing to wait for.
 */
async function untilStopped(
  own: Backend,
  stack: string,
  begun: Deployment | undefined,
  signal: AbortSignal,
): Promise<Deployment | undefined> {
  let down = begun;
  if (!down) {
    down = (await own.read((view) => currentDeployment(view, stack), signal)).value;
    if (down?.Step !== "stop") return undefined;
  }
  const untilMs = Date.now() + down.TimeoutMs + LATE_MS;
  while (down!.Step === "stop") {
    if (Date.now() > untilMs) {
      throw new FleetError("timeout", `no leader has taken ${stack} down: see "fleet doctor"`);
    }
    down = await nextRecord(own, down!.ID, down!.Version.Index, signal);
  }
  return down;
}

/**
 * Removes all services, secrets, configs and networks of a stack, and its history.
 * @throws FleetError not-found; conflict if some objects stay, for example because services outside
 * the stack use them. All others are removed even then.
 */
export async function removeStack(parts: RouteParts, name: string, signal: AbortSignal) {
  const { backend } = parts;
  const { value: found } = await backend.read(
    (view) =>
      KINDS.flatMap((kind) => idsInStack(view, kind, name).sort().map((id) => ({ kind, id }))),
    signal,
  );
  if (found.length === 0) throw new FleetError("not-found", `nothing found in stack: ${name}`);
  const { value: services } = await backend.read((view) => withOneOffs(view, name), signal);
  if (dependencyGroups(services).length > 1) {
    // This stops the services in order. Its errors can be ignored, because the removals below meet
    // the same refusals and report them.
    await takeDown(parts, name, {}, signal)
      .then(({ Deployment }) => untilStopped(parts.own, name, Deployment, signal))
      .catch(() => signal.throwIfAborted());
  }
  const refusals: string[] = [];
  for (const { kind, id } of found) {
    await backend.call(`${kind}.remove`, { id }, signal).catch((error) => {
      if (kindOf(error) !== "not-found") refusals.push(messageOf(error));
    });
  }
  if (refusals.length > 0) {
    throw new FleetError("conflict", `some of ${name} stays: ${refusals.join("; ")}`);
  }
}
