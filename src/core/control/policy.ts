import { FleetError } from "../../base/errors.ts";
import type { ControlContext } from "./context.ts";
import { findCluster } from "./lookup.ts";
import type { ControlArgs } from "./methods.ts";

/** The most running tasks that may be moved in one minute. More would amount to an outage. */
const MAX_MOVES_PER_MINUTE = 1_000;

/**
 * The minimum for `ImageCleanup`, the disk usage percentage at which nodes remove images. With a
 * lower value, nodes would keep hardly any images.
 */
const MIN_PERCENT = 20;

/**
 * Changes fleet's own settings; omitted settings are unchanged.
 * @throws FleetError invalid
 */
export function updatePolicy(
  { tx }: ControlContext,
  { policy }: ControlArgs<"policy.update">,
): null {
  const moves = policy.MovesPerMinute;
  if (moves !== undefined && (moves < 1 || moves > MAX_MOVES_PER_MINUTE)) {
    throw new FleetError("invalid", `MovesPerMinute: a number from 1 to ${MAX_MOVES_PER_MINUTE}`);
  }
  const percent = policy.ImageCleanup;
  if (percent !== undefined && percent !== 0 && (percent < MIN_PERCENT || percent > 99)) {
    throw new FleetError("invalid", `ImageCleanup: a number from ${MIN_PERCENT} to 99, or 0`);
  }
  if (policy.ViewerEnv === "values") {
    throw new FleetError(
      "invalid",
      "viewers never see values: make the person a deployer of the app, with fleet user set --role deployer --stack APP",
    );
  }
  const cluster = findCluster(tx);
  tx.update("cluster", { ...cluster, Policy: { ...cluster.Policy, ...policy } });
  return null;
}
