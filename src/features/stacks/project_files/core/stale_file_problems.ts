/** Words the problems for containers that do not see their project's files as they are on disk. */
import { shellWord } from "@/src/base/shell_words.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { Problem } from "@/src/model/problem.ts";
import type { View } from "@/src/model/view.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { specIndex } from "./stale_files.ts";

/**
 * One problem for each service and reason. A finding ends with a change of its service, so a
 * deployment ends its problem at once.
 */
export function* staleFileProblems(view: View): Iterable<Problem> {
  for (const { ID: stack, StaleFiles = [] } of view.all("stack")) {
    const groups = Map.groupBy(StaleFiles, (file) => `${file.Service} ${file.Reason}`);
    for (const files of groups.values()) {
      const { Service: name, Spec: foundAtIndex, Reason } = files[0]!;
      const service = view.byName("service", name);
      if (!service || specIndex(service) !== foundAtIndex) continue;
      const paths = files.map(({ Source }) => Source).join(", ");
      yield {
        Severity: "warning",
        Subject: name,
        Page: `#/service/${service.ID}`,
        ...(Reason === "copy" ? copyTexts(view, stack, paths) : replacedTexts(name, paths)),
      };
    }
  }
}

type Texts = Pick<Problem, "Kind" | "Title" | "Sentence" | "WayOut">;

function copyTexts(view: View, stack: string, paths: string): Texts {
  const { Path = "", Origin } = currentVersion(view, stack)?.Folder ?? {};
  const folder = `${Path} on ${nameOfNode(view, Origin?.Node ?? "")}`;
  return {
    Kind: "file-differs",
    Title: "A service does not have its project's files",
    Sentence: `it runs on a copy that differs from ${paths}`,
    WayOut: `once the project's files are as you want them, run fleet up in ${folder}`,
  };
}

const replacedTexts = (name: string, paths: string): Texts => ({
  Kind: "file-replaced",
  Title: "A service has files that were replaced",
  Sentence: `it does not see the new ${paths}, and still has what was there at its start`,
  WayOut: `run fleet up in the project's folder, or: fleet restart ${shellWord(name)}`,
});
