/**
 * What the check of one image tag for newer images works with: the registries, and the tag with its
 * services.
 */
import type { RemoteRepository } from "@/src/model/images/remote_image.ts";
import type { View } from "@/src/model/view.ts";
import type { TagFilter, Watched } from "../core/watched_services.ts";

export interface Registries {
  /** `auth` is a service's X-Registry-Auth. Without it, the cluster's login is used. */
  open(image: string, auth: string | undefined, signal: AbortSignal): Promise<RemoteRepository>;
  /** The tags that pass the filter; undefined if a pattern is invalid or too slow. */
  match(tags: readonly string[], filter: TagFilter): Promise<readonly string[] | undefined>;
}

export interface Check {
  readonly view: View;
  readonly image: string;
  /** The services that run the image. */
  readonly users: readonly Watched[];
  /**
   * A cache that the checks of one registry share: the tags of the repository that was read last,
   * by its name. The next check is often for another tag of the same repository.
   */
  readonly lists: Map<string, readonly string[]>;
  /** If set, the check asks only for the tag's digest, and does not look for newer versions. */
  readonly isShort: boolean;
}
