/** The record of a project's home, and of its being away. */
import { MACHINE_LABEL } from "../containers/bind_settings.ts";
import { followsCompose } from "./compose_labels.ts";
import { bool, type Infer, int, obj, oneOf, opt, str } from "../json.ts";
import type { Node } from "../nodes/node.ts";
import type { StoredFeature } from "../objects.ts";
import { ownLabel } from "../labels/own_labels.ts";
import type { ServiceSpec } from "../services/service_spec.ts";
import { resumedSpec } from "../services/stopped.ts";
import type { View } from "../view.ts";
import { standbyNodeOf } from "./standby.ts";

/** Why a project does not run at its home, the node `HomeID`. */
export const Away = obj({
  HomeID: str,
  /** A machine that joins under this name replaces a home that is down or removed. */
  HomeName: opt(str),
  /** `drain`: it has left with all its writes. `loss`: a node was lost under it. */
  Cause: oneOf(["drain", "loss"]),
  Since: str,
  /** Since when the home takes tasks again, without a break. */
  BackSince: opt(str),
  /** Set while the home is still active, because `node drain --move-volumes` moves data first. */
  AwaitsDrain: opt(bool),
});
export type Away = Infer<typeof Away>;

/** How often a home has gone down in a row, and when it last did. */
const Outages = obj({ Count: int, LastAt: str });
export type Outages = Infer<typeof Outages>;

export const ProjectHome = obj({
  /** The node on which the project runs now. Without `Away`, that is its home. */
  NodeID: str,
  Away: opt(Away),
  /** The recent unannounced losses of the home. Each one delays the project's return more. */
  Losses: opt(Outages),
  /** Its recent announced shutdowns. Only a long series of them delays the return. */
  Shutdowns: opt(Outages),
  /** Set once the project has had data on its node. From then on, it follows the data. */
  HasData: opt(bool),
  /**
   * Set after the node has changed, until the leader has told the project's tasks on other nodes to
   * move here.
   */
  Gathers: opt(bool),
});
export type ProjectHome = Infer<typeof ProjectHome>;

/**
 * The feature that stores the homes of projects. The scheduler and the other core parts must not
 * import a feature, so they read the homes through this hook.
 */
export interface HomeFeature extends StoredFeature {
  projectHome?(view: View, project: string): ProjectHome | undefined;
}

/** The stored record of a project's node and home; undefined if it has none. */
export function recordOfProject(view: View, project: string): ProjectHome | undefined {
  const features = view.features as readonly HomeFeature[];
  return features.find((feature) => feature.projectHome)?.projectHome?.(view, project);
}

/** The node on which a project's services run; undefined if it has none. */
export function nodeOfProject(view: View, project: string | undefined): Node | undefined {
  if (project === undefined) return undefined;
  return view.get("node", recordOfProject(view, project)?.NodeID ?? "");
}

/** The node on which a project's services start: that of its standby, if its own is down or drained. */
export function nodeForProject(view: View, project: string | undefined): Node | undefined {
  const node = nodeOfProject(view, project);
  const mustLeave = !node || node.Status.State === "down" || node.Spec.Availability === "drain";
  return mustLeave ? standbyNodeOf(view, project) ?? node : node;
}

/** Whether the file asks to spread the service over the nodes. */
export function isSpread({ Mode, TaskTemplate }: ServiceSpec): boolean {
  const { Preferences, MaxReplicas } = TaskTemplate?.Placement ?? {};
  return Boolean(Mode?.Global || Mode?.GlobalJob || Preferences?.length || MaxReplicas);
}

/**
 * The project on whose node the service must run; undefined if it can run anywhere. A service with
 * several replicas spreads over the nodes, unless it uses paths, devices or the network of its
 * machine.
 */
export function projectOf(spec: ServiceSpec | undefined): string | undefined {
  if (!spec || !followsCompose(spec.Labels) || isSpread(spec)) return undefined;
  // A stopped service counts with the replicas that it has when it runs.
  const { Mode, Labels = {} } = resumedSpec(spec) ?? spec;
  const replicas = Mode?.Replicated?.Replicas ?? Mode?.ReplicatedJob?.MaxConcurrent ?? 1;
  const hasSeveral = replicas > 1 || Number(ownLabel(Labels, "fleet.replicas.max")) > 1;
  if (hasSeveral && !Labels[MACHINE_LABEL]) return undefined;
  return Labels["com.docker.stack.namespace"];
}
