/** The values that the steps share which choose a service's image from this node's engine. */
import type { DeployRequest } from "../../request/request.model.ts";
import type { EngineImage } from "./engine_images.ts";
import type { ImageSources } from "./image_sources.ts";
import type { ImageHistory } from "../core/image_history.ts";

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
