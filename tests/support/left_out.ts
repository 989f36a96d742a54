import { existsSync } from "node:fs";

const HAS_REPOS = existsSync(new URL("../../src/features/repos", import.meta.url));

/**
 * The docs, the alerts and the list of releases describe the whole product. True if `name` in one
 * of them belongs to the feature that `deno task without-repos` deletes, and the feature is gone.
 */
export const isLeftOut = (name: string): boolean =>
  !HAS_REPOS && /(?<![a-z])repos?(?![a-z])|^\/hooks\//.test(name);
