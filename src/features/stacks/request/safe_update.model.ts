/** What a deployment knows of safe updates, which the feature `updates` builds on it. */
/** What an update or a rollback will do, for the person to read before it begins. */
export interface UpdatePlan {
  /** The volumes and folders of the checkpoint. */
  readonly Data: readonly string[];
  readonly Lines: readonly string[];
  /** What the way back cannot cover, and what the update leaves out. */
  readonly Warnings: readonly string[];
}

/** What a stack's safe updates have left. */
export interface PastUpdates {
  /** By service name, the image after the last update. */
  readonly images: Readonly<Record<string, string>>;
  /** Whether the stack's data from before the last update is still kept. */
  readonly hasCheckpoint: boolean;
}
