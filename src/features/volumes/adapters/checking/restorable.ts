/** Lets the restore of a damaged backup fail early, with the name of a whole one. */
import { FleetError, kindOf } from "../../../../base/errors.ts";
import { READ_ALL, REPAIR, wholeText } from "../../model/damage_words.ts";
import type { Restic } from "../restic.ts";
import { clusterOfTags, partsOf } from "../snapshot_tags.ts";
import { checkFiles, damagedAmong } from "./affected.ts";
import { ownedBackups, ownerKey } from "./owned_backups.ts";
import { Reader, shortId } from "./reader.ts";
import { kinship } from "../../../../model/volume_backup.ts";

/** The backups that are searched at once for a whole one. */
const SEARCHED = 10;

/**
 * Checks that the repository has all files of these snapshots, and reads no data. The node's cache
 * counts, because it serves the restore too. A check that fails forbids no restore.
 * @throws FleetError invalid
 */
export async function checkRestorable(
  restic: Restic,
  snapshots: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  if (snapshots.length === 0) return;
  const refusal = await refusalOf(new Reader(restic, signal), snapshots.map(shortId))
    .catch(() => signal.throwIfAborted());
  if (refusal) throw new FleetError("invalid", refusal, { facts: { isUnread: true } });
}

async function refusalOf(reader: Reader, wanted: readonly string[]): Promise<string | undefined> {
  const { sizes } = await checkFiles(reader, "packs");
  const [id] = await damagedAmong(reader, wanted, sizes);
  if (id === undefined) return undefined;
  if (reader.bad.values().some(({ Kind }) => Kind === "index")) {
    return `the index of the backup repository is damaged: run ${REPAIR}, and try again`;
  }
  const listed = new Map((await reader.snapshots()).map((one) => [shortId(one.id), one]));
  const all = ownedBackups([...listed.values()]);
  const own = all.find(({ needs }) => needs.includes(id));
  const slots = (id: string) => partsOf(listed.get(id)!).flatMap(({ slots }) => slots);
  const cluster = (id: string) => clusterOfTags(listed.get(id)!.tags);
  const others = all.filter((one) =>
    own && one !== own && ownerKey(one) === ownerKey(own) && cluster(one.ID) === cluster(own.ID) &&
    kinship(slots(one.ID), slots(own.ID)) !== "sibling" && one.needs.every((id) => listed.has(id))
  );
  let whole;
  while (!whole && others.length > 0) {
    const some = others.splice(0, SEARCHED);
    const damaged = await damagedAmong(reader, some.flatMap(({ needs }) => needs), sizes);
    whole = some.find(({ needs }) => !needs.some((id) => damaged.has(id)));
  }
  return `the repository has lost data of backup ${own?.ID ?? id}, and ${wholeText(whole)}: ${
    whole ? "restore that one, or " : ""
  }try ${REPAIR}`;
}

/** Runs a command that reads a snapshot, and ends it at the first damage. @throws FleetError invalid */
export async function readSnapshot(
  restic: Restic,
  args: readonly string[],
  { signal, ...run }: {
    readonly signal: AbortSignal;
    readonly output?: WritableStream<Uint8Array>;
    readonly onLine?: (line: string) => void;
  },
): Promise<void> {
  const reader = new Reader(restic, signal);
  await reader.command(args, { ...run, isStrict: true }).catch(
    async (error: unknown) => {
      if (kindOf(error) !== "corrupt") throw error;
      // All files are missing from a disk that was unplugged.
      await reader.command(["cat", "config"]);
      throw new FleetError(
        "invalid",
        `data of this backup is damaged in the repository: ${READ_ALL} names the newest whole backup`,
        { facts: { isUnread: true } },
      );
    },
  );
}
