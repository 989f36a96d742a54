/**
 * The rule that no standby copy replaces data by itself if it is a copy of emptied data. The node
 * with the copy has then set the last good one aside, and only a person knows which one is wanted.
 */
import { shellWord } from "../../../base/shell_words.ts";
import { type CopyLoss, LOSS_TEXTS } from "../../../model/data/data_loss.ts";
import { dataTitle } from "../../../model/data/task_data.ts";
import { minuteText } from "../../../model/meta.ts";
import type { View } from "../../../model/view.ts";
import { nameOfNode } from "../waits/phrases.ts";
import type { CopiedSet } from "./copied_sets.ts";

/** A volume or folder that has lost data. The node `nodeId` has its last good copy. */
export interface EmptiedData extends CopyLoss {
  readonly name: string;
  readonly nodeId: string;
}

/**
 * The set's data whose copies lack what an earlier copy has, the earliest loss first. One node's
 * finding holds for all copies, because a node whose first copy came later cannot know of the loss.
 */
export function emptiedData(
  view: View,
  { names, from }: Pick<CopiedSet, "names" | "from">,
): EmptiedData[] {
  return names.flatMap((name) =>
    (view.get("volume", name)?.Copies ?? []).flatMap(({ NodeID, From, Lost }) =>
      Lost && From === from && From !== NodeID ? [{ ...Lost, name, nodeId: NodeID }] : []
    )
  ).sort((a, b) => a.GoodAt.localeCompare(b.GoodAt));
}

/** Such as `volume shop_db was emptied after the copy of 2026-05-01 04:00 UTC`. */
export const emptiedText = ({ name, Kind, GoodAt }: EmptiedData): string =>
  `${dataTitle(name)} ${LOSS_TEXTS[Kind]} after the copy of ${minuteText(GoodAt)}`;

/** The name of the last good copy, quoted for a shell. */
export const goodCopyId = ({ name, GoodAt }: EmptiedData): string => shellWord(`${name}@${GoodAt}`);

/** The command that brings back the last good copy, with the other data of its tasks. */
export const bringBackCommand = (view: View, data: EmptiedData): string =>
  `fleet volume restore --node ${shellWord(nameOfNode(view, data.nodeId))} ${goodCopyId(data)}`;
