/** Plans a rollback: checks that the checkpoint can still be used, and describes what is lost. */
import { humanDuration } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { minuteText, timeMs } from "@/src/model/meta.ts";
import { keepsPresentValue, withPresentSecrets } from "@/src/model/files/replaced_secrets.ts";
import type { View } from "@/src/model/view.ts";
import { type Checkpoint, KEPT_DAYS } from "../../job/model/update.ts";
import type { UpdatePlan } from "@/src/features/stacks/request/safe_update.model.ts";
import { liesIn } from "@/src/core/data/location/real_paths.ts";
import type { Uncovered } from "@/src/model/data/uncovered.ts";
import { uncoveredText } from "@/src/features/backups/save/uncovered.model.ts";
import { coverOf, titlesOf } from "../../job/core/covered_data.ts";
import { checkpointHooks, servicesOf } from "../../job/core/records.ts";
import { movedCheckpoint } from "./moved_checkpoint.ts";

/**
 * The stack's checkpoint with today's paths, and with `Uncovered` set to the data that it lacks by now.
 * @throws FleetError not-found if it is missing or has expired; conflict if the stack is down, or
 * its data has left its node
 */
export function usableCheckpoint(view: View, stack: string, nowMs: number): Checkpoint {
  const stored = view.get("update", stack)?.Checkpoint;
  if (!stored || timeMs(stored.Until) <= nowMs) {
    throw new FleetError(
      "not-found",
      `the stack ${stack} has no checkpoint: a safe update keeps one for ${KEPT_DAYS} days, and fleet stack restore brings back a backup`,
    );
  }
  if (servicesOf(view, stack).length === 0) {
    throw new FleetError("conflict", `the stack ${stack} is down: run fleet up first`);
  }
  const checkpoint = movedCheckpoint(view, stack, stored);
  checkDataHasNotMoved(view, stack, checkpoint);
  return { ...checkpoint, Uncovered: dataMissingFrom(view, stack, checkpoint) };
}

/** A checkpoint stays on the node that made it, so each part must still be on that node. */
function checkDataHasNotMoved(view: View, stack: string, checkpoint: Checkpoint): void {
  const specs = [...checkpoint.Services, ...servicesOf(view, stack).map(({ Spec }) => Spec)];
  // All data that a checkpoint would copy now. The empty list means that nothing is excluded.
  const presentParts = checkpointHooks(view).coverOf(view, stack, specs, []).parts;
  const moved = checkpoint.Parts.find((saved) =>
    !presentParts.some((part) => part.Name === saved.Name && part.NodeID === saved.NodeID)
  );
  if (!moved) return;
  const { Name, NodeID, SavedAs = Name } = moved;
  const canMoveBack = presentParts.some((part) => part.Name === Name) && view.get("node", NodeID);
  if (canMoveBack) {
    const node = nameOfNode(view, NodeID);
    const command = `fleet volume move ${shellWord(Name)} ${node}`;
    throw new FleetError(
      "conflict",
      `${Name} has left ${node}, where its checkpoint is: run ${command} first`,
    );
  }
  throw new FleetError(
    "conflict",
    `${Name} was moved, removed or shared after the checkpoint: fleet volume restore ${SavedAs}@${checkpoint.At} brings back only its data`,
  );
}

/**
 * The stack's data that the checkpoint lacks, each with a reason. If the checkpoint has recorded a
 * reason for some data, that reason is used and not today's.
 */
function dataMissingFrom(view: View, stack: string, checkpoint: Checkpoint): Uncovered[] {
  const saved = checkpoint.Parts;
  // The stack's data today: the `parts` that a checkpoint could copy, and the `uncovered` rest.
  const present = coverOf(view, stack, []);
  const addedSince = present.parts
    .filter(({ Name, NodeID }) =>
      !saved.some((part) => part.NodeID === NodeID && liesIn(view, Name, part.Name, NodeID))
    )
    .map(({ Name }): Uncovered => ({ Name, Reason: "new" }));
  const uncoveredNow = present.uncovered.filter(({ Name }) =>
    !saved.some((part) => part.Name === Name)
  );
  const missing = [...addedSince, ...uncoveredNow, ...(checkpoint.Uncovered ?? [])];
  const lastByName = new Map(missing.map((data) => [data.Name, data]));
  return [...lastByName.values()];
}

/** The checkpoint's specs, without the data of secrets that a person has replaced since. */
export function savedServices(
  view: View,
  { Services }: Checkpoint,
): ReturnType<typeof withPresentSecrets>[] {
  return Services.map((spec) =>
    withPresentSecrets(view, spec, view.byName("service", spec.Name!)?.Spec)
  );
}

/** What the person reads before the rollback begins. */
export function planRollback(
  view: View,
  stack: string,
  nowMs: number,
): UpdatePlan & { checkpoint: Checkpoint } {
  const checkpoint = usableCheckpoint(view, stack, nowMs);
  const { Parts, StackVersion } = checkpoint;
  const stoppedAt = checkpoint.StoppedAt ?? checkpoint.At;
  const age = humanDuration(nowMs - timeMs(stoppedAt)).toLowerCase();
  const version = StackVersion ? `version ${StackVersion}` : "its services";
  const Lines = [
    `${stack} goes back to ${version} and the data of ${minuteText(stoppedAt)}.`,
    `This gives up all that was written since then (${age}) to ${titlesOf(Parts)}.`,
  ];
  if (checkpoint.Services.length === 0) Lines.push(`${stack} was down then, and so goes down.`);
  const Warnings = dataMissingFrom(view, stack, checkpoint)
    .map((data) => `${uncoveredText([data])} is not in the checkpoint, and stays as it is`);
  const keptSecrets = new Set(savedServices(view, checkpoint).flatMap(({ names }) => names));
  Warnings.push(...[...keptSecrets].map(keepsPresentValue));
  return { checkpoint, Data: Parts.map(({ Name }) => Name), Lines, Warnings };
}
