/**
 * The sentences in which the command line, the dashboard and notifications describe a safe update:
 * its current step, and its result.
 */
import { withCause } from "@/src/base/errors.ts";
import { findingsText, withResult } from "@/src/features/stacks/records/model/finding.ts";
import { uncoveredText } from "@/src/features/backups/save/uncovered.model.ts";
import type { UpdateResult, UpdateStatus } from "./update.ts";

export function stepText({ Step, HasData, IsRollback }: NonNullable<UpdateStatus["Job"]>): string {
  if (IsRollback) {
    if (Step === "prepare") return "Pulling the old images";
    return Step === "stop" ? "Stopping the app" : "Restoring the checkpoint";
  }
  switch (Step) {
    case "prepare":
      return HasData ? "Pulling images and copying data, while the app serves" : "Pulling images";
    case "stop":
      return "Stopping the app for its checkpoint";
    case "judge":
      return "Trying the new version";
    case "undo":
      return `Going back to the old version${HasData ? " and its checkpoint" : ""}`;
  }
}

/** Names the files that were new since the checkpoint when an undo replaced the data. */
export const newFilesText = ({ NewFiles = [] }: UpdateResult): string =>
  NewFiles.map(({ Data, Names }) => `${Names} (${Data})`).join("; ");

export function resultText(result: UpdateResult): string {
  const { Note } = result;
  const reason = result.Failure?.Reason;
  switch (result.Outcome) {
    case "updated":
      return updatedText(result);
    case "unchanged":
      return withCause("nothing was changed", reason);
    case "undone": {
      const undone = withCause(`the update was undone, and ${wayBackText(result)}`, reason);
      return Note ? `${undone}; ${Note}` : undone;
    }
    case "failed":
      return withCause("the update has failed, and was not undone", reason);
    case "rolled-back":
      return Note ? `${wayBackText(result)} (${Note})` : wayBackText(result);
  }
}

function updatedText({ ClosedMs, Findings, Uncovered = [] }: UpdateResult): string {
  const closed = ClosedMs === undefined ? "" : `, after ${Math.round(ClosedMs / 1000)} s closed`;
  const unchecked = withResult(Findings, "not-checked");
  const state = unchecked.length === 0
    ? `works and serves${closed}`
    : `runs${closed}, but is not checked: ${findingsText(unchecked)}`;
  const uncovered = uncoveredText(Uncovered);
  if (!uncovered) return `the new version ${state}`;
  return `the new version ${state}; there is no way back for ${uncovered}`;
}

/** The state of the app after its "way back" to the checkpoint: an undo or a rollback. */
function wayBackText(result: UpdateResult): string {
  const state = oldVersionText(result);
  const uncovered = uncoveredText(result.Uncovered ?? []);
  return uncovered ? `${state}, but not the old data of ${uncovered}` : state;
}

function oldVersionText({ HadData, WasDown, Uncovered, NotBack }: UpdateResult): string {
  // The text claims "its data" only if the checkpoint is known to have all of the data.
  const isComplete = Uncovered?.length === 0;
  const restored = isComplete ? "data" : "checkpoint";
  const withData = HadData ? ` with its ${restored}` : "";
  // `NotBack` is set while the old version does not run, and has a reason if its start has failed.
  if (NotBack?.Reason) return `the old version does not run${withData} (${NotBack.Reason})`;
  if (NotBack) return `the old version is starting${withData}`;
  if (WasDown) {
    return `the stack is down as before, with its ${isComplete ? "old data" : "checkpoint"}`;
  }
  return HadData ? `the old version and its ${restored} are back` : "the old version is back";
}

/** The last lines of the log of the container that has failed. */
export const logLines = ({ Failure }: UpdateResult): string[] =>
  Failure?.Log ? Failure.Log.split("\n") : [];
