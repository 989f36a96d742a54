/**
 * The arguments of `stack.deploy`, the call with which a manager hands a planned deployment to the
 * leader. A safe update stores them while it makes its checkpoint, so later releases must be able
 * to read them.
 */
import { bool, type Infer, int, labels, list, map, obj, opt, str } from "@/src/model/json.ts";
import { Goal, sourceFields, Stack } from "../records/model/stack.ts";
import { VersionCause } from "@/src/model/stacks/versions.ts";
import { Originals } from "@/src/model/project_files/originals_schema.ts";
import { FileStandby } from "@/src/model/stacks/standby.ts";
import { Write } from "../writes/write.model.ts";

export const DeploymentOrder = obj({
  /** The stack's name. */
  name: str,
  writes: opt(list(Write)),
  /** Subnets that are free again, although the nodes' last reports still list them as used. */
  freed: opt(list(obj({ nodeId: str, subnet: str }))),
  /**
   * The number of the stack's current version at the time of the plan, or 0 if it had none. The
   * leader refuses the call if another version has been deployed since.
   */
  basedOn: opt(int),
  /**
   * For each service, the project's own files that it mounts directly on the node with the
   * project's folder.
   */
  originals: opt(map(Originals)),
  author: str,
  /** Set if the deployment brings back an earlier version. */
  cause: opt(VersionCause),
  /** The new entry of the stack's history. `Version` explains the fields. */
  version: obj({
    ...sourceFields,
    FromEditor: opt(bool),
    Warnings: list(str),
    Output: str,
    Aborted: opt(str),
    Base: opt(int),
    Protection: opt(map(labels)),
    Standby: opt(FileStandby),
  }),
  /**
   * The services to wait for. `Changed` says whether the deployment writes the service. `Held` is a
   * placement constraint that keeps it on its node during a takeover from Docker Compose.
   */
  services: list(obj({ Name: str, Changed: bool, Held: opt(str) })),
  /** The services of the file that the deployment leaves out. */
  others: opt(list(str)),
  /** The file's services whose profiles are off. Absent if no file was read, as in a restore. */
  inactive: opt(list(str)),
  /**
   * Given by a safe update: the services whose tasks all start again, even if their specs stay the
   * same. The deployment then waits only for these and for the changed services.
   */
  restarted: opt(list(str)),
  /**
   * For each service, the milliseconds that a task must run so that an exit with 0 is no crash. A
   * safe update measures this in advance, because it stops the old tasks before it deploys.
   */
  minRuns: opt(map(int)),
  /**
   * Set if the data has been restored from a checkpoint: the number of the version that ran when
   * the checkpoint was made. All later versions are marked as undone.
   */
  undoesAfter: opt(int),
  /** Settings for the deployment's record. `Deployment` explains them. */
  job: opt(obj({ Goal: opt(Goal), TimeoutMs: opt(int), FailsFast: opt(bool) })),
  /** The volume or folder behind each mount, for the stack's record. */
  data: opt(Stack.entries.Data),
  /**
   * Set if somebody has edited the compose file that the cluster stores: the changed fields of each
   * service. Absent for a deployment from the person's own files.
   */
  edits: opt(map(list(str))),
  /** The lost data that the person gives up. */
  givenUp: opt(list(obj({ name: str, nodeId: str }))),
});
export type DeploymentOrder = Infer<typeof DeploymentOrder>;

/**
 * The arguments of a deployment. `home` is given for a project that has no services yet: it is the
 * id of the node on which the project's services will run together. With `claimsVolumes`, the leader
 * refuses the call if another app has taken one of the services' volumes since the plan.
 */
export type DeployCall = DeploymentOrder & {
  readonly home?: string;
  readonly claimsVolumes?: boolean;
};
