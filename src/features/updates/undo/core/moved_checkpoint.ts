/** Writes today's paths into a checkpoint, because the project's folder may have moved since. */
import { controlFeatures } from "@/src/core/control/feature.ts";
import type { View } from "@/src/model/view.ts";
import type { StackRecord } from "@/src/features/backups/records/model/stack_backup.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { storedVersion } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import type { Checkpoint } from "../../job/model/update.ts";

export function movedCheckpoint(view: View, stack: string, checkpoint: Checkpoint): Checkpoint {
  const { State, Parts: moved } = presentRecord(view, stack, checkpoint);
  const Parts = checkpoint.Parts.map((part, i) => {
    const { Name } = moved[i]!;
    return Name === part.Name ? part : { ...part, Name, SavedAs: part.Name };
  });
  const { Services, Data, Originals = {} } = State;
  return { ...checkpoint, Parts, Services, Data, ...(checkpoint.Originals && { Originals }) };
}

/** The checkpoint's version, as a client would have read it in today's folder. */
export const movedVersion = (
  view: View,
  stack: string,
  checkpoint: Checkpoint,
): Version | undefined => presentRecord(view, stack, checkpoint).State.Version;

/** The feature `backups` finds what has moved, from a record such as a backup has. */
function presentRecord(view: View, Stack: string, checkpoint: Checkpoint): StackRecord {
  const { Services, Data, Originals = {}, StackVersion = 0 } = checkpoint;
  const Version = storedVersion(view, Stack, StackVersion);
  const State = { Services, Data, Originals, Networks: [], Files: [], ...(Version && { Version }) };
  const Parts = checkpoint.Parts.map(({ Name, Slots }) => ({
    Name,
    Slots,
    Node: "",
    Snapshot: "",
  }));
  const record = { Stack, State, Parts, LeftOut: [] };
  const backups = controlFeatures(view).find(({ withPresentFolders }) => withPresentFolders);
  return backups?.withPresentFolders?.(view, record) ?? record;
}
