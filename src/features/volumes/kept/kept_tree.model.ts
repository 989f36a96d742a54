/**
 * A kept tree as people see it: its row in lists, its words, and the rule for pruning. The dashboard
 * loads this file, so it imports no schema.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { NodeTree } from "../jobs/data_calls.model.ts";

/** Only the store knows that data was `left` behind. A node reports the other reasons. */
export type KeptReason = NodeTree["reason"] | "left";

/** Old data of one volume or folder on one node, which no task uses. */
export interface KeptTree {
  /** `NAME@TIME`, or `NAME@unfinished`. Several nodes can have the same id. */
  readonly ID: string;
  /** The volume's name or the folder's path. */
  readonly Name: string;
  readonly Node: string;
  readonly NodeID: string;
  readonly Reason: KeptReason;
  /** The room of its files. Absent if the node has not measured it. */
  readonly Bytes?: number | undefined;
  /** The part of `Bytes` that newer copies have too. A prune does not free it. */
  readonly SharedBytes?: number | undefined;
  /** When the tree expires. Without it, the tree stays until it is pruned. */
  readonly Until?: string | undefined;
  /** Whether it may have writes that exist nowhere else. */
  readonly IsUnique: boolean;
  /** Set if it has only some of the files, and so cannot replace the data. */
  readonly IsPartial?: boolean | undefined;
  /** Whether `fleet volume restore ID` can bring it back to its place. */
  readonly CanComeBack: boolean;
  /** The kind of running work that may need the tree, such as `move` or `restore`. */
  readonly NeededBy?: string | undefined;
  /** Why it may be the only copy of a service's data. */
  readonly LastBecause?: string | undefined;
}

/** Left-behind data comes back by a move to the node on which its tasks run now. */
export interface MoveBack {
  /** The requested volume or folder, and then those that move with it. */
  readonly Names: readonly string[];
  readonly From: string;
  readonly To: string;
}

/** The files that a restore of a path has replaced come back while the app runs. */
export interface PutBack {
  readonly ID: string;
  readonly NodeID: string;
}

interface ReasonFacts {
  /** The heading of the trees that one operation has left. */
  readonly title: string;
  readonly text: string;
  readonly partialText?: string;
  /**
   * - `spare`: its data has gone on elsewhere with all its writes, and every prune deletes it.
   * - `fallback`: the same, but it is a way back, so a person must name it.
   * - `unique`: it may have writes that exist nowhere else, so a person must name it.
   */
  readonly worth: "spare" | "fallback" | "unique";
}

/** If the trees of one operation differ in their reasons, the first row gives the title. */
export const REASONS: Readonly<Record<KeptReason, ReasonFacts>> = {
  checkpoint: {
    title: "Set aside by an update",
    text: "set aside before an update",
    worth: "fallback",
  },
  moved: { title: "Set aside by a move", text: "set aside by a move", worth: "spare" },
  previous: { title: "Previous copy", text: "the previous copy", worth: "fallback" },
  copy: {
    title: "Last copy before a loss",
    text: "set aside: the last copy before its source lost data",
    partialText: "set aside: a part of the last copy before its source lost data",
    worth: "unique",
  },
  unfinished: { title: "Unfinished transfer", text: "part of a transfer", worth: "spare" },
  left: {
    title: "Left behind",
    text: "left behind when its tasks went on with other data",
    worth: "unique",
  },
  replaced: {
    title: "Replaced data",
    text: "set aside when other data took its place",
    partialText: "set aside: only the files that a restore has changed",
    worth: "unique",
  },
};

export const UNIQUE_TEXT = "may have writes that exist nowhere else";

/** Says what the tree is. */
export function keptText({ Reason, IsPartial, NeededBy }: KeptTree): string {
  if (Reason === "unfinished" && NeededBy) return `part of a running ${NeededBy}`;
  const { text, partialText = text } = REASONS[Reason];
  return IsPartial ? partialText : text;
}

export const isPrunedOnlyById = (tree: Pick<KeptTree, "Reason" | "LastBecause">): boolean =>
  REASONS[tree.Reason].worth !== "spare" || tree.LastBecause !== undefined;

/** A folder that was left behind is still at the path that a person has chosen. */
export const isPersonsFolder = ({ Reason, Name }: KeptTree): boolean =>
  Reason === "left" && Name.startsWith("/");

/**
 * The one rule for pruning. Undefined if the prune deletes the tree.
 * @param isNamed whether a person has given the tree's id
 */
export function whyPruneSpares(
  tree: KeptTree,
  isNamed: boolean,
): "needed" | "folder" | "unnamed" | undefined {
  if (tree.NeededBy) return "needed";
  if (isPersonsFolder(tree)) return "folder";
  return !isNamed && isPrunedOnlyById(tree) ? "unnamed" : undefined;
}

/** The pattern is strict, because a folder's name can contain `@` too. */
export const KEPT_ID = /^(.+)@(\d{4}-\d\d-\d\dT[\d:.]+Z|unfinished)$/;

/**
 * The one of the `holders` from which the tree `id` is restored.
 * @param silent the names of the nodes that have not answered
 * @throws FleetError not-found; invalid for an unfinished transfer, or if several nodes have the id
 */
export function chooseHolder<Holder extends { readonly Node: string }>(
  id: string,
  holders: readonly Holder[],
  silent: readonly string[] = [],
): Holder {
  if (id.endsWith("@unfinished")) {
    throw new FleetError("invalid", `${id} is only a part of the data, and cannot be used`);
  }
  if (holders.length === 0) {
    const more = silent.length > 0 ? ` (${silent.toSorted().join(", ")} did not answer)` : "";
    throw new FleetError("not-found", `no ready node has ${id}${more}: see fleet volume ls`);
  }
  if (holders.length > 1) throw onSeveralNodes(id, holders);
  return holders[0]!;
}

/** A move sets the data of its source and of its target aside under the same id. */
export function onSeveralNodes(
  id: string,
  holders: readonly { readonly Node: string }[],
): FleetError {
  const nodes = holders.map(({ Node }) => Node).sort().join(", ");
  return new FleetError("invalid", `${id} is on ${nodes}: name one with --node`);
}

export const moveBackText = ({ Names, From, To }: MoveBack): string =>
  `The data that was left behind in ${Names.join(", ")} moves from ${From} to ${To}, ` +
  "and its tasks start again with it. Their newer data is kept.";
