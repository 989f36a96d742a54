import { FleetError } from "../../base/errors.ts";
import { printableSentence } from "../../base/printable.ts";
import { timeMs, timeText } from "../../model/meta.ts";
import { nodeName } from "../../model/node.ts";
import type { Node } from "../../model/node.ts";
import { slotName } from "../../model/task.ts";
import type { Task } from "../../model/task.ts";
import { isTerminal } from "../../model/task_state.ts";
import type { View } from "../../model/view.ts";
import { isVolumeName, localVolumes } from "../../model/volume.ts";
import type { CopyPlan, Volume, VolumePlace, VolumeUser } from "../../model/volume.ts";
import { companions, forbiddenOn, hasCopyOf, homeIn } from "../volumes/home.ts";
import type { ControlContext } from "./context.ts";
import { find } from "./lookup.ts";
import type { ControlArgs } from "./methods.ts";

const STACK_LABEL = "com.docker.stack.namespace";
/** The maximum number of volumes recorded for one node. */
const MAX_PER_NODE = 1_000;
const MAX_VOLUMES = 10_000;
/** The maximum number of slots recorded as users of a volume on one node. */
const MAX_USERS = 50;
const MAX_COPIES = 5;
const MAX_SENTENCE = 500;
/**
 * After a service starts from a standby copy of its volume, users see a warning for at least this
 * long.
 */
const TOLD_MS = 24 * 60 * 60_000;
/**
 * The minimum interval between updates of a standby copy. With a shorter interval, copying might
 * run nonstop.
 */
const MIN_EVERY_MS = 60_000;

/** Maps each volume name to the running tasks that use the volume on this node. */
function usersOn(view: View, nodeId: string): Map<string, Task[]> {
  const users = new Map<string, Task[]>();
  for (const task of view.tasksOfNode(nodeId)) {
    if (task.Status.State !== "running") continue;
    for (const name of localVolumes(task)) users.set(name, [...users.get(name) ?? [], task]);
  }
  return users;
}

/**
 * Records which volumes a node has, and which slots use them. Drops the node's entries for volumes
 * that it no longer has.
 */
export function reportVolumes(
  context: ControlContext,
  { nodeId, volumes }: ControlArgs<"volume.report">,
): null {
  const { tx } = context;
  if (!tx.get("node", nodeId)) return null;
  checkVolumeManagers(tx);
  const names = new Set(volumes.filter(isVolumeName).slice(0, MAX_PER_NODE));
  const users = usersOn(tx, nodeId);
  for (const volume of [...tx.all("volume")]) {
    if (!names.has(volume.ID) && volume.Places.some(({ NodeID }) => NodeID === nodeId)) {
      dropPlace(context, volume, nodeId);
    }
  }
  for (const name of names) {
    const volume = tx.get("volume", name);
    if (!volume && tx.count("volume") >= MAX_VOLUMES) continue;
    const before = volume?.Places.find(({ NodeID }) => NodeID === nodeId);
    const place = seen(context, volume, before ?? { NodeID: nodeId }, users.get(name) ?? []);
    if (volume && before && JSON.stringify(before) === JSON.stringify(place)) continue;
    const others = (volume?.Places ?? []).filter(({ NodeID }) => NodeID !== nodeId);
    const Places = [...others, place];
    if (volume) tx.update("volume", { ...volume, Places });
    else tx.create("volume", { ID: name, Places });
  }
  return null;
}

/**
 * Returns `place`, updated to record that the slots of `tasks` now use the volume's data there. If
 * one of these slots had been using data on another node, sets `NewerOn` to that node's id.
 */
