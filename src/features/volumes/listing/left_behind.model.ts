/**
 * The warnings that people get before they drain or remove a node with data: which data stays
 * there, and what its services then do. The dashboard loads this file, so it imports no schema.
 */
import { withCause } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { DrainMove, ListedVolume } from "../inventory/volume_list.model.ts";
import { dataTitle } from "@/src/model/data/data_title.ts";

/** How the node goes: it is drained, it leaves and is then down, or it is removed. */
export type Parting = "drain" | "leave" | "remove";

/** A text has at most this many lines about single volumes and folders. */
const MAX_LINES = 20;

const titleOf = ({ Name }: Pick<ListedVolume, "Name">): string => dataTitle(Name);

/** The slots that need the data. */
export const slotsOf = (row: ListedVolume): readonly string[] => row.Slots ?? [];

/** Whether only replicas that were scaled away have used the data. */
export const isOfScaledAwayReplicas = (row: ListedVolume): boolean =>
  slotsOf(row).every((slot) => row.Spare?.includes(slot));

/** The data on a node that replicas need, unless it is missing or the drain itself moves it. */
const neededOn = (rows: readonly ListedVolume[], nodeId: string): ListedVolume[] =>
  rows.filter((row) =>
    row.NodeID === nodeId && !row.Missing && !row.DrainMove && slotsOf(row).length > 0
  );

/** The apps that a drain moves by itself, each once. `rows` must be a list for that drain. */
export function drainMovesOf(rows: readonly ListedVolume[]): DrainMove[] {
  const moves = rows.flatMap(({ DrainMove }) => DrainMove ?? []);
  return [...new Map(moves.map((move) => [move.Stack, move])).values()];
}

/** What the drain does with an app, as the words after the app's name. */
export function drainMoveText(move: DrainMove): string {
  switch (move.State) {
    case "moves":
      return [`moves to ${move.To} with all its data`, ...move.Warnings ?? []].join("; ");
    case "waits":
      return "moves with all its data, after the job that runs now";
    case "retries":
      return withCause("moves at the next try; the last one failed", move.Problem);
    case "stays":
      return withCause("cannot leave the node", move.Problem);
  }
}

/**
 * The next data to move off a node; undefined if none is left. A move takes all data of the same
 * tasks along, so `rows` must be fresh. `tried` has the names that were returned before.
 */
export function nextToMove(
  rows: readonly ListedVolume[],
  nodeId: string,
  tried: ReadonlySet<string>,
): ListedVolume | undefined {
  const left = neededOn(rows, nodeId).filter(({ Name, Fixed }) => !Fixed && !tried.has(Name));
  return left.find((row) => !isOfScaledAwayReplicas(row)) ?? left[0];
}

/** One line for each volume and folder that stays on the node, with what its services then do. */
export function describeDataLeftBehind(
  rows: readonly ListedVolume[],
  nodeId: string,
  { parting, nowMs }: { readonly parting: Parting; readonly nowMs: number },
): string[] {
  const needed = neededOn(rows, nodeId);
  const lines = needed.map((row) => lineOf(row, fates(row, parting, nowMs)));
  if (parting === "drain") return boundedLines(lines);
  const otherLines = rows
    .filter((row) => row.NodeID === nodeId && !row.Missing && !needed.includes(row))
    .map((row) => lineOf(row, usersText(row, rows)));
  return boundedLines([...lines, ...otherLines]);
}

const lineOf = (row: ListedVolume, consequence: string): string =>
  `${titleOf(row)} stays on ${row.Node}: ${consequence}`;

/** Names the app or the tasks that use data which no replica needs. */
function usersText(
  { Name, Tasks, TakenDownStack }: ListedVolume,
  rows: readonly ListedVolume[],
): string {
  if (TakenDownStack) return `${TakenDownStack} is taken down, and needs it at its next start`;
  // A lost node still has its task after the slot has failed over to a copy.
  const users = Tasks
    .filter((slot) => !rows.some((row) => row.Name === Name && row.Slots?.includes(slot)));
  return users.length > 0 ? `used by ${users.join(", ")}` : "no service needs it";
}

export const boundedLines = (lines: readonly string[]): string[] =>
  lines.length > MAX_LINES
    ? [...lines.slice(0, MAX_LINES), `and ${lines.length - MAX_LINES} more`]
    : [...lines];

/** Says what each slot does without the node. Slots that do the same share a clause. */
function fates(row: ListedVolume, parting: Parting, nowMs: number): string {
  const slots = new Map<string, string[]>();
  for (const slot of slotsOf(row)) {
    const fate = fateOf(row, slot, parting, nowMs);
    slots.set(fate, [...slots.get(fate) ?? [], slot]);
  }
  return [...slots].map(([fate, names]) => `${names.join(", ")} ${fate}`).join("; ");
}

/**
 * What one slot does without the node. `Staying` lists the slots that never start without this
 * data. `TakeOver` is the standby copy that a failover would use.
 */
function fateOf(row: ListedVolume, slot: string, parting: Parting, nowMs: number): string {
  const { Staying = [], TakeOver: copy, CopyPlan } = row;
  const when = startCondition(row, slot);
  if (!Staying.includes(slot)) return `will start empty on another node${when}`;
  // A drained node still has the data, so there is no failover.
  if (!copy || parting === "drain") return `will wait for it${when}`;
  const from = `the copy on ${copy.Node}, now ${ageText(nowMs - Date.parse(copy.At))} old`;
  if (parting === "remove") return `will start from ${from}${when && `,${when}`}`;
  const waitMs = CopyPlan?.TakeOverMs ?? 0;
  const command = row.FailoverOf
    ? `fleet stack failover ${row.FailoverOf}`
    : `fleet volume use-copy ${shellWord(row.Name)}`;
  return waitMs > 0
    ? `will start after ${ageText(waitMs)} from ${from}`
    : `will wait until you choose ${from}: ${command}`;
}

/** The words to append for a slot that does not run now. */
function startCondition({ Spare, Stopped }: ListedVolume, slot: string): string {
  if (Spare?.includes(slot)) return " if its service is scaled up again";
  if (Stopped?.includes(slot)) return " when its service is started again";
  return "";
}

/** Rounds up, because the text is an upper limit. */
function ageText(ms: number): string {
  const seconds = Math.max(0, Math.ceil(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.ceil(seconds / 60)} min` : `${Math.ceil(seconds / 3600)} h`;
}

/** How to keep the data that services need; undefined if there is none to move. */
export function wayOut(rows: readonly ListedVolume[], nodeId: string): string | undefined {
  const row = nextToMove(rows, nodeId, new Set());
  if (!row) return undefined;
  const command = `fleet node drain --move-volumes ${shellWord(row.Node)}`;
  return row.Available
    ? `To take the data along: ${command}`
    : `To take the data along, bring ${row.Node} back first, and then: ${command}`;
}
