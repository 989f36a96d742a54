/**
 * The messages with which a node makes a task wait for its data, or refuses to copy or restore that
 * data.
 */
import { waitsForUnheard } from "@/src/core/data/waits/unheard_nodes.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { DataRecord } from "@/src/model/data/data_records.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import type { Wait } from "@/src/model/tasks/wait.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { Flaw } from "./data_check.ts";

/**
 * If a node reports this kind of wait, the managers end the task. Its replacement then waits in the
 * scheduler, which can tell people what to do.
 */
const dataWait = (Problem: string): Wait => ({ Kind: "data-busy", Problem });

export function flawText(name: string, { kind, mount, hasDiskFailed }: Flaw): string {
  const title = dataTitle(name);
  if (hasDiskFailed) return `the disk with ${title} has failed`;
  if (mount) return `${title} is missing on its node, because ${mount} is not mounted`;
  if (kind === "other") return `${title} was replaced by other data on its node`;
  return `${title} is missing on its node, or was emptied`;
}

export const waitsForFlaw = (name: string, flaw: Flaw): Wait => dataWait(flawText(name, flaw));

/** The file with which a person says that a folder is no longer on a file system of its own. */
export const localMark = (folder: string): string => `${folder}/.fleet-local`;

/** Refuses a restore into a folder whose disk is not mounted. */
export function unmountedRefusal(name: string, mount: string): FleetError {
  const title = dataTitle(name);
  const mark = shellWord(localMark(mount));
  return new FleetError(
    "invalid",
    `${mount} is not mounted, and would later hide the restored ${title}: mount its disk or a new one, or to do without a disk there, run on that node: install -D /dev/null ${mark}`,
  );
}

export const waitsForMount = (folder: string): Wait => ({
  Kind: "data-unmounted",
  Problem: `waits, because the network file system with ${folder} is not mounted`,
  Ways: [{
    Text: `mount it on the task's node, or to start without it, run there: touch ${
      shellWord(localMark(folder))
    }`,
  }],
});

/**
 * Returns a wait if another node has, or may have, newer data for the slot; otherwise undefined.
 * @param slot the replica that wants to start, such as `shop_db.1`
 * @param unheard the nodes that have not reported their data since the cluster was restored
 */
export function waitsForNewer(
  slot: string,
  records: readonly DataRecord[],
  unheard: readonly string[],
): Wait | undefined {
  if (unheard.length > 0) return waitsForUnheard(unheard);
  for (const { Name, Others } of records) {
    const newer = Others.find(({ Users }) => Users.some(({ Slot }) => Slot === slot));
    if (newer) return dataWait(`waits for ${dataTitle(Name)}, which is newer on ${newer.NodeName}`);
  }
  return undefined;
}
