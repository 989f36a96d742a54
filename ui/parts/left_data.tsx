import {
  describeDataLeftBehind,
  drainMovesOf,
  drainMoveText,
  isOfScaledAwayReplicas,
  nextToMove,
  type Parting,
} from "@/src/features/volumes/listing/left_behind.model.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { getJson, send } from "../api.ts";
import { useLoaded } from "../hooks.ts";
import { Warnings } from "./basics.tsx";
import { withCause } from "@/src/base/errors.ts";

const LOOK_EVERY_MS = 5_000;
const MOVE_LOOK_MS = 500;

/** With `drainedId`, the rows tell which data a drain of that node moves by itself. */
async function listed(signal: AbortSignal, drainedId = ""): Promise<ListedVolume[]> {
  const path = `/api/fleet/volumes?brief=1&drain=${drainedId}`;
  return (await getJson<{ Volumes: ListedVolume[] }>(path, signal)).Volumes;
}

/** The data that a node would leave behind. A list that cannot be loaded forbids nothing. */
export function useLeftData(nodeId: string, parting: Parting) {
  const loaded = useLoaded(
    nodeId,
    (signal) => listed(signal, parting === "drain" ? nodeId : ""),
    LOOK_EVERY_MS,
  );
  const rows = loaded.kind === "loading" || loaded.kind === "failed" ? [] : loaded.value;
  const lines = loaded.kind === "failed"
    ? [withCause("The machine's data cannot be listed", loaded.message)]
    : [
      ...drainMovesOf(rows).map((move) => `${move.Stack} ${drainMoveText(move)}`),
      ...describeDataLeftBehind(rows, nodeId, { parting, nowMs: Date.now() }),
    ];
  return {
    isLoading: loaded.kind === "loading",
    canMove: nextToMove(rows, nodeId, new Set())?.Available === true,
    warnings: <Warnings of={lines} />,
  };
}

/** Moves the data that services need off a node, one set after the other. @throws Error */
export async function moveData(
  nodeId: string,
  signal: AbortSignal,
  onMove: (name: string) => void,
): Promise<void> {
  const tried = new Set<string>();
  for (;;) {
    const row = nextToMove(await listed(signal, nodeId), nodeId, tried);
    if (!row) return;
    tried.add(row.Name);
    onMove(row.Name);
    await move(row, signal).catch((error) => {
      if (!isOfScaledAwayReplicas(row)) throw error;
    });
  }
}

async function move({ Name, NodeID }: ListedVolume, signal: AbortSignal): Promise<void> {
  const path = `/api/fleet/volumes/${encodeURIComponent(Name)}/move`;
  const { ID } = await send<{ ID: string }>("POST", path, { From: NodeID, ForDrain: true });
  for (;;) {
    await new Promise((resolve) => setTimeout(resolve, MOVE_LOOK_MS));
    const row = (await listed(signal)).find((row) => row.Name === Name && row.NodeID === NodeID);
    if (!row) return;
    if (row.Move?.ID === ID) continue;
    throw new Error(
      withCause(`${Name} was not moved`, row.LastMove?.Problem ?? "see the page Volumes"),
    );
  }
}
