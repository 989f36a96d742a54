/**
 * Compares the files that a deployment sends into a folder on a node with those that an earlier
 * version of the stack has sent there, to warn of files that are lost.
 */
import { PACKED_LABEL } from "@/src/model/project_files/packed_files.ts";
import type { View } from "@/src/model/view.ts";
import { hasRun, historyOf } from "../../versions/core/history.ts";
import { droppedFilesWarning } from "./dropped_files.ts";
import type { PlannedBind } from "./planned_bind.ts";
import { contentOf } from "../../versions/model/stack_lookups.ts";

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
