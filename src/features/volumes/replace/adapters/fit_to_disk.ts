/**
 * Cuts the plan of a replacement down to the room on one disk. If the disk cannot hold the new data
 * beside the old, unchanged files stay in place, and only the others are fetched
 * (`kept: "changes"`). If even those do not fit, the differing old files are deleted first
 * (`kept: "nothing"`).
 */
import { FleetError } from "@/src/base/errors.ts";
import { asideBytesOn } from "../../set_aside/adapters/entries.ts";
import { chooseKept } from "../room_for_old_data.core.ts";
import { type AreaPlan, type PlanOptions, titlesOf } from "./area_plan.ts";
import { roomAt } from "../../disks/adapters/path_facts.ts";
import { bytesToStage, changesOf } from "./changed_files.ts";
import { roomText } from "../../disks/room_text.model.ts";

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

/**
 * Returns the plans as they are if all new data fits beside the old, and else plans that keep less.
 * @param wholePlans the plans of one disk, each of which keeps all old data
 * @throws FleetError invalid if the new data does not fit at all
 */
export async function fitToDisk(
  wholePlans: readonly AreaPlan[],
  options: PlanOptions,
): Promise<readonly AreaPlan[]> {
  const { area, disk } = wholePlans[0]!;
  // `usable` is `free` less a reserve for other programs. `forRoot` is `free` plus root's blocks.
  const { free, usable, forRoot } = roomAt(area.path);
  // Renames need room only for folders, so they may use the disk's last blocks.
  const available = wholePlans.every((plan) => plan.isMoved) ? forRoot : usable;
  const wholeBytes = sum(wholePlans.map((plan) => bytesToStage(plan, plan.selection)));
  if (wholeBytes <= available) return wholePlans;

  // The figures for messages. `aside` is the old data on this disk, which a person could prune.
  const aside = await asideBytesOn(options.ownFolder, disk);
  const reserve = free - usable;
  const roomFor = (bytes: number) => ({ needed: bytes + reserve, free, aside });
  const changes = await changesOf(wholePlans, options);
  const needs = changes.map(({ need }) => need);
  const changedBytes = sum(needs.map((need) => need.changes));
  const choices = chooseKept(needs, available);

  // `choices` says what each area keeps. It is undefined if the new data does not fit at all.
  const wouldBeRefused = !choices || (choices.includes("nothing") && !options.mayOverwrite);
  if (wouldBeRefused && await mayFitAsSparseFiles(options, available)) return wholePlans;
  if (!choices) {
    const room = roomFor(changedBytes - sum(needs.map((need) => need.freed)));
    throw new FleetError(
      "invalid",
      `the new data of ${titlesOf(wholePlans)} ${roomText(room)}: make room on it`,
    );
  }
  return wholePlans.map((plan, i) => {
    const kept = choices[i]!;
    const { selection, stamps } = changes[i]!;
    const keepsEveryFile = kept === "whole" || (kept === "changes" && selection.staying.size === 0);
    if (keepsEveryFile) return plan;
    const roomToKeepMore = roomFor(kept === "changes" ? wholeBytes : changedBytes);
    return { ...plan, selection, stamps, kept, room: roomToKeepMore };
  });
}

/** Sparse files may fit after all. If they do not, fetching them fails, and nothing is lost. */
async function mayFitAsSparseFiles(options: PlanOptions, available: number): Promise<boolean> {
  const leastBytes = await options.source.leastBytes?.(options.signal) ?? Infinity;
  return leastBytes <= available;
}