function seen(
  { tx }: ControlContext,
  volume: Volume | undefined,
  place: VolumePlace,
  tasks: readonly Task[],
): VolumePlace {
  const known = place.Users ?? [];
  const users = tasks.map((task): VolumeUser => {
    const stack = task.ServiceAnnotations?.Labels?.[STACK_LABEL];
    return {
      Slot: slotName(task),
      At: task.RunningAt ?? task.Status.AppliedAt ?? "",
      ...(stack ? { Stack: stack } : {}),
    };
  }).filter(({ Slot, At }) => !known.some((user) => user.Slot === Slot && user.At >= At))
    .sort((a, b) => a.At < b.At ? -1 : 1);
  if (users.length === 0) return place;
  const newer = tasks.flatMap((task) => {
    const home = volume && task.Slot !== undefined ? homeIn(tx, volume, slotName(task)) : undefined;
    return home && home.nodeId !== place.NodeID && home.usedAt !== "" ? [home.nodeId] : [];
  })[0];
  return {
    ...place,
    UsedAt: users.at(-1)!.At,
    Users: [
      ...known.filter(({ Slot }) => !users.some((user) => user.Slot === Slot)),
      ...users,
    ].slice(-MAX_USERS),
    ...(newer === undefined ? {} : { NewerOn: newer }),
  };
}

function dropPlace({ tx }: ControlContext, volume: Volume, nodeId: string): void {
  const Places = volume.Places.filter(({ NodeID }) => NodeID !== nodeId).map((place) => {
    const { NewerOn, ...rest } = place;
    return NewerOn === nodeId ? rest : place;
  });
  const isOver = Places.length === 0 && !volume.CopyPlan && !volume.Move &&
    !(volume.Copies?.length) && !volume.BackupPlan && !volume.Job;
  if (isOver) tx.remove("volume", volume.ID);
  else {
    // Clear `BackupOf`, because the existing backups belong to the data that was removed. A new
    // volume with the same name will hold unrelated data.
    const BackupOf = volume.BackupOf === nodeId ? { BackupOf: "" } : {};
    // A standby copy's `From` names the node that holds the original data. Clear `From` if it names
    // the node that is being dropped. If no node has the volume any more, also clear `From` if it
    // names a node that was removed from the cluster earlier.
    const isGone = (id: string) => id === nodeId || (Places.length === 0 && !tx.get("node", id));
    const Copies = (volume.Copies ?? []).map((copy) =>
      isGone(copy.From) ? { ...copy, From: "" } : copy
    );
    tx.update("volume", { ...volume, ...BackupOf, Places, ...(volume.Copies ? { Copies } : {}) });
  }
}

export function forgetVolume(
  context: ControlContext,
  { name, nodeId }: ControlArgs<"volume.forget">,
): null {
  const volume = context.tx.get("volume", name);
  if (!volume) return null;
  // Once a user has removed the volume from its last node, drop its backup and copy plans.
  const { BackupPlan: _, CopyPlan: __, ...rest } = volume;
  dropPlace(context, volume.Places.length > 1 ? volume : rest, nodeId);
  return null;
}

/** Drops the records of the volume data on a node that was removed from the cluster. */
export function forgetNode(context: ControlContext, nodeId: string): void {
  for (const volume of [...context.tx.all("volume")]) {
    const { Copies = [] } = volume;
    const rest = Copies.filter(({ NodeID }) => NodeID !== nodeId);
    if (rest.length < Copies.length) {
      context.tx.update("volume", { ...volume, Copies: rest });
    }
    const now = context.tx.get("volume", volume.ID)!;
    // If another node has a standby copy of the removed node's data, keep the removed node in
    // `Places`. Tasks then wait for the copy to take over, instead of starting with an empty
    // volume.
    const isHere = now.Places.some(({ NodeID }) => NodeID === nodeId);
    if (isHere && !hasCopyOf(now, nodeId)) dropPlace(context, now, nodeId);
  }
}

/**
 * Throws if any manager runs a version of fleet that does not support volumes. Such a manager would
 * halt on a log entry that it does not know. `what` is the feature's name in the error message.
 * @throws FleetError unavailable
 */
export function checkVolumeManagers(view: View, what = "volumes"): void {
  for (const node of view.all("node")) {
    if (node.Role !== "manager" || !node.Description || node.Description.Volumes) continue;
    throw new FleetError(
      "unavailable",
      `manager ${
        nodeName(node)
      } has a version of fleet that does not know ${what}: upgrade it first (fleet upgrade --all)`,
    );
  }
}

