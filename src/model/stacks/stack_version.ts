/** Identifies the configs that belong to a stack's history. */
import type { Config } from "../files/config.ts";

/**
 * Config label: `all` on the one config that stands for a stack's whole history, and `file` on one
 * that has the text of a version's `FileConfig`.
 */
export const VERSION_LABEL = "io.fleet.stack-version";

/** Whether the config belongs to a history. Lists leave these out, unless filtered by label. */
export const isKeptConfig = (labels: Config["Spec"]["Labels"]): boolean =>
  labels?.[VERSION_LABEL] !== undefined;
