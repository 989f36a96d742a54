import type { Config } from "./config.ts";

/**
 * Labels of the configs that store a stack's deployed compose files. Configs are used for this
 * because every manager, backup and client can already store, copy and remove them.
 */
export const VERSION_LABEL = "io.fleet.stack-version";
export const AUTHOR_LABEL = "io.fleet.stack-author";

/** Limit for the stored compose files of a stack; the oldest are removed first. */
export const MAX_STACK_VERSIONS = 20;

/** The number of a kept compose file, from its labels; undefined for all other configs. */
export function stackVersionOf(labels: Config["Spec"]["Labels"]): number | undefined {
  const text = labels?.[VERSION_LABEL];
  return text !== undefined && /^[1-9]\d{0,8}$/.test(text) ? Number(text) : undefined;
}