/**
 * Starts moving a volume's data to another node, together with the other volumes that the same
 * tasks use. If `to` is omitted, picks the node that has the fewest volumes and can run the tasks.
 * @throws FleetError not-found, conflict, invalid, unavailable
 */
export function moveVolume(
  context: ControlContext,
  { name, from, to }: ControlArgs<"volume.move">,
): { id: string; to: string } {
  const { tx, nowMs, newId } = context;
  const volume = findVolume(tx, name);
  if (volume.Move) {
    if (to === undefined || volume.Move.To === to) {
      return { id: volume.Move.ID, to: volume.Move.To };
    }
    throw new FleetError(
      "conflict",
      `volume ${name} is being moved to ${nameOf(tx, volume.Move.To)} already`,
    );
  }
  const place = choosePlace(tx, volume, from, "--from");
  movingNode(tx, place.NodeID);
  const target = to === undefined ? bestTarget(tx, name, place.NodeID) : movingNode(tx, to);
  if (place.NodeID === target.ID) {
    throw new FleetError("conflict", `volume ${name} is on ${nodeName(target)} already`);
  }
  const names = companions(tx, name, place.NodeID);
  const isChosen = from !== undefined && to !== undefined;
  const id = newId();
  for (const each of names) {
    checkMove(tx, each, { from: place.NodeID, to: target, isChosen });
    const Move = {
      ID: id,
      From: place.NodeID,
      To: target.ID,
      ...(each === name ? {} : { With: name }),
      Phase: "copy" as const,
      StartedAt: timeText(nowMs),
    };
    tx.update("volume", { ...findVolume(tx, each), Move });
  }
  return { id, to: target.ID };
}

/**
 * Throws unless the volume can move to the node `to`. `isChosen` is true if the user has explicitly
 * chosen which node's data to keep. The move may then set aside data that the target node already
 * has for this volume.
 */
function checkMove(
  view: View,
  name: string,
  { from, to, isChosen }: { from: string; to: Node; isChosen: boolean },
): void {
  if (findVolume(view, name).Move) {
    throw new FleetError("conflict", `volume ${name}, which the same tasks use, is being moved`);
  }
  const { Job } = findVolume(view, name);
  if (Job) {
    throw new FleetError("conflict", `a ${Job.Kind} of volume ${name} runs: move it afterwards`);
  }
  const fixed = usersOn(view, from).get(name)?.find(({ Slot }) => Slot === undefined);
  if (fixed) {
    throw new FleetError(
      "conflict",
      `volume ${name} is used by ${slotName(fixed)}, which runs on every node and cannot follow`,
    );
  }
  const once = usersOn(view, from).get(name)?.find(({ Spec }) =>
    Spec.RestartPolicy?.Condition === "none"
  );
  if (once) {
    throw new FleetError(
      "conflict",
      `${
        slotName(once)
      } uses volume ${name} and may not start a second time: wait until it has ended`,
    );
  }
  const there = isChosen ? undefined : ownerOn(view, name, to.ID);
  if (there !== undefined) {
    throw new FleetError(
      "conflict",
      `${there} uses other data of volume ${name} on ${
        nodeName(to)
      }: stop it, or name the data to keep with --from`,
    );
  }
  const forbidden = forbiddenOn(view, name, { from, to });
  if (forbidden !== undefined) {
    throw new FleetError("conflict", `${forbidden}, and ${nodeName(to)} is none`);
  }
}

/** The slot that uses a volume's data on a node, or will use it when its next task starts. */
function ownerOn(view: View, name: string, nodeId: string): string | undefined {
  const [task] = usersOn(view, nodeId).get(name) ?? [];
  if (task) return slotName(task);
  const volume = findVolume(view, name);
  const wanted = new Set(
    [...view.all("task")].filter(({ DesiredState, Status }) =>
      ["ready", "running"].includes(DesiredState) && !isTerminal(Status.State)
    ).map(slotName),
  );
  return volume.Places.find(({ NodeID }) => NodeID === nodeId)?.Users?.find(({ Slot }) =>
    wanted.has(Slot) && homeIn(view, volume, Slot)?.nodeId === nodeId
  )?.Slot;
}

