/** A plan for a clone before it has its nodes, and the parts that the nodes then get. */
import { FleetError } from "@/src/base/errors.ts";
import type { DataJob } from "@/src/features/backups/records/model/data_job.ts";
import type { ReplaceRequest } from "@/src/features/volumes/replace/model/replacement.ts";
import type { Clone } from "@/src/model/stacks/clone.ts";

/**
 * A volume or folder of the clone. `SavedAs` is its name in the original. It comes from a
 * `Snapshot`, from data that its node has set aside at `Time`, or from its place on the node `From`.
 */
export type ClonePart = DataJob["Parts"][number];
export type UnplacedPart = Omit<ClonePart, "NodeID">;

export interface Candidate {
  readonly id: string;
  readonly name: string;
  readonly memoryBytes: number;
}

/** The parts that the original has on one node. They go to one node too. */
export interface PartGroup {
  readonly parts: readonly UnplacedPart[];
  /** The nodes that can run its services, best first. */
  readonly candidates: readonly Candidate[];
  /** The nodes on which the original's services show how much memory these will need. */
  readonly measuredOn: readonly string[];
  /** The memory that they need at least. */
  readonly leastMemoryBytes: number;
}

export interface CloneDraft {
  readonly clone: Clone;
  /** An app without data has one group without parts. */
  readonly groups: readonly PartGroup[];
  /** All volumes and folders that are the clone's own, also those that begin empty. */
  readonly names: readonly string[];
  /** The ids of the original's services that the clone gets too. */
  readonly serviceIds: readonly string[];
  /** Set if the data comes from the repository. */
  readonly access?: ReplaceRequest["access"];
  readonly job: Pick<DataJob, "Plain" | "GuessedPast">;
  readonly warnings: readonly string[];
}

/** What keeps a sound app from being cloned in this cluster. */
export type CloneObstacle = "service" | "node" | "memory" | "room";

declare module "@/src/base/errors.ts" {
  interface ErrorFacts {
    readonly cannotClone?: CloneObstacle;
  }
}

export const cannotClone = (obstacle: CloneObstacle, sentence: string): FleetError =>
  new FleetError("conflict", sentence, { facts: { cannotClone: obstacle } });

/** The request with which a node puts these parts in place. They have one kind of source. */
export function replaceRequest(
  parts: readonly UnplacedPart[],
  { at, access, labelsOf }: Pick<ReplaceRequest, "at"> & {
    readonly access: CloneDraft["access"];
    readonly labelsOf?: (name: string) => Readonly<Record<string, string>>;
  },
): ReplaceRequest {
  const named = ({ Name }: UnplacedPart) => ({ name: Name, labels: labelsOf?.(Name) ?? {} });
  if (parts.some(({ From }) => From !== undefined)) {
    return { at, source: "incoming", parts: parts.map(named), sparesUnique: true };
  }
  const saved = parts.map((part) => ({
    ...named(part),
    savedAs: part.SavedAs!,
    version: part.Snapshot ?? part.Time!,
  }));
  return access
    ? { at, source: "repository", access, parts: saved }
    : { at, source: "aside", parts: saved };
}
