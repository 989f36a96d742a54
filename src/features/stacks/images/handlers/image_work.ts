/** What the steps share that resolve the images of one request to deploy a stack. */
import type { DeployRequest } from "../../request/request.model.ts";
import type { ImageSources } from "./image_sources.ts";

export interface ImageWork {
  readonly request: DeployRequest;
  /** Asks this node's engine and the registries. */
  readonly sources: ImageSources;
  readonly signal: AbortSignal;
  readonly warnings: Set<string>;
  /**
   * The images that need a pull which this request may not make. The client then announces the
   * pulls to the person, and repeats the request with `Pull`.
   */
  readonly lacking: Set<string>;
}
