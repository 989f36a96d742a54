import type { Config } from "./config.ts";

/**
 * Labels of the configs that store a stack's deployed compose files. The files are stored as
 * configs because every manager, backup and client can already store, copy and remove configs.
 */
export const VERSION_LABEL = "io.fleet.stack-version";
export const AUTHOR_LABEL = "io.fleet.stack-author";

/** Maximum number of stored compose files per stack; the oldest are removed first. */
export const MAX_STACK_VERSIONS = 20;

/**
 * Reads the version number of a stored compose file from its config's labels. Returns undefined for
 * all other configs.
 */
export function stackVersionOf(labels: Config["Spec"]["Labels"]): number | undefined {
  const text = labels?.[VERSION_LABEL];
  return text !== undefined && /^[1-9]\d{0,8}$/.test(text) ? Number(text) : undefined;
}
