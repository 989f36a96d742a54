import type { Lapse, NodeLease } from "../../model/lease.ts";
import type { SIGNERS } from "../../features/domains/model/certificate.ts";
import type { ClusterSpec, Policy } from "../../model/cluster.ts";
import type { ConfigSpec } from "../../model/config.ts";
import type { PushedImage } from "../../features/images/model/image.ts";
import type { NetworkSpec } from "../../model/network.ts";
import type { NodeSpec } from "../../model/node.ts";
import type { RegistryLogin } from "../../model/registry_login.ts";
import type { Repo, RepoSecret, RepoSpec, RepoStack } from "../../features/repos/model/repo.ts";
import type { SecretSpec } from "../../model/secret.ts";
import type { UpdateOrder } from "../../model/service.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import type { UserChange, UserSpec } from "../../features/accounts/model/user.ts";
import type { CopyPlan, MoveResult, NodeData, VolumeCopy, VolumeMove } from "../../model/volume.ts";
import type {
  BackupPlan,
  JobKind,
  JobResult,
  RestorePart,
  VolumeJob,
} from "../../model/volume_backup.ts";
import type { SignOn } from "../../model/sign_on.ts";
import type { WebSettings } from "../../model/web_settings.ts";

/**
 * All control methods by name. Arguments and results are plain JSON, because a follower forwards
 * the call to the leader. The API resolves names and prefixes first, so `id` is a full id, except
 * in `token.revoke`.
 */