/**
 * A volume can have different data on several nodes. Returns true if some service replica would use
 * the data on `nodeId` when that replica next starts.
 */
function isHome(view: View, name: string, nodeId: string): boolean {
  const volume = findVolume(view, name);
  return volume.Places.some(({ NodeID, Users = [] }) =>
    NodeID === nodeId && Users.some(({ Slot }) => homeIn(view, volume, Slot)?.nodeId === nodeId)
  );
}

/** @throws FleetError unavailable if no other node can take the volume's tasks */
function bestTarget(view: View, name: string, from: string): Node {
  const load = (id: string) =>
    [...view.all("volume")].filter(({ Places }) => Places.some(({ NodeID }) => NodeID === id))
      .length;
  const [best] = [...view.all("node")].filter((node) =>
    node.ID !== from && node.Status.State === "ready" &&
    (node.Spec.Availability ?? "active") === "active" && node.Description?.Volumes !== undefined &&
    node.Description.Volumes.Problem === undefined &&
    companions(view, name, from).every((each) =>
      forbiddenOn(view, each, { from, to: node }) === undefined && !isHome(view, each, node.ID)
    )
  ).sort((a, b) => load(a.ID) - load(b.ID) || (nodeName(a) < nodeName(b) ? -1 : 1));
  if (best) return best;
  throw new FleetError("unavailable", `no other node can take volume ${name} and its tasks`);
}

/**
 * A volume can have different data on several nodes. Returns the entry of `volume.Places` that a
 * request refers to. `flag` is the command-line option that selects a node; the error message names
 * this option if the choice is ambiguous.
 * @throws FleetError not-found, invalid
 */
export function choosePlace(
  view: View,
  volume: Volume,
  nodeId: string | undefined,
  flag: string,
): VolumePlace {
  const places = volume.Places.filter(({ NodeID }) => view.get("node", NodeID) !== undefined);
  if (nodeId !== undefined) {
    const place = places.find(({ NodeID }) => NodeID === nodeId);
    if (place) return place;
    throw new FleetError("not-found", `${nameOf(view, nodeId)} has no volume ${volume.ID}`);
  }
  const used = places.filter(({ NodeID }) => usersOn(view, NodeID).has(volume.ID));
  const [first, ...others] = used.length > 0 ? used : places;
  if (!first) throw new FleetError("not-found", `no node has data of volume ${volume.ID}`);
  if (others.length > 0) {
    const names = [first, ...others].map(({ NodeID }) => nameOf(view, NodeID)).sort().join(", ");
    throw new FleetError(
      "invalid",
      `volume ${volume.ID} has different data on ${names}: name one with ${flag}`,
    );
  }
  return first;
}

/** The volumes that move together. */
const movedWith = (view: View, id: string) =>
  [...view.all("volume")].filter(({ Move }) => Move?.ID === id);

/** Records the progress of a move. Returns false if the move has ended already. */
export function progressMove(
  { tx }: ControlContext,
  { id, move }: ControlArgs<"volume.progress">,
): boolean {
  const volumes = movedWith(tx, id);
  for (const volume of volumes) {
    tx.update("volume", { ...volume, Move: { ...volume.Move!, ...move } });
  }
  return volumes.length > 0;
}

/**
 * Ends a move. The data is now at the target, unless the result has a `Problem`, in which case it
 * is still at the source. Returns false if the move had already ended; the caller must then not
 * remove any data.
 */
