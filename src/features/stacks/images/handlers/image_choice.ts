/** The values that the steps share which choose a service's image from this node's engine. */
import type { DeployRequest } from "../../request/model/request.ts";
import type { Draft } from "../../plan/core/draft_plan.ts";
import type { EngineImage, ImageSources } from "./image_sources.ts";

/**
 * `observed` is the stack as it is in the cluster. `ran` has the image that has last run, by the
 * service's name. `earlier` has every image of the stack's history, with its last deployment's
 * time.
 */
export type ImageHistory = Pick<Draft, "observed" | "ran" | "earlier">;

/** What the choice of one image depends on. */
export interface Choice extends ImageHistory {
  readonly sources: ImageSources;
  readonly request: DeployRequest;
  readonly warn: (line: string) => void;
}

/** An image of the engine, and the name that the file has for it. */
export interface Local {
  readonly tag: string;
  readonly image: EngineImage;
}