export interface ControlMethods {
  "service.create": { args: { spec: ServiceSpec }; result: { id: string; warnings: string[] } };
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
  "config.rotate": ControlMethods["secret.rotate"];
  "config.create": { args: { spec: ConfigSpec }; result: { id: string } };
  "config.update": { args: { id: string; version: number; spec: ConfigSpec }; result: null };
  "config.remove": { args: { id: string }; result: null };
  /** Changes fleet's own settings; omitted settings are unchanged. */
  "policy.update": { args: { policy: Policy }; result: null };
  /**
   * Rebalances the running tasks of one service, or of all services: spreads them evenly over all
   * nodes or, if `nodeId` is set, moves tasks only to that node.
   */
  "rebalance.start": { args: { serviceId?: string; nodeId?: string }; result: { id: string } };
  "network.create": { args: { spec: NetworkSpec }; result: { id: string; warning: string } };
  "network.rotate-keys": { args: Record<string, never>; result: null };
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
      method: ControlMethod | "stack.deploy" | "request.send";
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
  /** Records an image that a node has stored. */
  "image.put": { args: { image: PushedImage; nodeId: string }; result: { id: string } };
  /** Records whether a node has all files of an image. */
  "image.place": { args: { id: string; nodeId: string; isThere: boolean }; result: null };
  /**
   * Removes a tag, or the whole image if `tag` is omitted. Removing the last tag also removes the
   * image.
   */
  "image.remove": { args: { id: string; tag?: string; force: boolean }; result: null };
  /** Changes the settings for the cluster's domains. */
  "web.update": {
    args: {
      settings: Partial<
        Pick<WebSettings, "Email" | "Authority" | "AuthorityRoot" | "DnsHook" | "Config">
      >;
    };
    result: null;
  };
  "web.keep": {
    args: {
      account?: NonNullable<WebSettings["Accounts"]>[number];
      root?: { readonly cert: string; readonly key: string };
      /** The directory URL of a CA that no longer recognizes the cluster's account. */
      lost?: string;
    };
    result: null;
  };
  /** Stores a certificate that the leader has ordered or signed. `name` is the host. */
  "certificate.put": {
    args: {
      name: string;
      signer: typeof SIGNERS[number];
      chain: string;
      key: string;
      until: string;
      renewAt?: string;
    };
    result: null;
  };
  /** Stores a user-supplied certificate. Only another user-supplied certificate can replace it. */
  "certificate.bring": { args: { name: string; chain: string; key: string }; result: null };
  "certificate.failed": {
    /** If `counts` is true, the failure increases the retry backoff. */
    args: { name: string; problem: string; retryAt: string; counts: boolean };
    result: null;
  };
  "certificate.plan": { args: { name: string; renewAt: string }; result: null };
  "certificate.retry": { args: { name: string }; result: null };
  "certificate.remove": { args: { name: string }; result: null };
  "registry.login": { args: { login: Omit<RegistryLogin, "CreatedAt"> }; result: null };
  "registry.logout": { args: { server: string }; result: null };
  /** Records which volumes and folders a node has. */
  "volume.report": {
    args: {
      nodeId: string;
      /** The volumes that are in use or not empty. Ignored if `exact` is set. */
      volumes: readonly string[];
      /** The answer of a node with `DATA_LEVEL`, about all its volumes and about `folders`. */
      exact?: { data: readonly NodeData[]; folders: readonly string[] };
      /** If true, the report only adds to what is known: data that it omits is not missing. */
      keepsOthers?: boolean;
      /** The store's index, and `UsedAt` of the node's places, when the node was asked. */
      asked?: { index: number; usedAt: Readonly<Record<string, string>> };
    };
    result: null;
  };
  /** Records that nodes have reported their data for these tasks, after the store's `index`. */
  "volume.looked": { args: { taskIds: readonly string[]; index: number }; result: null };
  /** Records that a node no longer has a volume. */
  "volume.forget": { args: { name: string; nodeId: string }; result: null };
  /**
   * Starts moving a volume's data. `from` is needed only if several nodes hold data for the volume.
   */
  "volume.move": {
    args: { name: string; from?: string; to?: string };
    result: { id: string; to: string };
  };
  "volume.cancel": { args: { name: string }; result: null };
  /** Records the progress of a move. The result is false if the move was aborted. */
  "volume.progress": {
    args: {
      id: string;
      move: Partial<Pick<VolumeMove, "Phase" | "Bytes" | "Total">>;
    };
    result: boolean;
  };
  "volume.moved": {
    args: { id: string; result: Partial<MoveResult> };
    result: boolean;
  };
  /** Lets tasks that are waiting for a volume's data start without that data. */
  "volume.reset": { args: { name: string }; result: null };
  "volume.update": { args: { name: string; plan: Partial<CopyPlan> }; result: null };
  /**
   * Records a completed copy of a volume, or the reason why copying failed. `lost` is the id of a
   * node that no longer has its copy. `others` has the other volumes of the same copy, with their
   * sizes.
   */
  "volume.copied": {
    args: {
      name: string;
      copy?: VolumeCopy;
      problem?: string;
      lost?: string;
      others?: Readonly<Record<string, number>>;
    };
    result: null;
  };
  /**
   * Switches the tasks that use a volume over to the copies on the node `nodeId`. With `isDue`, the
   * call is refused unless the data is still lost for good. For a node that is down, `lapse` must
   * prove that its tasks have stopped.
   */
  "volume.take-over": {
    args: { name: string; nodeId: string; isDue?: boolean; lapse?: Lapse };
    result: null;
  };
  /** Stores a node's lease, or removes it. */
  "volume.lease": { args: { nodeId: string; lease?: NodeLease }; result: null };
  "volume.witness-released": {
    args: { nodeId: string; holderIds: readonly string[] };
    result: null;
  };
  /** Records why no copy takes over from a node that is down. */
  "volume.doubt": { args: { nodeId: string; doubt?: "agent" | "witnesses" }; result: null };
  /** Records that the lost node no longer writes to the data that a copy on `nodeId` replaced. */
  "volume.loss-ended": { args: { name: string; nodeId: string }; result: null };
  /** Records that a node has put its copies in place, or why it cannot. */
  "volume.taken-over": {
    args: { names: readonly string[]; nodeId: string; problem?: string };
    result: null;
  };
  /** Sets the repository for backups of volumes. */
  "repository.set": {
    args: { url: string; password: string; env: Readonly<Record<string, string>> };
    result: null;
  };
  "repository.remove": { args: Record<string, never>; result: null };
  /** Records that unneeded data was removed from the backup repository. */
  "repository.pruned": { args: Record<string, never>; result: null };
  "volume.plan-backups": {
    args: { name: string; plan: Partial<Omit<BackupPlan, "Since">> };
    result: null;
  };
  /**
   * Starts a backup, restore or check job. A scheduled job that cannot start is recorded as failed.
   */
  "volume.start-job": {
    args: {
      name: string;
      kind: JobKind;
      nodeId?: string;
      snapshot?: string;
      scheduled?: boolean;
      /** All that a restore brings back on `nodeId`. Without it, only `name` is restored. */
      parts?: readonly RestorePart[];
    };
    result: { id: string };
  };
  /** Records the progress of a job. The result is false if the job was aborted. */
  "volume.job-progress": {
    args: {
      name: string;
      id: string;
      job: Partial<Pick<VolumeJob, "Phase" | "Bytes" | "Total" | "Replacing" | "Problem">>;
    };
    result: boolean;
  };
  "volume.job-ended": {
    args: { name: string; id: string; result: Partial<JobResult> };
    result: null;
  };
  "volume.cancel-job": { args: { name: string }; result: null };
  /** Registers a Git repository and starts deploying its stacks. */
  "repo.create": {
    /** The values of `secrets` are Base64. */
    args: { spec: RepoSpec; secrets: { readonly [S in RepoSecret]?: string } };
    result: { id: string };
  };
  /** Unregisters a repository and removes its secrets. Its stacks remain deployed. */
  "repo.remove": { args: { id: string }; result: null };
  /**
   * Makes the leader check the repository now. `approved` is a commit that a person has approved.
   * The approval covers `stacks`, or by default all stacks that are awaiting approval.
   */
  "repo.look": {
    args: { id: string; all?: boolean; approved?: string; stacks?: readonly string[] };
    result: { wish: string };
  };
  /**
   * Records the result of the leader's check of a Git repository, including what the leader
   * deployed. `done` is the id of the request (a `Wish`) that the leader has handled.
   */
  "repo.looked": {
    args: {
      id: string;
      state: Partial<Pick<Repo, "HostKeys" | "Commit" | "Tries">>;
      problem?: string;
      stacks?: readonly RepoStack[];
      gone?: readonly string[];
      done?: string;
    };
    result: null;
  };
  "user.create": {
    /** `password` is a hash. `byRule` is set for an account that single sign-on creates. */
    args: { spec: UserSpec; password?: string; byRule?: true };
    result: { id: string };
  };
  /**
   * Changes an account, except for its name, and ends its sessions. The leader applies `change` to
   * the newest spec, so that two changes at the same time both take effect. If `change` is omitted,
   * or the leader runs an older version, `spec` replaces the whole spec.
   */
  "user.update": { args: { id: string; spec: UserSpec; change?: UserChange }; result: null };
  "user.remove": { args: { id: string }; result: null };
  /**
   * Sets an account's password hash to `password`, and ends all of the account's sessions except
   * the session with the id `keep`. `replaces` is the hash that the person's old password was
   * checked against; the call fails if the account's hash has changed since that check.
   */
  "user.set-password": {
    args: { id: string; password: string; keep?: string; replaces?: string };
    result: null;
  };
  "user.create-token": {
    args: { id: string; name: string; hash: string; ttlMs: number };
    result: { id: string };
  };
  /** `token` is an id or a name. */
  "user.remove-token": { args: { id: string; token: string }; result: null };
  "user.token-used": { args: { id: string; token: string }; result: null };
  "user.log-in": {
    args: { id: string; lifeMs: number; from?: string };
    result: { session: string };
  };
  "user.end-sessions": {
    args: { id: string; session?: string; except?: string };
    result: null;
  };
  /** Configures single sign-on, or turns it off if `signOn` is omitted. */
  "sign-on.set": { args: { signOn?: SignOn }; result: null };
  "network.detach": { args: { taskId: string; nodeId: string }; result: null };
}
export type ControlMethod = keyof ControlMethods;
export type ControlArgs<M extends ControlMethod> = ControlMethods[M]["args"];
export type ControlResult<M extends ControlMethod> = ControlMethods[M]["result"];
