/** The request with which clients deploy a stack, and the answer that they get. */
import type { Entrance } from "@/src/features/domains/model/served.ts";
import { bool, type Infer, int, list, map, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import { StackProject } from "@/src/model/stacks/stack_project.ts";
import { type Deployment, Goal, OnDisk, PathState } from "../records/model/stack.ts";
import type { LostData } from "./lost_data.model.ts";
import { RunRequest } from "./run_request.model.ts";

/** What the client has found at the source of a bind mount. `ProjectPath` explains the fields. */
const FoundPath = obj({
  source: str,
  relative: opt(str),
  isAbsolute: opt(bool),
  isShort: bool,
  state: PathState,
  packed: opt(str),
  obstacle: opt(str),
  hasDatabase: opt(bool),
  changedAtMs: opt(uint),
});

/** The digest and the platforms of each image that the client has built. */
const BuiltImages = map(obj({
  Descriptor: obj({ digest: str }),
  Platforms: opt(list(obj({ os: opt(str), architecture: opt(str) }))),
}));
export type BuiltImages = Infer<typeof BuiltImages>;

/** What only the machine with the project's files knows. */
const Folder = obj({
  /** The absolute path of the project's folder. */
  Path: str,
  /** The person's home folder, for paths that begin with `~`. */
  Home: str,
  /** The name of the first compose file in the folder, or `-` for standard input. */
  File: opt(str),
  /** The id of the node that has the folder, if it is on one. */
  Node: opt(str),
  /** The owners and modes of the files, with which a restore writes them again. */
  OnDisk: opt(OnDisk),
  /** The root of the Git checkout, if the folder is in one. */
  Checkout: opt(str),
  /**
   * Set if `fleet stack checkout` has written the folder: the version that it got. Such a folder
   * has none of the app's data, so the client names no `Node`.
   */
  CheckedOut: opt(uint),
  /** Set if that checkout is a clone's. Unsealed, its file would mount the original's data. */
  IsOfClone: opt(bool),
  /** The sources of the bind mounts. If absent, the sources are plain paths on the nodes. */
  Paths: opt(list(FoundPath)),
  /** The project's volumes and paths that the services of inactive profiles mount. */
  InactiveMounts: opt(list(str)),
  /** The stack's earlier folders that are now missing or empty, and missing `OtherProjects`. */
  Gone: opt(list(str)),
  /** The names of the compose files that are merged over the first one. */
  Overrides: opt(list(str)),
  /** The data of secrets and configs in base64, by `secret NAME` or `config NAME`. */
  Contents: opt(map(str)),
  /** The images that were just built, by the name of the service or the image. */
  Built: opt(BuiltImages),
  /** The person's value of `X-Registry-Auth` for each image. */
  Logins: opt(map(str)),
  /** The variables for `proxies` in Docker's `config.json`. If absent, services keep theirs. */
  Proxies: opt(map(str)),
});

/** The arguments of `fleet up`. Services are named by their keys in the file. */
const Selection = obj({
  /** The services that the person has named. An empty list means all. */
  Services: list(str),
  /** Services whose profiles are not selected. They still count as a part of the file. */
  Inactive: list(str),
  NoDeps: opt(bool),
  ForceRecreate: opt(bool),
  /** Like `ForceRecreate`, for the dependencies that are not named. */
  RecreateDeps: opt(bool),
  /** The named services get new anonymous volumes. The old ones stay on their nodes. */
  RenewVolumes: opt(bool),
  /** No secret or config that a service uses is replaced. */
  NoRecreate: opt(bool),
  Scale: opt(map(uint)),
  /**
   * Only `fleet compose` sets it. With `true`, finished services run again. With `false`, nothing
   * starts, and new services are created as stopped.
   */
  Start: opt(bool),
});
export type Selection = Infer<typeof Selection>;

/**
 * Given if the deployment takes a running project over from Docker Compose. It describes what
 * Compose has created on the node that gets the request.
 */
const Takeover = obj({
  Containers: list(obj({ Service: str, Image: str, ImageID: str, Proxies: opt(map(str)) })),
  /** The networks that the client removes before it deploys, and their subnets. */
  Networks: list(str),
  Subnets: list(str),
  /** The IPv4 addresses of these networks, by name. */
  Addresses: opt(map(obj({ Subnet: str, Gateway: str }))),
  /** For each service, the names of its anonymous volumes by their paths. */
  Volumes: map(map(str)),
});

/**
 * How the client has understood the project's files. The manager compares its own parse with this.
 */
const Meaning = obj({
  /** The SHA-256 of `comparedMeaning`, as "sha256:HEX". */
  Digest: str,
  /** The keys of the services whose env files the client could all read. */
  Services: list(str),
  /** The keys of the configs whose data is not written in the compose file. */
  Configs: list(str),
});
export type Meaning = Infer<typeof Meaning>;

/** The client's warnings and the output of its builds, for the version's record. */
export const logFields = { Warnings: opt(list(str)), Output: opt(str) };

export const DeployRequest = obj({
  /** The text of the compose file. */
  File: str,
  /**
   * The variables and the other files that the compose file needs. By default, they are those of
   * the version `From`, or else of the newest version.
   */
  Project: opt(StackProject),
  /** If the files mean anything else to the manager, it deploys nothing. */
  Meaning: opt(Meaning),
  /** Whether services that are no longer in the file are removed. */
  Prune: opt(bool),
  /** The newest version when the person opened the file. A newer one refuses the request. */
  After: opt(int),
  /** Set if the person means to create the stack. One that exists refuses the request. */
  IsNew: opt(bool),
  /** The version whose configs and image digests a rollback restores. */
  From: opt(int),
  /** Set if a person has written `File` in an editor of fleet, which keeps no other copy. */
  FromEditor: opt(bool),
  DryRun: opt(bool),
  /** Whether the plan shows the values that change. It never shows those of secret variables. */
  ShowValues: opt(bool),
  /**
   * With `false`, the answer names the images that this node would pull, and nothing is deployed.
   */
  Pull: opt(bool),
  /**
   * When a registry is asked for an image's digest. The default, `changed`, asks only if the file
   * names another image than before. `as-compose` follows each service's `pull_policy`.
   */
  Resolve: opt(oneOf(["always", "changed", "never", "as-compose"])),
  /** Whether the nodes get the logins of `Folder`. */
  SendLogins: opt(bool),
  /** The state of the services that the client waits for. */
  Goal: opt(Goal),
  TimeoutMs: opt(uint),
  Folder: opt(Folder),
  Selection: opt(Selection),
  /** Creates only a one-off container with what it needs, and stores no version. */
  Run: opt(RunRequest),
  Takeover: opt(Takeover),
  /** The repository that deploys. It removes only services that it has deployed. */
  Repo: opt(str),
  /** The volumes and folders without whose data the services may start, if it is lost. */
  StartEmpty: opt(list(str)),
  /** Whether this is a safe update. By default, the stack's setting says so. */
  Safe: opt(bool),
  /**
   * These three name the questions that the client can ask. If the plan has any of them, the answer
   * has them all, and nothing is deployed. Without `AskConsent`, `Lost` and `Opening` are refusals.
   */
  AskConsent: opt(bool),
  AskBeforeUndo: opt(bool),
  OfferSafe: opt(bool),
  /** The person's consent to undo the edits in the cluster, so that `Undoes` leaves them out. */
  DropsEdits: opt(bool),
  /**
   * The person's consent to go back to the files' images, although an edit has started newer images
   * on the data.
   */
  GoesBack: opt(bool),
  /**
   * The person's consent to new domains without a login or allowed addresses. It is needed if the
   * deployment also drops a service with such protection, as when both are renamed.
   */
  MayOpen: opt(bool),
  /** Asks for the answer's `Result`. */
  AskResult: opt(bool),
  ...logFields,
});
export type DeployRequest = Infer<typeof DeployRequest>;

/**
 * What a plan does to one service. `stay` is a service that is no longer in the file, and is kept.
 */
export interface ShownService {
  readonly Name: string;
  readonly Step: "create" | "update" | "none" | "remove" | "stay";
  readonly ReplacedTasks?: number;
  readonly Changes?: readonly { Field: string; Before: string; After: string }[];
}

export interface ShownPlan {
  readonly Networks: readonly { Name: string; Step: "create" }[];
  readonly Files: readonly {
    Kind: "secret" | "config";
    Name: string;
    Step: "create" | "rotate" | "labels" | "none";
  }[];
  readonly Services: readonly ShownService[];
  /** For each service, the sources of its mounts by their paths in the container. */
  readonly Mounts: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** The plan as `--dry-run` prints it. */
  readonly Lines: readonly string[];
  /** The lines without those about services that stay as they are. */
  readonly Changes: readonly string[];
}

/** The state of a stack after a deployment that has changed nothing. */
export interface DeployResult {
  /** Whether the containers of all removed replicas have ended. */
  readonly IsSettled: boolean;
  readonly Entrances: Entrance[];
}

export interface DeployAnswer {
  /** The number of the stack's version after the deployment, or 0 if nothing was deployed. */
  readonly Version: number;
  readonly Services: readonly { ID: string; Name: string; Changed: boolean }[];
  readonly Warnings: readonly string[];
  readonly Plan: ShownPlan;
  /** The images that this node lacks, and must read to find their volumes. */
  readonly Pulls: readonly string[];
  /** The conditions of `depends_on` that can never be met. Their services are not started. */
  readonly Failures?: readonly string[];
  /** Names the nodes whose proxies have not confirmed the logins and allowed addresses in time. */
  readonly Unconfirmed?: string;
  /** Set if nothing was deployed, because the person must answer questions first. */
  readonly AwaitsAnswers?: boolean;
  /** The lost data that `StartEmpty` must still name. */
  readonly Lost?: readonly LostData[];
  /** A sentence about the new domains that still need `MayOpen`. */
  readonly Opening?: string;
  /** The services that get another image, if the stack has data for a checkpoint. */
  readonly NewImages?: readonly string[];
  /** One sentence for each newer deployment, `secret update` or `config update` that it undoes. */
  readonly Undoes?: readonly string[];
  /** Set if the files do not have the request's `Meaning`. Nothing was planned or deployed. */
  readonly HasOtherMeaning?: boolean;
  /** The keys of the `Digests` whose contents the stack lacks. Nothing was planned or deployed. */
  readonly Lacks?: readonly string[];
  /** Whether the plan is that of a safe update. */
  readonly IsSafe?: boolean;
  /** Absent if nothing was deployed, or nothing yet. */
  readonly Deployment?: Deployment;
  /** Only on request, and only if the deployment has changed nothing and has met its goal. */
  readonly Result?: DeployResult;
  /** The id of the safe update that will make the deployment. */
  readonly Update?: string;
}

/**
 * The refusal of `--prune` with a file that runs no service. Such a file is more likely a mistake
 * than a request to remove everything.
 */
export const wholeStackPruned = (stack: string): string =>
  `no service of the file runs, so --prune would remove the whole stack: for that, use fleet stack rm ${stack}`;
