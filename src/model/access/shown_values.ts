/**
 * The one rule on who gets an app's values: its variables, commands, labels, configs and compose
 * files. `spec_values.ts` lists their places in a spec.
 */
import { coversStack, type Person } from "./person.ts";

/** From the least to the most. `unmarked` lacks the variables that are marked as secret. */
export const SHOWN_VALUES = ["none", "unmarked", "all"] as const;
export type ShownValues = typeof SHOWN_VALUES[number];

/** The reader of an answer, and the output in which the answer ends up. */
export interface Audience {
  /** Absent for a request without an account, which has all rights. */
  readonly person?: Person | undefined;
  /** An output can limit the values further, whatever the person's rights are. */
  readonly atMost?: ShownValues | undefined;
}

/** The limit of each output that does not take all values. */
export const OUTPUT_LIMITS = {
  /** Plans end up in the logs of CI jobs, and viewers read those of a Git repository. */
  plan: "none",
  planOnRequest: "unmarked",
  /** The editor promises that a secret variable is not shown again. */
  page: "unmarked",
  readOnlyPage: "none",
} as const satisfies Record<string, ShownValues>;

/** Which values of `stack` the audience gets. Pass "" for an object outside all stacks. */
export function shownValues({ person, atMost = "all" }: Audience, stack: string): ShownValues {
  const byRights = valuesByRights(person, stack);
  return SHOWN_VALUES.indexOf(byRights) < SHOWN_VALUES.indexOf(atMost) ? byRights : atMost;
}

function valuesByRights(person: Person | undefined, stack: string): ShownValues {
  if (!person || person.role === "administrator") return "all";
  return person.role === "deployer" && coversStack(person, stack) ? "unmarked" : "none";
}
