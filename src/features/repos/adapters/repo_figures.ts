import type { Gauge } from "prom-client";
import { timeMs } from "../../../model/meta.ts";
import { repoTroubles } from "../model/repo.ts";
import type { View } from "../../../model/view.ts";

/**
 * Registers metrics of Git repositories. To update them, call the returned function with the
 * leader's view. A call without a view clears the metrics, because only the leader reports them.
 */
export function repoFigures(
  gauge: (name: string, help: string, labelNames: string[]) => Gauge,
): (view: View | undefined) => void {
  const troubles = gauge(
    "repo_troubles",
    "Number of problems with a Git repository and its stacks; on the leader.",
    ["repo"],
  );
  const looked = gauge(
    "repo_look_timestamp_seconds",
    "Time of the last check of a Git repository; on the leader.",
    ["repo"],
  );
  return (view) => {
    troubles.reset();
    looked.reset();
    for (const repo of view?.all("repo") ?? []) {
      const labels = { repo: repo.Spec.Name };
      troubles.set(labels, repoTroubles(repo, Date.now()).length);
      if (repo.LookedAt !== undefined) looked.set(labels, timeMs(repo.LookedAt) / 1000);
    }
  };
}
