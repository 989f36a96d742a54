/** What the pulls of a node need of the cluster. The feature `images` provides it. */

/** A task's file names `tag`, and the task is pinned to `digest`. */
export interface TagRequest {
  readonly tag: string;
  readonly digest: string;
  /** The engine's name for the pinned image. */
  readonly found: string;
  readonly project: string | undefined;
  readonly auth: string | undefined;
}

/** Gives access to the cluster's registry logins and to the images that the cluster stores. */
export interface ImageSources {
  /** The cluster's login for the registry of an image. */
  login(
    image: string,
    signal: AbortSignal,
  ): Promise<{ readonly auth: string; readonly name: string } | undefined>;
  /**
   * Asks the cluster to fetch the image from its registry if necessary. Returns true if this node
   * can then pull the image from the cluster. Without a digest, asks for a pushed image.
   */
  share(image: string, auth: string | undefined, signal: AbortSignal): Promise<boolean>;
  /** The name of the cluster's copy that replaces an image which no registry serves. */
  rescued?(image: string, signal: AbortSignal): Promise<string | undefined>;
  /** A number that changes while the cluster fetches layers. The engine gets only whole ones. */
  fetched?(signal: AbortSignal): Promise<number>;
  /** Called with the names and the id of an image that only fleet has brought to this node. */
  pulled?(name: string): void;
  /** Whether `pulled` was called with this name, and no person has pulled it since. */
  owns?(name: string): boolean;
  /** Gives the tag to the pinned image, if no other container can get that image by it. Never throws. */
  maybeMoveTag?(request: TagRequest, signal: AbortSignal): Promise<void>;
  /** Called when a pull has failed because the engine's disk is full. */
  noSpace?(): void;
  /** Called when the cluster's copy has failed, before the pull from the image's registry. */
  copyFailed?(image: string, reason: string): void;
}

export const NO_SOURCES: ImageSources = {
  login: () => Promise.resolve(undefined),
  share: () => Promise.resolve(false),
};
