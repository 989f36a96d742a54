/** Connects the calls about clones to this node's adapters. */
import type { OwnBackups } from "@/src/features/backups/own_backups.wiring.ts";
import type { OwnVolumes } from "@/src/features/volumes/wiring/volumes.ts";
import { folderOfClone } from "@/src/model/stacks/clone.ts";
import { type NodeCalls, serveCalls } from "@/src/roles/exchange/node_calls.ts";
import { checkRoomForCopies, copyAtOneMoment } from "./making/adapters/local_copies.ts";
import { checkFree, deleteData, removeLinksOut } from "./records/clone_files.adapters.ts";
import { CLONE_CALLS } from "./records/model/clone_calls.ts";

export type OwnClones = Pick<OwnVolumes, "volumes" | "guard"> & Pick<OwnBackups, "moments">;

export function cloneCalls({ volumes, guard, moments }: OwnClones): NodeCalls {
  return serveCalls(CLONE_CALLS, {
    "clone-free": (own, { signal }) => checkFree(volumes, own, signal),
    "clone-room": ({ parts }, { signal }) => checkRoomForCopies(volumes, parts, signal),
    "clone-copy": async ({ parts: pairs, moment }, { signal, say }) => {
      const sources = pairs.map(({ from }) => from);
      const meet = moment === undefined ? undefined : moments.join(moment, say);
      // The copy must be of the tasks' real data, and can take hours.
      await guard.checkSource(sources, signal);
      await copyAtOneMoment(volumes, { pairs, meet }, signal);
      await guard.checkSource(sources, signal);
    },
    "clone-confine": ({ clone, names }) => removeLinksOut(folderOfClone(clone), names),
    "clone-delete": (own, { signal }) => deleteData(volumes, own, signal),
  });
}
