/**
 * The cluster's side of `fleet eject`. The command line calls `checkedEject` for a plan, and
 * `finishEject` once it has moved the data and taken the stack down.
 */
import { nodeLink } from "@/src/api/node_answer.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { kindOf, messageOf } from "@/src/base/errors.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { dataTitle, isUnlisted } from "@/src/model/data/task_data.ts";
import type { NodeData, Volume } from "@/src/model/data/volume.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { withOneOffs } from "../records/core/stack_services.ts";
import { planEject } from "./core/eject_plan.ts";
import { refuseEject } from "./core/leaving_stack.ts";
import { keptSecrets } from "../project_files/core/updated_files.ts";
import { behindRefusal } from "../images/core/files_behind.ts";
import type { DataForCompose, EjectPlan, EjectRequest } from "./eject.model.ts";
import { quickPlan } from "../plan/handlers/planner.ts";
import { readAs } from "../request/read_as.handlers.ts";
import { checkIsNoClone } from "@/src/model/stacks/clone.ts";

const ASK_TIMEOUT_MS = 30_000;

/** fleet's record of some data on one node. */
type Place = Volume["Places"][number];

/**
 * The plan as far as the store tells, before any node is asked. `places` has the record of each
 * planned volume or folder, `behind` the images that are older in the files than in the cluster,
 * and `isDown` says that the stack has no services.
 */
async function planFromStore(
  parts: RouteParts,
  stack: string,
  request: EjectRequest,
  signal: AbortSignal,
) {
  const { nodeId } = parts.own.localState();
  // Docker Compose would run the clone's file on the original's volumes, ports and networks.
  await readAs(parts, (view) => checkIsNoClone(view, stack, "cannot leave fleet"), signal);
  // Only the mounts of this plan count: an obstacle to a deployment does not prevent an eject.
  const { answer, behind, draft } = await quickPlan(parts, stack, request.Deploy, signal);
  const [replacedSecret] = keptSecrets(draft.files);
  const mounts = answer.Plan.Mounts;
  return await readAs(parts, (view) => {
    const plan = planEject(view, { stack, nodeId, request, mounts });
    const places = new Map(
      plan.Data.map(({ Name, NodeID }) => [Name, placeOn(view.get("volume", Name), NodeID)!]),
    );
    return {
      plan,
      places,
      nodeId,
      behind,
      replacedSecret,
      isDown: withOneOffs(view, stack).length === 0,
    };
  }, signal);
}

/**
 * Plans the return to Compose, and asks the nodes whether the data is there and fits on this node.
 * Changes nothing.
 * @throws FleetError not-found, conflict, invalid
 */
