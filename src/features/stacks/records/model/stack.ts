/**
 * The stored objects of a stack. `Stack` has what outlives deployments, `Version` the files of one
 * deployment, `Deployment` its progress, and `Edit` the changes made outside the files.
 */
import { bool, type Infer, int, list, map, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { KeptSubnet } from "@/src/model/networks/kept_subnets.ts";
import { StackProject } from "@/src/model/stacks/stack_project.ts";
import { Finding } from "./finding.ts";
import { StaleFile } from "./stale_file.ts";
import { ProjectHome } from "@/src/model/stacks/project_home.ts";
import { StuckMove } from "@/src/model/stacks/stuck_move.ts";
import { AppStandby, FileStandby } from "@/src/model/stacks/standby.ts";
import { CloneMark } from "@/src/model/stacks/clone.ts";
import { ChosenNode } from "@/src/model/ports/chosen_node.ts";
import { RESULTS, VersionCause } from "@/src/model/stacks/versions.ts";

/** The volume or folder behind a mount whose source the compose file does not spell out. */
const StackData = obj({
  Service: str,
  /** The mount's path in the container. */
  Target: str,
  /** The volume's name, or the folder's path on its node. */
  Source: str,
  /** The anonymous volumes that other replicas keep in its place, by slot or node id. */
  Replicas: opt(map(str)),
  /** A folder as the file writes it, such as `./data`. */
  Path: opt(str),
  /** The node on which the folder began. */
  Node: opt(str),
  /** The paths that this folder had before it moved. */
  Earlier: opt(list(str)),
});
export type StackData = Infer<typeof StackData>;

/** What a stack keeps from one deployment to the next. Its id is its name. */
export const Stack = obj({
  ...metaFields,
  /** Whose meaning the last deployment took where Compose and Swarm read a file differently. */
  Rules: oneOf(["compose", "swarm"]),
  /** The volumes and folders behind the mounts, newest first. */
  Data: list(StackData),
  /**
   * The stack's named volumes that containers of `fleet compose run` have mounted, and no service
   * since. `IsBound` says that the volume is bound to a folder of the host.
   */
  OneOffVolumes: opt(list(obj({ Name: str, IsBound: bool }))),
  /** The subnets that a takeover has kept, by network name. */
  Subnets: opt(map(KeptSubnet)),
  /** The id of the newest deployment, the only one that the leader works on. */
  Current: opt(str),
  /** Under Compose's rules, the node on which its services run, and its home. */
  Home: opt(ProjectHome),
  /** The node on which a person has put the stack, unlike a home that it got by chance. */
  Chosen: opt(ChosenNode),
  /** Set while the leader cannot move the app for a drain or a return. */
  StuckMove: opt(StuckMove),
  /** Set if the app is kept ready on another node. */
  Standby: opt(AppStandby),
  /** Set if the stack is a clone. It is stored before the first service, and never taken off. */
  Clone: opt(CloneMark),
  /**
   * The project's files of which running tasks see an outdated content, as the leader has last
   * found them.
   */
  StaleFiles: opt(list(StaleFile)),
});
export type Stack = Infer<typeof Stack>;

export const PathState = oneOf(["missing", "empty", "filled"]);

/** The source of a bind mount, as the client has found it at the deployment. */
const KeptPath = obj({
  Source: str,
  /** Such as `./data`. Absent for a path that does not belong to the project. */
  Relative: opt(str),
  /** Whether the file uses Compose's short syntax, which creates a missing folder. */
  IsShort: bool,
  State: PathState,
  /** The secrets that hold a packed copy of the content for other nodes. Empty without a copy. */
  Parts: list(str),
});

/** The owner and the mode of a project's file, or of a folder above it. */
export const PathAccess = obj({ Path: str, Mode: uint, Uid: uint, Gid: uint });
export type PathAccess = Infer<typeof PathAccess>;

/** What the project's files have, and its version must not show or cannot hold. */
export const Unshown = obj({
  ...StackProject.entries,
  /** For a merged text: the first compose file as it is written, and the names of its overrides. */
  File: opt(str),
  Overrides: opt(list(str)),
});
export type Unshown = Infer<typeof Unshown>;

/** How the project's files were on their node, for a restore. The API never answers with this. */
export const OnDisk = obj({
  Access: list(PathAccess),
  /** `.env` with its comments, and with only the values that the version has anyway. */
  DotEnv: opt(str),
  /** Set if the version has one merged text in place of these files. */
  IsMerged: opt(bool),
  /** The files behind a merged text, or the variables and env files of inactive profiles. */
  Unshown: opt(Unshown),
});
export type OnDisk = Infer<typeof OnDisk>;

/** What a restore must know to write a project's folder again. */
const FolderOrigin = obj({
  /** The id of the node with the folder. Empty if no node has it, and absent if that is unknown. */
  Node: opt(str),
  /** The name of the first compose file. */
  File: opt(str),
  /** Whether all of the path and the files are from people who may write to the hosts. */
  IsTrusted: bool,
  /**
   * Set if an edit has made this version, after somebody had replaced a secret or config of the
   * version before. The version then runs with data that is not from the folder.
   */
  HasOtherFiles: opt(bool),
  OnDisk: opt(OnDisk),
  /** The project's volumes and paths that the services of inactive profiles mount. */
  InactiveMounts: opt(list(str)),
});
export type FolderOrigin = Infer<typeof FolderOrigin>;

/** What the person has written. An edit or a rollback reads it again. */
export const sourceFields = {
  /** The text of the compose file. */
  File: str,
  /** The variables and the other files that the compose file needs. */
  Project: opt(StackProject),
  /** The project's files that are merged over `File`. */
  Overrides: opt(list(str)),
  /**
   * The folder in which a client has read the files, and the person's home folder. Without `Paths`,
   * the sources of bind mounts are plain paths on the nodes.
   */
  Folder: opt(obj({ Path: str, Home: str, Paths: opt(list(KeptPath)), Origin: opt(FolderOrigin) })),
};
const Source = obj(sourceFields);
export type Source = Infer<typeof Source>;

export const Version = obj({
  ...metaFields,
  Stack: str,
  Number: int,
  Time: str,
  /** Who deployed it, as the audit log names them. It is `fleet` for an undo. */
  Author: str,
  /** Absent for an ordinary deployment. */
  Cause: opt(VersionCause),
  ...sourceFields,
  /**
   * The id of the config with the compose file, if the migration could not fit that text into the
   * version. `File` is then a comment that names the config.
   */
  FileConfig: opt(str),
  /** The name of the secret that had `Project`, if the migration did not find it any more. */
  LostProject: opt(str),
  /**
   * Set if this version runs the same as the one before it. That one has a merged text and no
   * folder, and this one only adds the person's own files.
   */
  Repeats: opt(bool),
  /**
   * Set if this version has an edit that the files in `Folder` lack. It is the number of the last
   * version that came from these files.
   */
  Base: opt(int),
  /** Set if a person has written the file in the dashboard, or with `fleet stack edit`. */
  FromEditor: opt(bool),
  /** The images, configs and secrets that ran. Absent if they are unknown. */
  Parts: opt(obj({
    Services: list(obj({ Name: str, Image: str, Platforms: list(str) })),
    Files: list(obj({ Kind: oneOf(["secret", "config"]), Name: str, ID: str })),
  })),
  /** The file's services that the deployment has left alone, as with `fleet up db`. */
  Skipped: opt(list(str)),
  /**
   * The routing labels of each service that has guards in the file itself, by its name.
   */
  Protection: opt(map(map(str))),
  /** The key `x-standby` of the last file that an administrator has deployed. */
  Standby: opt(FileStandby),
  Warnings: list(str),
  /** The output of the builds. */
  Output: str,
  /** Why the file never ran. Viewers must not see this, because it can quote the files. */
  Aborted: opt(str),
});
export type Version = Infer<typeof Version>;

/**
 * The state of the services that a client waits for. `fleet up -d` waits for `started`, `fleet up`
 * for `healthy`, and all other clients for `stable`.
 */
export const Goal = oneOf(["started", "healthy", "stable"]);

/** The state of one service in a deployment. */
const Progress = obj({
  Name: str,
  ID: str,
  /** Whether the deployment has created, updated or removed the service. */
  Changed: bool,
  /** The index of the service's `SpecVersion` right after the deployment's writes. */
  Spec: int,
  /**
   * A placement constraint that keeps the service on its node during a takeover. The leader removes
   * it from the spec once the deployment has met its goal.
   */
  Held: opt(str),
  /** `ready` means that the service meets the deployment's goal. */
  State: oneOf(["waiting", "ready", "failed", "rolled-back"]),
  Reason: opt(str),
  /** The newest task with an error. */
  Trouble: opt(obj({ Task: str, Err: str })),
  /** How well a ready service was seen to work. Read it with `findingIn`. */
  Finding: opt(obj({ Result: Finding.entries.Result, Why: str })),
  /** An exit with 0 after a run of at least this length is no crash. */
  MinRunMs: opt(int),
});
export type Progress = Infer<typeof Progress>;

export const Deployment = obj({
  ...metaFields,
  Stack: str,
  /**
   * `judge` waits for the verdict. `watch` follows it for some minutes, in which the tasks can
   * still change the verdict. `stop` waits for the end of the tasks after `fleet down`.
   */
  Step: oneOf(["judge", "watch", "stop", "done"]),
  /** When the step ends at the latest. */
  Until: str,
  TimeoutMs: int,
  Goal,
  /**
   * Set for a takeover and a safe update, during which the app is down. A few crashes of a service
   * then fail the deployment before its time limit.
   */
  FailsFast: opt(bool),
  /**
   * Set if this deployment brings back the old version after a safe update. A removal
   * has it if it is a step of a restore.
   */
  IsWayBack: opt(bool),
  Services: list(Progress),
  /** The ids of the networks that go once the tasks have stopped. */
  Networks: opt(list(str)),
  Warnings: opt(list(str)),
  /** When all services first met the goal. */
  ReachedAt: opt(str),
  Result: oneOf(RESULTS),
  /** Set once the data was restored from a checkpoint that is older than this version. */
  Undone: opt(bool),
  Reason: opt(str),
});
export type Deployment = Infer<typeof Deployment>;

/**
 * The changes of a service that are not from the person's own files. Its id is the service's name.
 */
export const Edit = obj({
  ...metaFields,
  Stack: str,
  /** The spec that the last deployment has left, if somebody has changed the service since. */
  Deployed: opt(ServiceSpec),
  /** Set once the service is removed: the image that has last run on its data. */
  LastImage: opt(str),
  /**
   * Who has changed which field. An empty `Field` stands for the whole service. `Version` is the
   * version that an edit of the stored compose file has made, and is absent for a direct change.
   */
  Changes: list(obj({ Field: str, Author: str, Version: opt(int) })),
});
export type Edit = Infer<typeof Edit>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    stack: Stack;
    version: Version;
    deployment: Deployment;
    edit: Edit;
  }
}

/** The id of a version and of its deployment. Taking the stack down has no version. */
export const recordId = (stack: string, number: number | "down"): string => `${stack}.${number}`;

/** Versions per stack; the oldest are removed first. Aborted ones displace none that has run. */
export const MAX_STACK_VERSIONS = 20;
export const MAX_ABORTED_VERSIONS = 5;
export const DEFAULT_TIMEOUT_MS = 600_000;
