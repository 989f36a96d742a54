/** The words of the audit log that tell a stop, a start, a restart and a scaling apart. */
import type { Service } from "@/src/model/services/service.ts";
import { isStopped } from "@/src/model/services/stopped.ts";

export function serviceChanges(before: Service | undefined, after: Service | undefined): string[] {
  if (!before || !after) return [];
  if (isStopped(before.Spec) !== isStopped(after.Spec)) {
    return [isStopped(after.Spec) ? "stop" : "start"];
  }
  const words: string[] = [];
  if (restartsOf(after) > restartsOf(before)) words.push("restart");
  if (replicasOf(after) !== replicasOf(before)) {
    words.push(`replicas ${replicasOf(before)} -> ${replicasOf(after)}`);
  }
  return words;
}

const restartsOf = ({ Spec }: Service): number => Spec.TaskTemplate?.ForceUpdate ?? 0;
const replicasOf = ({ Spec }: Service): number => Spec.Mode?.Replicated?.Replicas ?? 1;
