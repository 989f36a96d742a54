/**
 * Writes the warning for a deployment that sends a project's files into a folder on a node, and so
 * removes or replaces files that an earlier deployment has sent. The node keeps the old files
 * aside.
 */
import { ASIDE_NAME, STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { PACKED_LABEL, unpack } from "@/src/model/project_files/packed_files.ts";
import type { View } from "@/src/model/view.ts";
import { hasRun, historyOf } from "../../versions/core/history.ts";
import type { PlannedBind } from "./planned_bind.ts";
import { contentOf } from "../../versions/model/stack_lookups.ts";

const MAX_NAMED = 5;
const MAX_NAME_CHARS = 100;

/** A path of a project whose content is sent to a node. The contents are archives in base64. */
export interface TravellingPath {
  readonly stack: string;
  /** Such as `./uploads`. */
  readonly relative: string;
  /** The folder on the node. */
  readonly source: string;
  /** The content that an earlier deployment has last sent to `source`. */
  readonly before: string;
  /** The new content. Undefined if none is sent, and the node leaves the folder as it is. */
  readonly after: string | undefined;
}

/**
 * A warning that names the files that the deployment removes or replaces. Undefined without any.
 */
export function droppedFilesWarning(
  { stack, relative, source, before, after }: TravellingPath,
): string | undefined {
  if (after === undefined || !source.startsWith(`${STACKS_FOLDER}/`)) return undefined;
  const oldFiles = filesIn(before);
  const newFiles = filesIn(after);
  if (!oldFiles || !newFiles) return undefined;
  const leaving = [...oldFiles.keys()].filter((path) => oldFiles.get(path) !== newFiles.get(path));
  if (leaving.length === 0) return undefined;
  const removed = leaving.filter((path) => !newFiles.has(path));
  const replaced = leaving.filter((path) => newFiles.has(path));
  const changes: string[] = [];
  if (removed.length > 0) changes.push(`removes ${namesText(removed, relative)}`);
  if (replaced.length > 0) changes.push(`replaces ${namesText(replaced, relative)}`);
  const what = changes.join(", and ");
  return `${relative}: the deployment ${what}; the node moves the old files from ${source} to ${STACKS_FOLDER}/${ASIDE_NAME}/${stack}, except those that a service has changed`;
}

/** A file that is mounted alone has an empty path, and is shown as `relative`. */
function namesText(paths: readonly string[], relative: string): string {
  const names = paths.slice(0, MAX_NAMED)
    .map((path) => JSON.stringify((path || relative).slice(0, MAX_NAME_CHARS)));
  const more = paths.length > MAX_NAMED ? ` and ${paths.length - MAX_NAMED} more` : "";
  return names.join(", ") + more;
}

/** The content of each file and link. Undefined for damaged bytes, which no node delivers. */
function filesIn(packed: string): Map<string, string> | undefined {
  try {
    const files = unpack(Uint8Array.fromBase64(packed)).filter(({ kind }) => kind !== "folder");
    return new Map(files.map(({ path, bytes }) => [path, bytes.toBase64()]));
  } catch {
    return undefined;
  }
}

/** A warning if the new content lacks or replaces files that were sent before. */
export function droppedFiles(view: View, stack: string, bind: PlannedBind): string | undefined {
  const { source, travels } = bind;
  const { relative, packed: after } = bind.path;
  if (!travels || source === undefined || relative === undefined) return undefined;
  const before = lastSentContent(view, stack, relative);
  if (before === undefined || before === after) return undefined;
  return droppedFilesWarning({ stack, relative, source, before, after });
}

/** The path's packed content from the newest version that has run and has stored such content. */
function lastSentContent(view: View, stack: string, relative: string): string | undefined {
  for (const { version } of historyOf(view, stack).filter(hasRun)) {
    const names = (version.Parts?.Files ?? [])
      .filter((file) => view.get("secret", file.ID)?.Spec.Labels?.[PACKED_LABEL] === relative)
      .map((file) => file.Name)
      // The names end with the number of their part, and 10 comes after 9.
      .sort((a, b) => a.length - b.length || (a < b ? -1 : 1));
    const content = contentOf(view, version, names);
    if (content) return content;
  }
  return undefined;
}
