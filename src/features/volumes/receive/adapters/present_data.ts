/** Judges the data that a move finds on its target, and would set aside. */
import { bytePath } from "../../disks/adapters/byte_paths.ts";
import { exists } from "../../disks/adapters/folders.ts";
import { find, IS_WORK, literal } from "../../disks/adapters/walk.ts";
import { birthOf } from "../../inventory/adapters/describe_data.ts";
import type { ArrivingPart, PresentData } from "../../jobs/data_calls.model.ts";
import { type Area, areasOf } from "../../replace/adapters/areas.ts";
import { readEdit, staysInProject } from "../../set_aside/adapters/left_files.ts";
import { lastSent, stateSinceSent } from "../../set_aside/adapters/sent_notes.ts";

export async function judgePresentData(
  ownFolder: string,
  { name, path, sentAs }: ArrivingPart & { readonly path: string },
  signal: AbortSignal,
): Promise<PresentData[number]["state"]> {
  if (!exists(path)) return "none";
  const note = lastSent(ownFolder, name);
  const sent = note?.move === sentAs ? note : undefined;
  const isText = staysInProject(ownFolder, name) && !sent?.isCopied;
  const edit = isText ? readEdit(ownFolder, name, path) : undefined;
  if (edit?.isText) return edit.text === undefined ? "spare" : "edited";
  const areas = await areasOf({ targets: [{ name, path, from: path }], keptLinks: [] }, signal);
  // No move changes a read-only area.
  if (!await hasFile(areas.filter(({ isReadOnly }) => !isReadOnly), signal)) return "none";
  if (!sent) return "unique";
  const state = await stateSinceSent(ownFolder, name, path);
  if (state === "unchanged") return "spare";
  // Most drains are for a reboot, after which the app must still return to its project.
  const hasStayed = !!sent.stayingBirth && sent.stayingBirth === birthOf(await Deno.stat(path));
  return state === "unproven" && hasStayed ? "unproven" : "unique";
}

/** Folders alone are no data: mount points stay behind. An unreadable folder may have files. */
async function hasFile(areas: readonly Area[], signal: AbortSignal): Promise<boolean> {
  for (const { path, holes } of areas) {
    const isHole = holes.flatMap((hole) => ["-o", "-path", literal(path + hole)]);
    const first = ["(", ...IS_WORK, ...isHole, ")", "-prune", "-o", "!", "-type", "d"];
    let isFound = false;
    const expression = [...first, "-print0", "-quit"];
    const errorCount = await find([bytePath(path)], expression, signal, () => isFound = true);
    if (isFound || errorCount > 0) return true;
  }
  return false;
}
