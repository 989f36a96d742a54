/** Whether a node can go back to an older executable. */
import { FleetError } from "../../base/errors.ts";
import { FORMAT } from "../../model/upgrade/format.ts";
import { formatIn, type Levels } from "../../model/upgrade/levels.ts";
import { outputOf } from "./swap.ts";

/** Only the release before this one can read a node's files, and run its tasks. */
const OLDEST_FORMAT = FORMAT - 1;

/** What a node stores of a cluster. */
export interface Membership {
  /** The format of its copy of the store; undefined on a worker. */
  readonly storeFormat?: number;
}

/** @throws FleetError invalid if the older executable at `path` could not read the node's data */
export async function checkGoingBack(
  path: string,
  to: string,
  { storeFormat = 0 }: Membership,
): Promise<void> {
  const said = await outputOf(path, "__levels");
  const format = formatIn(said.startsWith("{") ? JSON.parse(said) as Levels : undefined);
  if (format >= Math.max(OLDEST_FORMAT, storeFormat)) return;
  const reason = format < OLDEST_FORMAT
    ? "this node's files: leave the cluster first"
    : "the cluster's data: demote the node first";
  throw new FleetError(
    "invalid",
    `fleet ${to} is too old for ${reason}, or restore a backup of that version on a new installation`,
  );
}
