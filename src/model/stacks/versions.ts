/** What the kernel and the lower features know of the versions of stacks. */
import { type Infer, oneOf } from "../json.ts";
import type { StoredFeature } from "../objects.ts";
import type { View } from "../view.ts";

/**
 * Why a version brings back an earlier one. `undo`: fleet has undone a safe update. `rollback`: a
 * person has gone back, with or without the data. `restore`: a person has restored a backup.
 */
export const VersionCause = oneOf(["undo", "rollback", "restore"]);
export type VersionCause = Infer<typeof VersionCause>;

/**
 * The results of a deployment. Each one but `deploying` is a "verdict". `converged` is success.
 * `aborted`: a build failed or the file was refused, so nothing changed. `replaced`: the next
 * deployment came before a verdict. `interrupted`: the stack was taken down before a verdict.
 */
export const RESULTS = [
  "deploying",
  "converged",
  "failed",
  "aborted",
  "replaced",
  "interrupted",
  "cancelled",
] as const;
export type DeploymentResult = typeof RESULTS[number];

/** The kernel imports no feature, so it reads the versions of stacks through this hook. */
export interface VersionFeature extends StoredFeature {
  abandonedVersionAt?(view: View, stack: string, at: string): number | undefined;
}

/**
 * The number of the version that ran at the time `at`, if the stack has since gone back to older
 * images. Those may not understand the data of that time.
 */
export function abandonedVersionAt(view: View, stack: string, at: string): number | undefined {
  const features = view.features as readonly VersionFeature[];
  return features.find((feature) => feature.abandonedVersionAt)
    ?.abandonedVersionAt?.(view, stack, at);
}