export function endMove(
  { tx, nowMs }: ControlContext,
  { id, result: { Problem, ...result } }: ControlArgs<"volume.moved">,
): boolean {
  const volumes = movedWith(tx, id);
  for (const volume of volumes) {
    const { Move, ...rest } = volume;
    const { From, To } = Move!;
    const LastMove = { ID: id, From, To, At: timeText(nowMs), ...result };
    if (Problem !== undefined) {
      // A move uses up any standby copy on the target node. If the move failed in the `switch`
      // phase, that copy is already gone, so drop its record.
      const Copies = (rest.Copies ?? []).filter(({ NodeID }) =>
        Move!.Phase === "copy" || NodeID !== To
      );
      tx.update("volume", {
        ...rest,
        ...(rest.Copies ? { Copies } : {}),
        LastMove: { ...LastMove, Problem: sentence(Problem) },
      });
      continue;
    }
    const moved = volume.Places.find(({ NodeID }) => NodeID === From);
    const { NewerOn: _, ...place } = moved ?? { NodeID: To };
    const others = volume.Places.filter(({ NodeID }) => NodeID !== From && NodeID !== To);
    const Copies = (volume.Copies ?? []).filter(({ NodeID }) => NodeID !== To)
      .map((copy) => copy.From === From ? { ...copy, From: To } : copy);
    const Users = (place.Users ?? []).map((user) => ({ ...user, At: timeText(nowMs) }));
    const Places = [...others, { ...place, Users, NodeID: To, UsedAt: timeText(nowMs) }];
    tx.update("volume", {
      ...rest,
      ...backupsFollow(volume, From, To),
      LastMove,
      Copies,
      Places,
    });
  }
  return volumes.length > 0;
}

/** Cancels a move. The data stays where it is. @throws FleetError not-found */
export function cancelMove(
  context: ControlContext,
  { name }: ControlArgs<"volume.cancel">,
): null {
  const { Move } = findVolume(context.tx, name);
  if (!Move) throw new FleetError("not-found", `volume ${name} is not being moved`);
  endMove(context, { id: Move.ID, result: { Problem: "it was cancelled" } });
  return null;
}

/**
 * Lets waiting tasks start without their old data. The old data is not deleted from its node, but
 * tasks will prefer the more recently used data.
 */
export function resetVolume(
  { tx }: ControlContext,
  { name }: ControlArgs<"volume.reset">,
): null {
  const volume = findVolume(tx, name);
  const Places = volume.Places.flatMap((place): VolumePlace[] => {
    if (!usersOn(tx, place.NodeID).has(name) || isAway(tx, place.NodeID)) return [];
    const { NewerOn: _, FromCopy: __, ...rest } = place;
    return [rest];
  });
  // If a standby copy has an empty `From`, the original data is lost and tasks wait for the copy to
  // take over. To end that wait, set `From` to the node that holds the copy.
  const Copies = (volume.Copies ?? []).map((copy) =>
    copy.From === "" ? { ...copy, From: copy.NodeID } : copy
  );
  tx.update("volume", { ...volume, Places, ...(volume.Copies ? { Copies } : {}) });
  return null;
}

/**
 * Changes a volume's plan for standby copies. `plan.Count` includes the original data, so 1 means
 * that no copies are made.
 * @throws FleetError invalid, not-found
 */
export function planCopies(
  { tx }: ControlContext,
  { name, plan }: ControlArgs<"volume.update">,
): null {
  const { CopyPlan: old, CopyProblem: _, ...volume } = findVolume(tx, name);
  const next: CopyPlan = {
    Count: old?.Count ?? 1,
    EveryMs: old?.EveryMs ?? 5 * 60_000,
    TakeOverMs: old?.TakeOverMs ?? 10 * 60_000,
    ...plan,
  };
  if (next.Count < 1 || next.Count > MAX_COPIES) {
    throw new FleetError(
      "invalid",
      `copies: a number from 1 (only the data itself) to ${MAX_COPIES}`,
    );
  }
  if (next.EveryMs < MIN_EVERY_MS) throw new FleetError("invalid", "every: at least 1m");
  if (next.TakeOverMs < 0) throw new FleetError("invalid", "take-over: a duration, or 0 for never");
  tx.update("volume", { ...volume, ...(next.Count > 1 ? { CopyPlan: next } : {}) });
  return null;
}

/**
 * Records a completed copy, or why the copy failed. If `lost` names a node, drops the record of
 * that node's copy.
 */
