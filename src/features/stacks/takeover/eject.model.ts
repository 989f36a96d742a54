/** What `fleet eject` sends to hand a stack back to Docker Compose, and what it gets back. */
import { type Infer, list, map, obj, opt, str, uint } from "@/src/model/json.ts";
import type { KeptSubnet } from "@/src/model/networks/kept_subnets.ts";
import { DeployRequest } from "../request/request.model.ts";

/** A volume or folder that the compose file spells out, as Compose mounts it. */
const ComposeMount = obj({
  Service: str,
  Target: str,
  Source: str,
  /**
   * The name of the data, which is a volume's name or a folder's path. It differs from `Source` for
   * a volume that binds a folder. It is empty if the mount holds no data, as with a socket.
   */
  Name: str,
  /** A folder as the file writes it, such as `./data`. */
  Path: opt(str),
  /** The labels that Compose gives the volume. */
  Labels: opt(map(str)),
});

export const EjectRequest = obj({
  /** The request of `fleet up`. Its plan says which data the stack has; it is not deployed. */
  Deploy: DeployRequest,
  Mounts: list(ComposeMount),
  /** The number of containers that Compose starts for each service. */
  Replicas: map(uint),
});
export type EjectRequest = Infer<typeof EjectRequest>;

/** A volume or folder that must be on the node where Compose will run the stack. */
export interface DataForCompose {
  readonly Name: string;
  /** The name or path at which Compose expects the data. Only a folder's can differ from `Name`. */
  readonly To: string;
  /** The node that has the data now. */
  readonly Node: string;
  readonly NodeID: string;
  /** Folders inside it that have records of their own. */
  readonly Inner: readonly string[];
  /** Measured only for data on another node. */
  readonly Bytes?: number;
  /**
   * The names under which Compose's node has other data that is in the way. That data stays on the
   * disk under another name, and is not deleted.
   */
  readonly Replaces?: readonly string[];
}

/** What must happen so that Compose can run the stack on `Node`, and what Compose must be told. */
export interface EjectPlan {
  readonly Node: string;
  readonly Data: readonly DataForCompose[];
  /** For each service, the names of its anonymous volumes, as `VolumesByPath`. */
  readonly Anonymous: Readonly<Record<string, Readonly<Record<string, string>>>>;
  /** The image that each service has run last. */
  readonly Images: Readonly<Record<string, string>>;
  /** By service, the image of its last update, if that was undone. */
  readonly Undone?: Readonly<Record<string, string>>;
  /** The stack's data that Compose would not mount. */
  readonly Left: readonly { readonly Name: string; readonly Node: string }[];
  /** The subnets that the takeover has kept, by network name. */
  readonly Subnets?: Readonly<Record<string, KeptSubnet>>;
  /** The Git repository that has deployed the stack. */
  readonly Repo?: string;
}
