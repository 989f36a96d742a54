/** What a snapshot records about its data, and the texts for a loss. */
import { type DataLoss, LOSS_TEXTS } from "@/src/model/data/data_loss.ts";
import { minuteText } from "@/src/model/meta.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";

/** Such as `volume shop_db was emptied after backup 1a2b3c4d of 2026-05-01 04:00 UTC`. */
export function lossText({ Name, Kind, Good, GoodAt }: DataLoss): string {
  const minute = minuteText(GoodAt);
  return `${dataTitle(Name)} ${LOSS_TEXTS[Kind]} after backup ${Good} of ${minute}`;
}

/** Leaves out the losses that happen again and again, as when an inbox is emptied. */
export const unusual = (losses: readonly DataLoss[] = []): DataLoss[] =>
  losses.filter((loss) => !loss.IsUsual);

/**
 * The refusal of a restore that names no backup while the newest one follows a loss. Only a person
 * knows whether the loss was an accident.
 * @param flag the option that names a backup, such as `--snapshot`
 */
export function choiceText(lost: readonly DataLoss[], flag: string, newestId: string): string {
  const losses = lost.map(lossText).join("; ");
  const goodId = lost.at(-1)!.Good;
  return `${losses}: choose the last good backup with ${flag} ${goodId}, ` +
    `or the newest with ${flag} ${newestId}`;
}

interface ListedBackup {
  readonly Lost?: readonly DataLoss[];
  /** The data for which this is the last backup before a loss. */
  readonly LastGoodOf?: readonly string[];
  /** The data that the backup could not save. */
  readonly Missing?: readonly string[];
}

/** The remark on a backup in lists. It is empty for most backups. */
export function lossNote({ Lost = [], LastGoodOf = [], Missing }: ListedBackup): string {
  const remarks: string[] = [];
  if (Missing) remarks.push(`not whole: lacks ${Missing.join(", ")}`);
  if (LastGoodOf.length > 0) remarks.push(`last good of ${LastGoodOf.join(", ")}`);
  const losses = new Set(Lost.map((loss) => `${loss.Name} ${LOSS_TEXTS[loss.Kind]}`));
  return [...remarks, ...losses].join("; ");
}
