/** Tells people about the data that a node would leave behind. */
import { withCause } from "@/src/base/errors.ts";
import {
  describeDataLeftBehind,
  drainMovesOf,
  drainMoveText,
  type Parting,
  wayOut,
} from "@/src/features/volumes/listing/left_behind.model.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { confirm } from "../confirm.ts";
import type { VerbContext } from "../verb.ts";

/** A list that only serves a warning must not hold up the command for longer. */
export const LIST_TIMEOUT_MS = 5_000;

/** The volumes and folders that the managers know, without asking the nodes. */
export async function listedVolumes(
  client: ApiClient,
  signal?: AbortSignal,
): Promise<ListedVolume[]> {
  const options = { query: { brief: true }, ...(signal ? { signal } : {}) };
  return (await client.get<{ Volumes?: ListedVolume[] }>("/fleet/volumes", options)).Volumes ?? [];
}

/** Like {@link listedVolumes}, and the rows tell which data a drain of the node moves by itself. */
export async function volumesForDrain(
  client: ApiClient,
  nodeId: string,
  signal?: AbortSignal,
): Promise<ListedVolume[]> {
  const options = { query: { brief: true, drain: nodeId }, ...(signal ? { signal } : {}) };
  return (await client.get<{ Volumes?: ListedVolume[] }>("/fleet/volumes", options)).Volumes ?? [];
}

/** Like {@link listedVolumes}, but returns undefined if no manager gives the list in time. */
export const maybeListedVolumes = (client: ApiClient): Promise<ListedVolume[] | undefined> =>
  listedVolumes(client, AbortSignal.timeout(LIST_TIMEOUT_MS)).catch(() => undefined);

/** The warning about a list that failed. */
export function unlistedLines(error: unknown): string[] {
  return [withCause("The node's data cannot be listed, and stays on it", error)];
}

/** The lines about a node's data, and the way to keep it. */
export function leftLines(
  { env }: VerbContext,
  rows: readonly ListedVolume[],
  nodeId: string,
  parting: Parting,
): string[] {
  const lines = describeDataLeftBehind(rows, nodeId, { parting, nowMs: env.now() });
  return lines.concat(wayOut(rows, nodeId) ?? []);
}

/** Warns of the data that the nodes leave behind, or that it cannot be listed. */
export async function warnOfLeftData(
  context: VerbContext,
  nodeIds: readonly string[],
  parting: Parting,
): Promise<boolean> {
  if (nodeIds.length === 0) return false;
  const signal = AbortSignal.timeout(LIST_TIMEOUT_MS);
  const lines: string[] = [];
  try {
    if (parting === "drain") {
      for (const id of nodeIds) lines.push(...await announceDrain(context, id, signal));
    } else {
      const rows = await listedVolumes(context.client, signal);
      lines.push(...nodeIds.flatMap((id) => leftLines(context, rows, id, parting)));
    }
  } catch (error) {
    lines.push(...unlistedLines(error));
  }
  for (const line of lines) context.warn(line);
  return lines.length > 0;
}

/** Names the apps that the drain moves by itself, and returns the lines on the data that stays. */
async function announceDrain(
  context: VerbContext,
  nodeId: string,
  signal: AbortSignal,
): Promise<string[]> {
  const rows = await volumesForDrain(context.client, nodeId, signal);
  const staying: string[] = [];
  for (const move of drainMovesOf(rows)) {
    const line = `${move.Stack} ${drainMoveText(move)}`;
    if (move.State === "stays") staying.push(line);
    else context.warn(line);
  }
  return [...staying, ...leftLines(context, rows, nodeId, "drain")];
}

/** Warns of the data that a drain leaves behind, and then asks. @throws FleetError */
export async function confirmDrain(
  context: VerbContext,
  { id, name }: { readonly id: string; readonly name: string },
  yes: boolean | undefined,
): Promise<void> {
  if (!await warnOfLeftData(context, [id], "drain")) return;
  await confirm(context.env, `Drain ${name} without its data?`, yes);
}
