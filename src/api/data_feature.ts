import type { StoredFeature } from "../model/objects.ts";
import type { StrangersByNode } from "../model/data/stranger.ts";
import type { NodeData } from "../model/data/volume.ts";
import type { Backend } from "./backend.ts";

/** Volumes and folders, each with the nodes to ask about it. */
export type Question = readonly { readonly name: string; readonly nodeIds: readonly string[] }[];

/** The nodes' data as it is now. A node that does not answer in time has no entry in a result. */
export interface NodesData {
  /** Brings the records of the data up to date, and returns what each node has. */
  refresh(question: Question): Promise<ReadonlyMap<string, readonly NodeData[]>>;
  /** The containers outside fleet that mount the data. */
  strangers(question: Question): Promise<StrangersByNode>;
  /** The ids, `NAME@TIME`, of the older states of the data that each node has set aside. */
  setAside(question: Question): Promise<ReadonlyMap<string, readonly string[]>>;
  /** Deletes a volume on a node. @throws FleetError */
  remove(name: string, nodeId: string): Promise<void>;
  /** Records that a person has deleted a volume on a node, so that no task waits for it. */
  forget(name: string, nodeId: string): Promise<void>;
}

/** What the feature that keeps the table `volume` offers to other routes. */
export interface DataFeature extends StoredFeature {
  nodesData?(backend: Backend, signal: AbortSignal): NodesData;
}

export async function nodesData(backend: Backend, signal: AbortSignal): Promise<NodesData> {
  const { value } = await backend.read((view): readonly DataFeature[] => view.features, signal);
  return value.find((one) => one.nodesData)!.nodesData!(backend, signal);
}
