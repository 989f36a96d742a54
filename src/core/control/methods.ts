import type { ClusterSpec, Policy } from "../../model/cluster/cluster.ts";
import type { ConfigSpec } from "../../model/files/config.ts";
import type { JobById, JobByName } from "../../model/job.ts";
import type { NetworkSpec } from "../../model/networks/network.ts";
import type { NodeSpec } from "../../model/nodes/node.ts";
import type { SecretSpec } from "../../model/files/secret.ts";
import type { Service, UpdateOrder } from "../../model/services/service.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { TunnelSettings } from "../../model/networks/tunnel.ts";
import type { Renumbering } from "../../model/networks/renumbering.ts";

/**
 * The kernel's control methods. Arguments and results are plain JSON, because a follower forwards
 * the call to the leader. The API resolves names and prefixes first, so `id` is a full id, except
 * in `token.revoke`.
 */
export interface KernelMethods {
  "service.create": {
    args: { spec: ServiceSpec; fileLabels?: Service["FileLabels"] };
    result: { id: string; warnings: string[] };
  };
  "service.update": {
    args: {
      id: string;
      version: number;
      spec: ServiceSpec;
      /** The source of the pull credentials when the new spec has none. */
      registryAuthFrom?: "spec" | "previous-spec";
      rollback?: "previous";
      /** Overrides the spec's update order, for this update only. */
      order?: UpdateOrder;
      /** New containers no longer mount the project's files in place. */
      onCopies?: boolean;
      fileLabels?: Service["FileLabels"];
    };
    result: { warnings: string[] };
  };
  "service.remove": { args: { id: string }; result: null };
  "node.update": { args: { id: string; version: number; spec: NodeSpec }; result: null };
  "node.remove": { args: { id: string; force: boolean }; result: null };
  "cluster.update": {
    args: {
      version: number;
      spec: ClusterSpec;
      rotateWorkerToken: boolean;
      rotateManagerToken: boolean;
      rotateManagerUnlockKey: boolean;
    };
    result: null;
  };
  /**
   * Creates a join token in addition to the cluster's worker and manager tokens. The token itself
   * is revealed only once, in the result of this call.
   */
  "token.create": {
    args: {
      role: "worker" | "manager";
      ttlMs?: number;
      uses?: number;
      labels: Readonly<Record<string, string>>;
    };
    result: { id: string; token: string };
  };
  "token.revoke": { args: { id: string }; result: null };
  "secret.create": { args: { spec: SecretSpec }; result: { id: string } };
  "secret.update": { args: { id: string; version: number; spec: SecretSpec }; result: null };
  "secret.remove": { args: { id: string }; result: null };
  /**
   * Creates a new version of a secret under the same name, and updates the services that use the
   * secret.
   */
  "secret.rotate": {
    args: {
      id: string;
      version: number;
      /** Base64. */
      data: string;
      /** Default: the old version's labels. */
      labels?: Readonly<Record<string, string>>;
      /** Ids of services that this call does not update. */
      except: readonly string[];
    };
    /** The new version's id, and the names of the services that were updated. */
    result: { id: string; services: string[] };
  };
  "config.rotate": KernelMethods["secret.rotate"];
  "config.create": { args: { spec: ConfigSpec }; result: { id: string } };
  "config.update": { args: { id: string; version: number; spec: ConfigSpec }; result: null };
  "config.remove": { args: { id: string }; result: null };
  /** Changes fleet's own settings; omitted settings are unchanged. */
  "cluster.wireguard-on": { args: Partial<TunnelSettings>; result: null };
  "cluster.wireguard-off": { args: Record<string, never>; result: null };
  "policy.update": { args: { policy: Policy }; result: null };
  /**
   * Rebalances the running tasks of one service, or of all services: spreads them evenly over all
   * nodes or, if `nodeId` is set, moves tasks only to that node.
   */
  "rebalance.start": { args: { serviceId?: string; nodeId?: string }; result: { id: string } };
  /** Cancels one job of any kind. */
  "job.cancel": { args: JobById | JobByName; result: { effect: string } };
  "network.create": { args: { spec: NetworkSpec }; result: { id: string; warning: string } };
  "network.rotate-keys": { args: Record<string, never>; result: null };
  /** Restarts the network's tasks in another subnet. Without `subnet`, the leader chooses one. */
  "network.renumber": { args: { id: string; subnet?: string }; result: Renumbering };
  "network.remove": { args: { id: string }; result: null };
  /** Attaches a standalone container on a node to an attachable network. */
  "network.attach": {
    args: {
      networkId: string;
      nodeId: string;
      /** The container's name, if it is known already. */
      name?: string;
      /** The container's id, if it exists already. */
      containerId?: string;
      aliases: readonly string[];
      address?: string;
      nameservers?: readonly string[];
    };
    result: { taskId: string };
  };
  /**
   * Writes an audit log entry saying that a user opened a terminal, and does nothing else. The
   * terminal itself is a connection between the user and the task's node.
   */
  "terminal.open": { args: { id: string; command: string }; result: null };
  /**
   * Writes an audit log entry for a denied request, and changes nothing else. The request can be a
   * control call, a stack deployment or any other API request.
   */
  "access.refuse": {
    args: {
      method: ControlMethod | "request.send";
      about: { id?: string; spec?: { Name?: string } };
      refusal: string;
    };
    result: null;
  };
  /**
   * Records that an attached container has stopped. Its name no longer resolves. Its address is
   * released, unless the user chose it or `keepAddress` is set.
   */
  "network.container-stopped": {
    args: { taskId: string; nodeId: string; keepAddress: boolean };
    result: null;
  };
  /**
   * Records that an attached container is running again, so that its name resolves again. If the
   * container has no address, it gets its previous address back, or a new address if the previous
   * one is in use.
   */
  "network.container-started": { args: { taskId: string; nodeId: string }; result: null };
  "network.detach": { args: { taskId: string; nodeId: string }; result: null };
}

/** All control methods. A feature adds its own with `declare module`. */
export interface ControlMethods extends KernelMethods {}
export type ControlMethod = keyof ControlMethods;
export type ControlArgs<M extends ControlMethod> = ControlMethods[M]["args"];
export type ControlResult<M extends ControlMethod> = ControlMethods[M]["result"];
