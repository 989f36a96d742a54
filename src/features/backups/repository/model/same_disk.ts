/** The warning about a backup repository that shares a disk with the data in it. */
import { dataTitle } from "@/src/model/data/task_data.ts";

/** `names` are the volumes and folders on that disk, at least one. */
export function sameDiskText(names: readonly string[]): string {
  const first = dataTitle(names[0]!);
  const more = names.length > 1 ? ` and ${names.length - 1} more` : "";
  return `the repository is on the same disk as ${first}${more}, so the backups are lost with that disk`;
}
