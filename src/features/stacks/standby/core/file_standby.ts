/**
 * Carries a compose file's `x-standby` through a deployment. It is part of the version, so
 * rollbacks, undone updates and restores bring it back too.
 */
import { formatDuration, NS_PER_MS } from "@/src/base/duration.ts";
import { sameValue } from "@/src/core/dispatcher/assignments.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { standbyInFile, standbyKeyWarnings } from "@/src/core/stack/standby_key.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Person } from "@/src/model/access/person.ts";
import { type AppStandby, type FileStandby, MIN_EVERY_MS } from "@/src/model/stacks/standby.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { storeStandby } from "./standby_records.ts";
import { cloneOf } from "@/src/model/stacks/clone.ts";

interface PlannedStandby {
  readonly field: Pick<Version, "Standby">;
  /** The plan's line about the standby, if the file has one or ends one. */
  readonly lines: readonly string[];
  readonly warnings: readonly string[];
}

const fieldOf = (Standby: FileStandby | undefined) => Standby ? { Standby } : {};

/**
 * The field `Standby` of the new version. A standby puts data on other nodes, as a move does, so a
 * deployer's file leaves it as it is.
 * @throws FleetError invalid
 */
export function plannedStandby(
  view: View,
  stack: string,
  { file, person }: { readonly file: StackFile; readonly person: Person | undefined },
): PlannedStandby {
  if (cloneOf(view, stack)) return { field: {}, lines: [], warnings: [] };
  const asked = standbyInFile(file);
  const warnings = standbyKeyWarnings(file);
  if (person === undefined || person.role === "administrator") {
    return { field: fieldOf(asked), lines: standbyLines(view, stack, asked), warnings };
  }
  const present = currentVersion(view, stack)?.Standby;
  if (!sameValue(asked, present)) {
    warnings.push(`the change of x-standby has no effect: an administrator must deploy it`);
  }
  return { field: fieldOf(present), lines: standbyLines(view, stack, present), warnings };
}

export const STANDBY_STAYS = "standby: no change";

function standbyLines(view: View, stack: string, asked: FileStandby | undefined): string[] {
  const present = view.get("stack", stack)?.Standby;
  if (asked?.Switch !== "on") return endsStandby(present, asked) ? ["standby: ends"] : [];
  const { EveryMs, IsEager, TakeOverMs } = asked;
  const hasSamePace = present?.EveryMs === EveryMs && present.IsEager === IsEager;
  if (hasSamePace && present.TakeOverMs === TakeOverMs) return [STANDBY_STAYS];
  const duration = (ms: number) => formatDuration(ms * NS_PER_MS);
  const every = (IsEager ? `${duration(MIN_EVERY_MS)} to ` : "") + duration(EveryMs);
  const failover = TakeOverMs > 0
    ? `fails over after ${duration(TakeOverMs)}`
    : "leaves the failover to you";
  return [
    present ? "standby: gets other times" : "standby: is set up on another machine",
    `    copies the data every ${every}, and ${failover}`,
  ];
}

/** A file without the key ends no command's standby. */
function endsStandby(present: AppStandby | undefined, asked: FileStandby | undefined): boolean {
  if (!present) return false;
  return asked ? asked.Switch === "off" : present.IsFromFile === true;
}

/** Gives a stack the standby of its new version. */
export function applyFileStandby(
  tx: Transaction,
  name: string,
  asked: FileStandby | undefined,
): void {
  const present = tx.get("stack", name)?.Standby;
  // The first version of a clone is the original's.
  if (asked?.Switch === "on" && !cloneOf(tx, name)) {
    const { Switch: _, ...times } = asked;
    const Node = present?.Node;
    storeStandby(tx, name, { ...times, IsFromFile: true, ...(Node && { Node }) });
  } else if (endsStandby(present, asked)) {
    storeStandby(tx, name, undefined);
  }
}
