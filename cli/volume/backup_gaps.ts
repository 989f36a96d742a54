import { FleetError, withCause } from "@/src/base/errors.ts";
import { longPauseText } from "@/src/features/volumes/freeze/long_pause.model.ts";
import { lossText } from "@/src/features/backups/records/model/losses.ts";
import { missingText } from "@/src/features/backups/records/model/missing_parts.ts";
import type { Lack } from "@/src/features/backups/records/model/project_folder.ts";
import { unaccepted, uncoveredText } from "@/src/features/backups/save/uncovered.model.ts";
import { dataTitle, isFolder } from "@/src/model/data/task_data.ts";
import type { BackupGaps } from "@/src/model/data/volume_backup.ts";
import type { ListShape } from "../render/list.ts";

/** A script must not take a partial backup for a whole one. @throws FleetError unavailable */
export function checkWhole(subject: string, missing: BackupGaps["Missing"]): void {
  if (!missing) return;
  throw new FleetError("unavailable", `the backup of ${subject} ${missingText(missing)}`);
}

/**
 * Without its images and its mounted files, an app is not the same on an empty machine.
 * @throws FleetError unavailable
 */
export function checkNothingLacks(stack: string, lacks: readonly Lack[]): void {
  const namesOf = (kind: Lack["Kind"]): string =>
    lacks.filter(({ Kind }) => Kind === kind).map(({ Name }) => Name).join(", ");
  const failure = (what: string, wayOut: string): FleetError =>
    new FleetError(
      "unavailable",
      `the backup of ${stack} lacks ${what}: ${wayOut}, and back up again`,
    );
  const images = namesOf("image");
  if (images) {
    throw failure(`the image ${images}`, "deploy an image that a registry or a ready machine has");
  }
  const edited = namesOf("edit");
  if (edited) throw failure(`the edits of ${edited}`, "run fleet up in the project's folder");
}

/** A list of backups has the column `Note` only after a loss or a partial backup. */
export function withNotes(shape: ListShape, rows: readonly { readonly Note: string }[]): ListShape {
  const { columns = Object.keys(shape.headers) } = shape;
  return rows.some(({ Note }) => Note)
    ? shape
    : { ...shape, columns: columns.filter((one) => one !== "Note") };
}

/** The warnings about a backup's result. One without `Uncovered` has only the names `Elsewhere`. */
export function gapWarnings(
  { Uncovered, Lost = [], Missing = [], Elsewhere = [], PauseMs }: BackupGaps & {
    readonly Elsewhere?: readonly string[];
    readonly PauseMs?: number;
  },
): string[] {
  // The failure of a partial backup names its missing data.
  const isUnreported = (data: { Name: string }) => !Missing.some(({ Name }) => Name === data.Name);
  const lacked = Uncovered
    ? unaccepted(Uncovered).filter(isUnreported).map((one) =>
      `${uncoveredText([one])} is not in the backup`
    )
    : Elsewhere.map(withLikelyReason);
  return [...lacked, ...Lost.map((loss) => `${lossText(loss)}, which stays as the last good one`)]
    .concat(longPauseText("the backup", PauseMs) ?? []).map((text) => `warning: ${text}`);
}

function withLikelyReason(name: string): string {
  const why = isFolder(name)
    ? "it is shared between nodes, or a global service mounts it"
    : "it has a driver or a file system of its own";
  return withCause(`${dataTitle(name)} is not in the backup`, why);
}
