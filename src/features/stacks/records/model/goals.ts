import type { Deployment } from "./stack.ts";

/** Each goal includes the ones before it. */
const GOALS: readonly Deployment["Goal"][] = ["started", "healthy", "stable"];

/**
 * Whether the deployment has met a client's goal. The leader's verdict may still follow.
 * @param goal the caller's own goal. The record has another one if a second client has deployed the
 * same version meanwhile, with other flags.
 */
export function hasSucceeded({ Result, ReachedAt, Goal }: Deployment, goal = Goal): boolean {
  if (Result === "converged") return true;
  const hasReachedGoal = ReachedAt !== undefined && GOALS.indexOf(Goal) >= GOALS.indexOf(goal);
  if (!hasReachedGoal) return false;
  // A later failure does not change that the services have started.
  return Result === "deploying" || goal === "started";
}
