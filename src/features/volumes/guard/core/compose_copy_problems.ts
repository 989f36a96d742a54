/**
 * A node stops a container that Docker Compose starts on the data of a running task. This file
 * makes the warning that tells people why their `docker compose up` has not started the service.
 */
import { nodeName } from "@/src/model/nodes/node.ts";
import type { Problem } from "@/src/model/problem.ts";
import { copyFate, stoppedCopies } from "@/src/model/data/stopped_copies.ts";
import type { View } from "@/src/model/view.ts";

export function* copyProblems(view: View): Iterable<Problem> {
  for (const node of view.all("node")) {
    for (const { copy, service } of stoppedCopies(view, node)) {
      const advice = [
        'type "fleet compose" in place of "docker compose", also in scripts and cron jobs',
      ];
      if (copy.Stays) advice.push("remove that container with docker rm");
      if (copy.HasRun) advice.push("check the app's latest data");
      yield {
        Kind: "compose-copy",
        Severity: "warning",
        Title: "Docker Compose started a second copy",
        Subject: service.Spec.Name ?? service.ID,
        Sentence: `on ${nodeName(node)}, ${copyFate(copy)}`,
        WayOut: advice.join("; "),
        Page: `#/service/${service.ID}`,
      };
    }
  }
}
