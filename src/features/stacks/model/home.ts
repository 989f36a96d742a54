import { managerBelow } from "../../../model/levels.ts";
import type { View } from "../../../model/view.ts";

const HOME_LEVEL = 5;

/** An older manager would forget a stack's `Home`. */
export const keepsHomes = (view: View): boolean =>
  managerBelow(view, "stacks", HOME_LEVEL) === undefined;
