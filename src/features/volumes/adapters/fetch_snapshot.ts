import { basename } from "node:path";
import { FleetError, messageOf } from "../../../base/errors.ts";
import { dataTitle, isFolder } from "../../../model/task_data.ts";
import { isSetIdForbidden, SET_ID_FORBIDDEN } from "../../../adapters/host/set_id_bits.ts";
import { removeTree } from "./folders.ts";
import type { ReceivedData } from "./received_data.ts";
import type { Restic } from "./restic.ts";
import type { Part } from "./snapshot_tags.ts";

interface Wish {
  readonly name: string;
  readonly snapshot: string;
  /** All that the snapshot has. */
  readonly parts: readonly Part[];
}

/**
 * Copies one name's data from a snapshot to a folder beside the volumes. {@link ReceivedData.adopt}
 * then puts the data into place. Returns the size of the data in bytes. restic reads without a lock,
 * so the locks of a lost node cannot prevent a restore.
 * @throws FleetError not-found, unavailable
 */
export async function fetchSnapshot(
  restic: Restic,
  received: ReceivedData,
  { name, snapshot, parts }: Wish,
  caller: AbortSignal,
): Promise<number> {
  const lacks = () => new FleetError("not-found", `snapshot ${snapshot} has no ${dataTitle(name)}`);
  // 0.2.0 saved a folder under the name of a volume with `o=bind`, if a person used that name.
  const isAlias = isFolder(name) && parts.length === 1 && !isFolder(parts[0]!.name);
  const part = isAlias ? parts[0] : parts.find((each) => each.name === name);
  if (!part) throw lacks();
  if (isSetIdForbidden()) throw new FleetError("unavailable", SET_ID_FORBIDDEN);
  // The first name of a snapshot asks for the space of all names.
  const least = part === parts[0] ? await leastBytes(restic, snapshot, caller) : 0;
  return await received.fill(name, least, async (folder, signal) => {
    const { path } = part;
    if (path === undefined) return await restore(restic, [snapshot, "--target", folder], signal);
    const root = `${await Deno.realPath(folder)}/.root`;
    const pattern = path.replace(/[\\*?[\]]/g, "\\$&");
    await restore(restic, [snapshot, "--target", root, "--include", pattern], signal);
    // The path comes from the repository, and must not lead out of the restored files.
    const real = await Deno.realPath(`${root}${path}`).catch(() => undefined);
    if (!isFolder(path) || real !== `${root}${path}`) throw lacks();
    await Deno.rename(real, `${folder}/.data`);
    await removeTree(root);
    await Deno.rename(`${folder}/.data`, `${folder}/${basename(path)}`);
  }, caller);
}

/**
 * Estimates the space that a restore needs. `raw-data` counts duplicate data, such as identical
 * files and the holes in sparse files, only once. The sum of all file sizes could be too high an
 * estimate, and a restore that fits on the disk could then be refused.
 */
async function leastBytes(restic: Restic, snapshot: string, signal: AbortSignal): Promise<number> {
  const args = ["stats", "--no-lock", "--mode", "raw-data", snapshot];
  return (await restic.json<{ total_size: number }>(args, { signal })).total_size;
}

async function restore(restic: Restic, what: readonly string[], signal: AbortSignal) {
  const args = ["restore", "--no-lock", ...what];
  const unread = await restic.command([...args, "--sparse"], { signal }).catch((error) => {
    // restic before 0.15 has no `--sparse`. Restore without it; holes in files then take up space.
    if (!messageOf(error).includes("unknown flag")) throw error;
    return restic.command(args, { signal });
  });
  if (unread.length > 0) throw new FleetError("unavailable", `restic: ${unread.join("; ")}`);
}