export function recordCopy(
  { tx, nowMs }: ControlContext,
  { name, copy, problem, lost }: ControlArgs<"volume.copied">,
): null {
  const found = tx.get("volume", name);
  if (!found) return null;
  const { CopyProblem: _, ...volume } = found;
  const others = (volume.Copies ?? []).filter(({ NodeID }) =>
    NodeID !== copy?.NodeID && NodeID !== lost
  );
  const Places = copy
    ? volume.Places.map((place) => {
      const { FromCopy: _, ...rest } = place;
      const isKnown = nowMs - timeMs(place.UsedAt) > TOLD_MS;
      return place.NodeID === copy.From && isKnown ? rest : place;
    })
    : volume.Places;
  tx.update("volume", {
    ...volume,
    Places,
    Copies: copy ? [...others, copy] : others,
    ...(problem === undefined ? {} : { CopyProblem: sentence(problem) }),
  });
  return null;
}

/**
 * Switches tasks over to a standby copy after the node with the original data is lost. The original
 * data is not deleted, but is treated as older than the copy.
 * @throws FleetError not-found, or conflict if the lost node is back
 */
export function takeOver(
  { tx, nowMs }: ControlContext,
  { name, nodeId }: ControlArgs<"volume.take-over">,
): null {
  const volume = findVolume(tx, name);
  const copy = volume.Copies?.find(({ NodeID }) => NodeID === nodeId);
  if (!copy) throw new FleetError("not-found", `${nameOf(tx, nodeId)} has no copy of ${name}`);
  if (usersOn(tx, copy.From).has(name) && !isAway(tx, copy.From)) {
    throw new FleetError(
      "conflict",
      `${nameOf(tx, copy.From)} is back, and its tasks use the data`,
    );
  }
  const source = volume.Places.find(({ NodeID }) => NodeID === copy.From);
  const LostAt = tx.get("node", copy.From)?.DownSince;
  const place: VolumePlace = {
    NodeID: nodeId,
    UsedAt: timeText(Math.max(nowMs, timeMs(source?.UsedAt) + 1)),
    Users: (source?.Users ?? []).map((user) => ({ ...user, At: timeText(nowMs) })),
    FromCopy: { At: copy.At, ...(LostAt === undefined ? {} : { LostAt }) },
  };
  tx.update("volume", {
    ...volume,
    ...backupsFollow(volume, copy.From, nodeId),
    Places: [
      ...volume.Places.filter(({ NodeID }) => NodeID !== nodeId && tx.get("node", NodeID)),
      place,
    ],
    Copies: volume.Copies!.filter(({ NodeID }) => NodeID !== nodeId),
  });
  return null;
}

/** Scheduled backups follow the data to its new node after a move or a failover to a copy. */
const backupsFollow = ({ BackupOf }: Volume, from: string, to: string) =>
  BackupOf === from ? { BackupOf: to } : {};

/** Sanitizes and truncates a message from a node for storage and display. */
const sentence = (text: string) => printableSentence(text).slice(0, MAX_SENTENCE);

const isAway = (view: View, nodeId: string) => view.get("node", nodeId)?.Status.State !== "ready";

export function findVolume(view: View, name: string): Volume {
  const volume = view.get("volume", name);
  if (volume) return volume;
  throw new FleetError(
    "not-found",
    `no node has data of volume ${name}: see fleet volume ls`,
  );
}

/**
 * Returns the node, after checking that it can send or receive a volume.
 * @throws FleetError not-found, unavailable
 */
function movingNode(view: View, id: string): Node {
  const node = find(view, "node", id);
  const name = nodeName(node);
  const { Status: { State }, Description } = node;
  if (State !== "ready") throw new FleetError("unavailable", `node ${name} is ${State}`);
  const problem = Description?.Volumes?.Problem;
  if (problem === undefined) return node;
  throw new FleetError("unavailable", `${name} cannot move volumes: ${problem}`);
}

function nameOf(view: View, id: string): string {
  const node = view.get("node", id);
  return node ? nodeName(node) : id;
}
