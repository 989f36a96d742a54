/** What the feature `stacks` tells the code on data about the apps that own it. */
import type { NodeLink } from "@/src/model/calls/call_node.ts";
import type { StoredFeature } from "@/src/model/objects.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { Applied, View } from "@/src/model/view.ts";

/** The volume or folder behind a mount, as a stack has recorded it. */
interface RecordedMount {
  readonly Source: string;
  /** A folder as the file writes it, such as `./data`. */
  readonly Path?: string;
  /** The name of the node on which the folder began. */
  readonly Node?: string;
  /** The paths that the folder had before it moved. */
  readonly Earlier?: readonly string[];
}

/** Asks the project's node, and gives one refusal for each file whose content cannot go along. */
export type FileCheck = (
  link: NodeLink,
  read: <T>(look: (view: View) => T) => Promise<T>,
  signal: AbortSignal,
) => Promise<string[]>;

export interface StackLookups {
  /** The stack's mounts, newest first. Undefined if it has no record, not even of being down. */
  mountsOf(view: View, stack: string): readonly RecordedMount[] | undefined;
  allMounts(view: View): readonly RecordedMount[];
  /** Whether one of the stack's stored versions has run. */
  hasVersion(view: View, stack: string): boolean;
  /** The folders of this node from which stacks were deployed, each with its stack. */
  projectsOn(view: View, nodeId: string): { readonly path: string; readonly owner: string }[];
  /** The check of the project's files that these services would leave for the node `to`. */
  fileCheck(view: View, services: readonly Service[], to: string): FileCheck;
  /** Whether the stack's deployment has reached its goal, and the leader only watches its tasks. */
  isOnlyWatched(view: View, stack: string): boolean;
  /** Whether a change of the store can end that state. */
  endsJudging(change: Applied, stack: string): boolean;
}

export interface StackDataFeature extends StoredFeature {
  readonly stackLookups?: StackLookups;
}

/** Undefined without the feature `stacks`, which volumes do not need. */
export function stackLookups(view: View): StackLookups | undefined {
  const features: readonly StackDataFeature[] = view.features;
  return features.find((feature) => feature.stackLookups)?.stackLookups;
}
