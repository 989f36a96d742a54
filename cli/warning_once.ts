import type { VerbContext } from "./verb.ts";

/** Drops repeated warnings, for verbs that warn before a change of what the API says after it. */
export function warningOnce(context: VerbContext): VerbContext {
  const told = new Set<string>();
  return {
    ...context,
    warn(line) {
      if (!told.has(line)) context.warn(line);
      told.add(line);
    },
  };
}
