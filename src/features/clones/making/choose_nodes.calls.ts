/** Asks the nodes for their memory and room, and gives each group of a clone's parts a node. */
import { factsOf, FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { DATA_CALLS } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { REPLACE_CALLS } from "@/src/features/volumes/replace/model/replace_calls.ts";
import { roomPlan } from "@/src/features/volumes/replace/model/old_data_words.ts";
import { callNode, type NodeLink } from "@/src/model/calls/call_node.ts";
import { KERNEL_CALLS } from "@/src/model/calls/kernel_calls.ts";
import type { NodeUsage } from "@/src/model/nodes/node_usage.ts";
import { CLONE_CALLS } from "../records/model/clone_calls.ts";
import {
  type Candidate,
  cannotClone,
  type CloneDraft,
  type CloneObstacle,
  type ClonePart,
  type PartGroup,
  replaceRequest,
  type UnplacedPart,
} from "../records/model/clone_draft.ts";

/** The share of a machine's memory that a clone leaves free, so that the live apps can grow. */
const SPARE_MEMORY = 0.1;

const mebibytes = (bytes: number): string => `${Math.round(bytes / 2 ** 20)} MiB`;

interface Search {
  readonly link: NodeLink;
  readonly draft: CloneDraft;
  readonly signal: AbortSignal;
  /** Each node is asked once. */
  readonly usages: Map<string, Promise<NodeUsage>>;
}

interface Choice {
  readonly nodeId: string;
  readonly parts: readonly UnplacedPart[];
  readonly memoryBytes: number;
}

/** Why a node cannot take a group. */
interface Refusal {
  readonly node: string;
  readonly reason: string;
  readonly obstacle: CloneObstacle | undefined;
}

/** @throws FleetError conflict with the fact `cannotClone`, or if the clone's names are taken */
export async function chooseNodes(
  link: NodeLink,
  draft: CloneDraft,
  signal: AbortSignal,
): Promise<ClonePart[]> {
  const search: Search = { link, draft, signal, usages: new Map() };
  const choices: Choice[] = [];
  for (const group of draft.groups) choices.push(await chooseNode(search, group, choices));
  return choices.flatMap(({ nodeId, parts }) => parts.map((part) => ({ ...part, NodeID: nodeId })));
}

async function chooseNode(
  search: Search,
  group: PartGroup,
  earlier: readonly Choice[],
): Promise<Choice> {
  const { link, draft, signal } = search;
  const memoryBytes = await memoryNeeded(search, group);
  const refusals: Refusal[] = [];
  for (const node of group.candidates) {
    const choice = { nodeId: node.id, parts: group.parts, memoryBytes };
    const together = [...earlier.filter(({ nodeId }) => nodeId === node.id), choice];
    try {
      await checkNode(search, node, together);
    } catch (error) {
      signal.throwIfAborted();
      const obstacle = factsOf(error)?.cannotClone;
      refusals.push({ node: node.name, reason: messageOf(error), obstacle });
      continue;
    }
    const names = { clone: draft.clone.Name, names: draft.names };
    await callNode(link, node.id, CLONE_CALLS["clone-free"], names, { signal });
    return choice;
  }
  const sentence = `no machine can take ${draft.clone.Name}; ${reasonsText(refusals)}`;
  const obstacle = refusals.find((refusal) => refusal.obstacle)?.obstacle;
  throw obstacle ? cannotClone(obstacle, sentence) : new FleetError("conflict", sentence);
}

/** Gives each kind of reason once, with the figures of the first node that has it. */
function reasonsText(refusals: readonly Refusal[]): string {
  const kinds = Map.groupBy(refusals, ({ obstacle, reason }) => obstacle ?? reason);
  return [...kinds.values()].map(([first, ...others]) => {
    const names = others.map(({ node }) => node).join(", ");
    return `${first!.node}: ${first!.reason}${names && ` (likewise ${names})`}`;
  }).join("; ");
}

/** What the original uses now. A node that does not answer adds nothing. */
async function memoryNeeded(search: Search, group: PartGroup): Promise<number> {
  const usages = await Promise.all(
    group.measuredOn.map((nodeId) => usageOf(search, nodeId).catch(() => undefined)),
  );
  const used = usages.flatMap((usage) => usage?.Services ?? [])
    .filter(({ ID }) => search.draft.serviceIds.includes(ID))
    .reduce((sum, { Memory }) => sum + Memory, 0);
  return Math.max(used, group.leastMemoryBytes);
}

function usageOf({ link, signal, usages }: Search, nodeId: string): Promise<NodeUsage> {
  const usage = usages.get(nodeId) ??
    callNode(link, nodeId, KERNEL_CALLS.usage, { quick: 1 }, { signal });
  usages.set(nodeId, usage);
  return usage;
}

/** @throws the reason why the node cannot take all these groups */
async function checkNode(
  search: Search,
  node: Candidate,
  groups: readonly Choice[],
): Promise<void> {
  const parts = groups.flatMap((group) => group.parts);
  if (new Set(parts.map(({ Name }) => Name)).size < parts.length) {
    throw cannotClone("node", "it gets the data of another replica");
  }
  const needed = groups.reduce((sum, group) => sum + group.memoryBytes, 0);
  const { Memory: used } = await usageOf(search, node.id);
  const spare = Math.max(0, node.memoryBytes * (1 - SPARE_MEMORY) - used);
  if (needed > spare) {
    throw cannotClone(
      "memory",
      `the clone needs ${mebibytes(needed)} of memory, and it can spare ${mebibytes(spare)}`,
    );
  }
  if (parts.length === 0) return;
  await checkRoom(search, node.id, parts).catch((error: unknown) => {
    const lacksRoom = factsOf(error)?.lacksRoom || kindOf(error) === "invalid";
    throw lacksRoom ? cannotClone("room", messageOf(error)) : error;
  });
}

async function checkRoom(
  { link, draft, signal }: Search,
  nodeId: string,
  all: readonly UnplacedPart[],
): Promise<void> {
  const inPlace = all.filter(({ From }) => From !== undefined);
  if (inPlace.length === 0) {
    const request = replaceRequest(all, { at: draft.clone.At, access: draft.access });
    const at = new Date(draft.clone.At).toISOString();
    const args = { step: "plan", request: { ...request, at } } as const;
    const results = await callNode(link, nodeId, REPLACE_CALLS["data-replace"], args, { signal });
    const { Overwrites } = roomPlan(results);
    if (Overwrites !== undefined) throw new FleetError("invalid", Overwrites);
    return;
  }
  const from = inPlace[0]!.From!;
  if (from === nodeId) {
    const parts = inPlace.map(({ Name, SavedAs }) => ({ from: SavedAs!, name: Name }));
    return await callNode(link, nodeId, CLONE_CALLS["clone-room"], { parts }, { signal });
  }
  const names = inPlace.map(({ SavedAs }) => SavedAs!);
  const { Volumes } = await callNode(link, from, DATA_CALLS["volume-sizes"], { names }, { signal });
  const parts = inPlace.map(({ Name, SavedAs }) => {
    const bytes = Volumes.find(({ name }) => name === SavedAs)?.bytes ?? 0;
    return { name: Name, to: Name, bytes };
  });
  await callNode(link, nodeId, DATA_CALLS["data-room"], { parts }, { signal });
}
