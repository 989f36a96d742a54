import { deploymentVerdict } from "../../core/orchestrator/deployment_verdict.ts";
import type { Config } from "../../model/config.ts";
import { deploymentResult, withVerdict } from "../../model/stack_version.ts";
import type { Reconciler } from "./control_loop.ts";

const LOOK_MS = 2_000;

const isOpen = ({ Spec }: Config): boolean => deploymentResult(Spec.Labels) === "deploying";

/** Writes the result into each record of a deployment that has none yet. */
export function deploymentReconciler(): Reconciler {
  return {
    name: "deployment results",
    tables: ["config"],
    allKeys: (view) => [...view.all("config")].filter(isOpen).map(({ ID }) => ID).sort(),
    keysOf: ({ table, object }) => table === "config" && isOpen(object) ? [object.ID] : [],
    reconcile(view, id, nowMs) {
      const kept = view.get("config", id);
      if (!kept || !isOpen(kept)) return { changes: [] };
      const verdict = deploymentVerdict(view, kept, nowMs);
      if (!verdict) return { changes: [], wakeAtMs: nowMs + LOOK_MS };
      const object = { ...kept, Spec: withVerdict(kept.Spec, verdict) };
      return { changes: [{ op: "update", table: "config", object }] };
    },
  };
}
