import type { ControlFeature } from "../core/control/feature.ts";
import type { OrchestratorFeature } from "../core/orchestrator/orchestrate.ts";
import type { DispatcherFeature } from "../core/dispatcher/assignments.ts";
import type { NodeFeature } from "./node_part.ts";
import type { WatchedFeature } from "../core/problems/list.ts";

/** What a feature adds to the kernel. `src/wiring/features.ts` lists the features. */
export interface Feature<Own extends object = object>
  extends ControlFeature, OrchestratorFeature, DispatcherFeature, WatchedFeature, NodeFeature<Own> {
}
