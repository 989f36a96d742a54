/**
 * Sends the edits of a project's writable files to the nodes to which their services have moved.
 * Deployments and restarts from the project's folder do this, and warn of each edit that does not
 * arrive.
 */
import { mayMountHosts } from "@/src/core/access/service_change.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { messageOf, withCause } from "@/src/base/errors.ts";
import { placeOfSlot } from "@/src/core/data/location/places.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import type { NodeLink } from "@/src/model/calls/call_node.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { workRefusal } from "@/src/model/nodes/working_nodes.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import type { View } from "@/src/model/view.ts";
import { inProjectOn, sendEdit } from "@/src/features/volumes/inventory/send_edits.calls.ts";
import type { PlacedPaths } from "./core/place_paths.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";

/** The project that a deployment or a restart brings from its folder. */
interface SentProject {
  readonly stack: string;
  readonly paths: PlacedPaths;
  /** The selected services. */
  readonly services: readonly ServicePlan[];
}

/** A path of the project whose data is on another node now. */
interface MovedPath {
  /** The absolute path, which is also the name of the data. */
  readonly name: string;
  /** Such as `./app.yml`. */
  readonly relative: string;
  /** The id of the node with the data. */
  readonly to: string;
  readonly nodeName: string;
  /** Why no edit can be sent now. Undefined if nothing prevents it. */
  readonly obstacle: string | undefined;
}

const FAILURE_TEXTS = {
  "no-text": "edit it there",
  "conflict": "it has changed there too, so edit it there, or copy it into the project",
};

/**
 * Sends the edits, and returns a warning for each path whose edits do not arrive.
 * @param from the id of the node with the project's folder; nothing is sent without one
 */
export async function sendMovedFiles(
  { own, person }: RouteParts,
  project: SentProject,
  from: string | undefined,
  signal: AbortSignal,
): Promise<string[]> {
  if (from === undefined || project.paths.data.length === 0) return [];
  const { value: moved } = await own.read(
    (view) => mayMountHosts(view, person) ? movedPaths(view, project, from) : [],
    signal,
  );
  const warnings: string[] = [];
  for (const path of moved) {
    const failure = path.obstacle ?? await trySendEdit(nodeLink(own), path, from, signal);
    if (!failure) continue;
    warnings.push(
      withCause(
        `${path.relative} has moved to ${path.nodeName}, and edits here do not arrive`,
        failure,
      ),
    );
  }
  return warnings;
}

/** Returns why the edit has not arrived, or undefined if it has. */
async function trySendEdit(
  link: NodeLink,
  { name, to }: MovedPath,
  from: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    const result = await sendEdit(link, { name, from, to }, signal);
    return result === "done" ? undefined : FAILURE_TEXTS[result];
  } catch (error) {
    return messageOf(error);
  }
}

function movedPaths(view: View, project: SentProject, from: string): MovedPath[] {
  const moved = new Map<string, MovedPath>();
  for (const bind of project.paths.binds) {
    const { source: name, relative, state } = bind.path;
    const mountsProjectPath = bind.source === name;
    if (!relative || !mountsProjectPath || state !== "filled") continue;
    const service = stackService(project.stack, bind.service);
    const volume = view.get("volume", name);
    // The data is on the node where the service's first replica has last used it.
    const to = placeOfSlot(volume, `${service}.1`)?.NodeID ?? from;
    if (to === from || inProjectOn(view, from, [name]).length === 0) continue;
    if (!project.services.some((plan) => plan.name === service)) continue;
    const obstacle = obstacleToEdit(view, volume!, from, to);
    moved.set(name, { name, relative, to, nodeName: nameOfNode(view, to), obstacle });
  }
  return [...moved.values()];
}

function obstacleToEdit(view: View, volume: Volume, from: string, to: string): string | undefined {
  if (view.get("node", to)?.Status.State !== "ready") return "that node does not answer";
  if (reservationOf(volume)) return "a job is using it, so try again later";
  const nodes = [from, to].flatMap((id) => view.get("node", id) ?? []);
  return nodes.flatMap((node) => workRefusal(node, "edits") ?? [])[0]?.message;
}
