/**
 * Updates the records of a stack's data at the end of `fleet eject`, when Docker Compose has it
 * again.
 */
import { saveVolume, withoutPlace } from "@/src/core/control/volume_places.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { withPlace } from "@/src/core/data/location/uses.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import type { StackData } from "../../records/model/stack.ts";
import { storeStack } from "../../records/core/data_list.ts";

export interface HandedBack {
  /** The stack's name. */
  readonly name: string;
  /** The node on which Compose runs the stack. */
  readonly nodeId: string;
  /** The project's folders that the services mount there. */
  readonly data: readonly StackData[];
  /** The folders that the node has given other paths. */
  readonly renamed: readonly { readonly from: string; readonly to: string }[];
}

/**
 * Records that a stack's relative paths mean the folders of a project on a node, and that the stack
 * belongs on that node (`Home`). Its data there now belongs to Compose, so a later deployment goes
 * on with what Compose has left.
 */
export function handBack(tx: Transaction, { name, nodeId, data, renamed }: HandedBack): void {
  storeStack(tx, name, { Data: data, Home: { NodeID: nodeId } });
  for (const { from, to } of renamed) movePlace(tx, nodeId, from, to);
  releaseData(tx, name, nodeId);
}

/** Moves the node's place, and the plans for backups and copies, to the record of the new path. */
function movePlace(tx: Transaction, nodeId: string, from: string, to: string): void {
  const source = tx.get("volume", from);
  const place = placeOn(source, nodeId);
  if (!source || !place) return;
  const { BackupPlan, CopyPlan, ...withoutPlans } = source;
  saveVolume(tx, withoutPlace(withoutPlans, nodeId));

  const target = tx.get("volume", to) ?? { ID: to, Places: [] } as unknown as Volume;
  const { Users = [], UsedAt } = place;
  // The slots have their newest data here, even if they have used the new path on another node.
  const movedSlots = new Set(Users.map(({ Slot }) => Slot));
  const Places = target.Places.map((other) => ({
    ...other,
    Users: (other.Users ?? []).filter(({ Slot }) => !movedSlots.has(Slot)),
  }));
  const plans = { ...(BackupPlan && { BackupPlan }), ...(CopyPlan && { CopyPlan }) };
  const movedPlace = { NodeID: nodeId, Users, ...(UsedAt && { UsedAt }) };
  saveVolume(tx, withPlace({ ...target, ...plans, Places }, movedPlace));
}

/** Clears `Lasting`, the mark that a slot needs its data even after its service was removed. */
function releaseData(tx: Transaction, stack: string, nodeId: string): void {
  for (const volume of [...tx.all("volume")]) {
    const place = placeOn(volume, nodeId);
    if (!place?.Users?.some(({ Stack }) => Stack === stack)) continue;
    const Users = place.Users.map((user) => {
      const { Lasting: _, ...released } = user;
      return user.Stack === stack ? released : user;
    });
    saveVolume(tx, withPlace(volume, { ...place, Users }));
  }
}
