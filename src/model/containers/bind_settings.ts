/**
 * Settings of bind mounts for which Docker's spec has no field, so that labels carry them: the node
 * of a folder, SELinux relabelling, and what a container sees through a mounted `docker.sock`.
 */
import { FleetError } from "../../base/errors.ts";
import type { ContainerSpec, Mount } from "./container_spec.ts";
import { ownLabel } from "../labels/own_labels.ts";

type Labels = Readonly<Record<string, string>> | undefined;

/**
 * Service label: a JSON object that maps each mounted folder to the name of the node that has the
 * folder's data at first. The data can move later.
 */
export const FOLDERS_LABEL = "io.fleet.folders";
/** Service label: the name of the node whose paths, devices or network the service uses. */
export const MACHINE_LABEL = "io.fleet.machine";
/** Service label: the ids of the nodes on which one of its ports was taken when it was created. */
export const AVOID_LABEL = "io.fleet.avoid";
/** Container label: a JSON object with the SELinux option `z` or `Z` of each mount's target. */
export const RELABEL_LABEL = "io.fleet.relabel";
/** Container label: one of {@link SOCKET_VIEWS}. */
export const SOCKET_LABEL = "fleet.socket";
/**
 * Holds the mounted folders of each stack that was deployed from a machine outside the cluster, so
 * that no node has its project's folder.
 */
export const STACKS_FOLDER = "/var/lib/fleet-stacks";
/**
 * The folder in {@link STACKS_FOLDER} for files that deployments took out. No stack has this name.
 */
export const ASIDE_NAME = "_aside";
export const ENGINE_SOCKET = "/var/run/docker.sock";

/**
 * What a mounted `docker.sock` shows: the bare `engine`, the API of the `node` as in Swarm, or that
 * API with the containers of the whole `cluster`.
 */
const SOCKET_VIEWS = ["engine", "node", "cluster"];

export const socketView = (container: ContainerSpec | undefined): string =>
  ownLabel(container?.Labels, SOCKET_LABEL) ?? "node";

export const isDockerSocket = ({ Type = "bind", Source }: Mount): boolean =>
  Type === "bind" && (Source === ENGINE_SOCKET || Source === "/run/docker.sock");

/** Whether the container gets the agent's API instead of the engine's socket that it mounts. */
export const getsAgentSocket = (container: ContainerSpec | undefined): boolean =>
  (container?.Mounts?.some(isDockerSocket) ?? false) && socketView(container) !== "engine";

/** The entries of a label with a JSON object of texts; undefined if the label is malformed. */
export function labelEntries(labels: Labels, name: string): Map<string, string> | undefined {
  try {
    const entries = Object.entries<string>(JSON.parse(labels?.[name] ?? "{}"));
    return entries.every(([, value]) => typeof value === "string") ? new Map(entries) : undefined;
  } catch {
    return undefined;
  }
}

/** @throws FleetError invalid */
export function checkBindSettings(container: ContainerSpec | undefined): void {
  const view = socketView(container);
  if (!SOCKET_VIEWS.includes(view)) {
    throw new FleetError("invalid", `${SOCKET_LABEL}: engine, node or cluster, not "${view}"`);
  }
  const options = labelEntries(container?.Labels, RELABEL_LABEL)?.values();
  if (options?.every((option) => option === "z" || option === "Z")) return;
  throw new FleetError("invalid", `${RELABEL_LABEL}: write it like {"/data":"z"}`);
}

/** Paths and devices that serve the same purpose on every machine. */
export const SAME_EVERYWHERE = new RegExp(
  "^/(etc/(localtime|timezone|ssl/certs)|usr/share|(usr/)?lib/modules|usr/src|sys/fs/cgroup|" +
    "dev/(net|fuse|kvm|dri|kfd|nvidia[^/]*|null|zero|u?random|shm|log))(/|$)",
);