export async function checkedEject(
  parts: RouteParts,
  stack: string,
  request: EjectRequest,
  requestSignal: AbortSignal,
): Promise<EjectPlan> {
  const { plan, places, nodeId, behind, replacedSecret } = await planFromStore(
    parts,
    stack,
    request,
    requestSignal,
  );
  // An older image can damage newer data, so it needs the person's consent (`GoesBack`).
  const olderImage = request.Deploy.GoesBack ? undefined : behindRefusal(behind);
  if (olderImage) throw olderImage;
  if (replacedSecret) {
    refuseEject(
      stack,
      `Compose would use a replaced value of the secret ${replacedSecret}: put the present one into your files`,
    );
  }
  const signal = AbortSignal.any([requestSignal, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
  const inquiry: Inquiry = { link: nodeLink(parts.own), stack, nodeId, signal };
  // `Name` is where the data is now, and `To` where Compose expects it. Either may be taken here.
  const here = await dataOn(inquiry, nodeId, plan.Data.flatMap(({ Name, To }) => [Name, To]));

  const Data: DataForCompose[] = [];
  for (const [sourceId, planned] of Map.groupBy(plan.Data, ({ NodeID }) => NodeID)) {
    const source = sourceId === nodeId ? { found: here } : await askSource(inquiry, planned);
    for (const data of planned) {
      const confirmed = await confirm(inquiry, data, places.get(data.Name)!, source, here);
      if (confirmed) Data.push(confirmed);
    }
  }
  await checkRoom(inquiry, Data);
  return { ...plan, Data };
}

/** What every question to a node needs. */
interface Inquiry {
  readonly link: ReturnType<typeof nodeLink>;
  readonly stack: string;
  /** This node, on which Compose will run the stack. */
  readonly nodeId: string;
  readonly signal: AbortSignal;
}

type DataByName = ReadonlyMap<string, NodeData>;

/** The answers of a node that has some of the data. Sizes are measured only on other nodes. */
interface SourceAnswer {
  readonly found: DataByName;
  readonly sizes?: readonly { readonly name: string; readonly bytes?: number }[];
}

/**
 * Asks a node which data it has. It always lists its named volumes, and describes folders and
 * anonymous volumes only if they are among `names`.
 */
async function dataOn(
  { link, signal }: Inquiry,
  nodeId: string,
  names: readonly string[],
): Promise<DataByName> {
  const folders = names.filter(isUnlisted);
  const answer = await callNode(link, nodeId, DATA_CALLS.data, { folders }, { signal });
  return new Map(answer.map((data) => [data.name, data]));
}

/** Asks the other node on which `planned` lies for the state and the size of this data. */
async function askSource(
  inquiry: Inquiry,
  planned: readonly DataForCompose[],
): Promise<SourceAnswer> {
  const { link, stack, signal } = inquiry;
  const { Node, NodeID } = planned[0]!;
  const names = planned.map(({ Name }) => Name);
  const unlisted = { names: names.filter(isUnlisted) };
  try {
    const [found, measured] = await Promise.all([
      dataOn(inquiry, NodeID, names),
      callNode(link, NodeID, DATA_CALLS["volume-sizes"], unlisted, { signal }),
    ]);
    return { found, sizes: measured.Volumes };
  } catch (error) {
    refuseEject(stack, `${Node} has its data and does not answer (${messageOf(error)})`);
  }
}

/**
 * Compares planned data with its node's answer, and adds its size and what it replaces here.
 * Undefined if the data does not exist and is not known to have had content.
 */
async function confirm(
  inquiry: Inquiry,
  planned: DataForCompose,
  place: Place,
  source: SourceAnswer,
  here: DataByName,
): Promise<DataForCompose | undefined> {
  const { Name, To, Node } = planned;
  const isLocal = planned.NodeID === inquiry.nodeId;
  const data = source.found.get(Name);
  // An interrupted eject may have given the folder its new path already.
  const mayBeRenamed = isLocal && Name !== To && (!data || data.isEmpty);
  if (mayBeRenamed && await wasRenamed(inquiry, planned)) return planned;
  if (isLost(place, data)) {
    const title = dataTitle(Name);
    refuseEject(
      inquiry.stack,
      `${title} is missing on ${Node}, or was made anew: mount its disk, or restore it with "fleet volume restore"`,
    );
  }
  if (!data) return undefined;

  const Bytes = source.sizes?.find(({ name }) => name === Name)?.bytes;
  const isTheDataItself = (name: string) => isLocal && name === Name;
  // Other data that this node has under one of the two names is in the way.
  const Replaces = [...new Set([Name, To])]
    .filter((name) => here.get(name)?.isEmpty === false && !isTheDataItself(name));
  return { ...planned, Replaces, ...(Bytes !== undefined && { Bytes }) };
}

function wasRenamed({ link, nodeId, signal }: Inquiry, { Name, To }: DataForCompose) {
  return callNode(link, nodeId, DATA_CALLS["data-renamed"], { name: Name, to: To }, { signal });
}

/** Whether the node no longer has the data that fleet has recorded there. */
function isLost(place: Place, data: NodeData | undefined): boolean {
  // The node has reported the data as missing before, or its own check has found a fault.
  if (place.GoneAt || data?.flaw) return true;
  // Either the data never had content (`Filled`), or the node's own check has found it sound.
  if (!place.Filled || data?.soundIn) return false;
  if (!data || data.isEmpty) return true;
  // The birth is the creation time of the data's folder, so another birth means other data.
  return place.Birth !== undefined && data.birth !== undefined && data.birth !== place.Birth;
}

/** Refuses if this node cannot take the data that must be moved or renamed. */
async function checkRoom(inquiry: Inquiry, data: readonly DataForCompose[]): Promise<void> {
  const { link, stack, nodeId, signal } = inquiry;
  const coming = data
    .filter(({ Name, To, NodeID }) => NodeID !== nodeId || Name !== To)
    .map(({ Name, To, Bytes = 0 }) => ({ name: Name, to: To, bytes: Bytes }));
  if (coming.length === 0) return;
  try {
    await callNode(link, nodeId, DATA_CALLS["data-room"], { parts: coming }, { signal });
  } catch (error) {
    if (kindOf(error) === "timeout") throw error;
    refuseEject(stack, messageOf(error));
  }
}

/**
 * Gives the data of a stack that is down the paths and labels that Compose expects. Every step can
 * be repeated.
 * @throws FleetError conflict while the stack has services, or data on another node
 */
export async function finishEject(
  parts: RouteParts,
  stack: string,
  request: EjectRequest,
  requestSignal: AbortSignal,
): Promise<void> {
  const { nodeId, isDown } = await planFromStore(parts, stack, request, requestSignal);
  const { Data, Node } = await checkedEject(parts, stack, request, requestSignal);
  if (!isDown || Data.some(({ NodeID }) => NodeID !== nodeId)) {
    refuseEject(stack, `it was deployed or moved meanwhile: run "fleet eject" again`);
  }
  const link = nodeLink(parts.own);
  // This signal never aborts: the loss of the client must not come between a rename and its record.
  const { signal } = new AbortController();
  const toRename = Data.filter(({ Name, To }) => Name !== To);
  for (const { Name, To } of toRename) {
    await callNode(link, nodeId, DATA_CALLS["data-rename"], { name: Name, to: To }, { signal });
  }
  // The stack records the project's folders, which are the mounts with a relative `Path`.
  const data = request.Mounts.flatMap(({ Service, Target, Source, Path }) =>
    Path === undefined ? [] : { Service, Target, Source, Path, Node }
  );
  const renamed = toRename.flatMap(renamedPaths);
  await parts.backend.call("stack.eject", { name: stack, nodeId, data, renamed }, signal);

  // The volumes get the labels by which Compose recognises them as its own.
  for (const { Source: name, Labels: labels } of request.Mounts) {
    if (!labels) continue;
    await callNode(link, nodeId, DATA_CALLS["volume-label"], { name, labels }, {
      signal: requestSignal,
    });
  }
}

/** The old and new paths of a renamed folder, and of the folders inside it that have records. */
function renamedPaths({ Name, To, Inner }: DataForCompose): { from: string; to: string }[] {
  return [Name, ...Inner].map((from) => ({ from, to: To + from.slice(Name.length) }));
}
