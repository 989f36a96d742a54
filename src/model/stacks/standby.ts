/** The stored standby of an app. */
import { FleetError } from "../../base/errors.ts";
import { bool, type Infer, int, list, obj, oneOf, opt, str, variant } from "../json.ts";
import type { Node } from "../nodes/node.ts";
import type { StoredFeature } from "../objects.ts";
import type { View } from "../view.ts";

export const StandbyTimes = obj({
  /** The time between two copies. */
  EveryMs: int,
  /** Set if no person has chosen `EveryMs`. Cheap copies then come sooner. */
  IsEager: opt(bool),
  /**
   * How long the app's node must be lost before the app starts from its copy. 0 means that only a
   * person starts it.
   */
  TakeOverMs: int,
});
export type StandbyTimes = Infer<typeof StandbyTimes>;

/**
 * The waiting time is the shortest one whose lease outlasts a cable that is out for 15 s
 * (`core/data/failover/lease.ts`).
 */
export const DEFAULT_STANDBY: StandbyTimes = { EveryMs: 60_000, IsEager: true, TakeOverMs: 33_000 };

/** With a shorter interval, even the copies of small data would run nonstop. */
export const MIN_EVERY_MS = 10_000;

/** Checks the times of a standby, or of a volume's own plan for copies. @throws FleetError invalid */
export function checkCopyTimes({ EveryMs, TakeOverMs }: StandbyTimes): void {
  if (EveryMs < MIN_EVERY_MS) throw new FleetError("invalid", "every: at least 10s");
  if (TakeOverMs < 0) throw new FleetError("invalid", "failover: a duration, or 0 for never");
}

/** The times after a person's choice. A missing time stays as it is. */
export function withChosenTimes<Times extends StandbyTimes>(
  earlier: Times,
  chosen: Partial<StandbyTimes>,
): Omit<Times, "IsEager"> & StandbyTimes {
  const { IsEager, ...times } = { ...earlier, ...chosen };
  return IsEager && chosen.EveryMs === undefined ? { ...times, IsEager } : times;
}

/** What the key `x-standby` of a compose file asks for. */
export const FileStandby = variant("Switch", [
  obj({ Switch: oneOf(["on"]), ...StandbyTimes.entries }),
  obj({ Switch: oneOf(["off"]) }),
]);
export type FileStandby = Infer<typeof FileStandby>;

/** The node that the leader has chosen for a standby, and the images that it has brought there. */
export const StandbyNode = obj({
  NodeID: str,
  /** The images that the node's engine has, as the services' specs name them. */
  Images: list(str),
  /** Why the node lacks one of the other images. */
  Problem: opt(str),
  /** A sentence about a program on the node that listens at one of the app's ports. */
  TakenPort: opt(str),
  /**
   * The ids of the nodes that the leader has passed over for this one, because a program had one of
   * the app's ports there, or a plain container used its data.
   */
  Blocked: opt(list(str)),
});
export type StandbyNode = Infer<typeof StandbyNode>;

export const AppStandby = obj({
  ...StandbyTimes.entries,
  /** Set if the compose file asks for it with `x-standby`. It then ends with that key. */
  IsFromFile: opt(bool),
  /** Absent while no other node can run the app. */
  Node: opt(StandbyNode),
});
export type AppStandby = Infer<typeof AppStandby>;

/** The kernel imports no feature, so it reads the standbys of stacks through this hook. */
export interface StandbyFeature extends StoredFeature {
  appStandby?(view: View, stack: string): AppStandby | undefined;
}

/** The stack's standby; undefined if it has none. */
export function standbyOf(view: View, stack: string | undefined): AppStandby | undefined {
  if (stack === undefined) return undefined;
  const features = view.features as readonly StandbyFeature[];
  return features.find((feature) => feature.appStandby)?.appStandby?.(view, stack);
}

/** Whether the standby of one of the apps has passed the node over, because it was blocked. */
export const isPassedOver = (view: View, apps: readonly string[], nodeId: string): boolean =>
  apps.some((app) => standbyOf(view, app)?.Node?.Blocked?.includes(nodeId));

/** The node on which the stack is kept ready; undefined if there is none. */
export const standbyNodeOf = (view: View, stack: string | undefined): Node | undefined =>
  view.get("node", standbyOf(view, stack)?.Node?.NodeID ?? "");
