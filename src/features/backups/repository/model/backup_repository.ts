/**
 * The address and the credentials of the restic repository that holds the cluster's backups, and
 * the rules for the addresses, variables and passwords that a person may set.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { BackupRepository } from "@/src/model/data/volume_backup.ts";
import { type Infer, obj, opt, str } from "@/src/model/json.ts";
import { type Ancestor, descentOf } from "@/src/model/cluster/descent.ts";
import type { Cluster } from "@/src/model/cluster/cluster.ts";

/** The data that restic needs to open the repository. */
export interface RepositoryAccess {
  readonly url: string;
  readonly password: string;
  /** The id of the password's key. Without it, restic tries each key, for half a second each. */
  readonly key?: string;
  readonly env: Readonly<Record<string, string>>;
  /**
   * Id of this cluster. It marks the cluster's snapshots, because other clusters may use the same
   * repository.
   */
  readonly cluster?: string;
  /** The clusters from whose saved states this one was made. */
  readonly ancestors?: readonly Ancestor[];
  /** When the cluster was given the repository. */
  readonly since?: string;
}

/** The fields of an access that say which cluster opens the repository. */
export function identityOf(cluster: Cluster): Pick<RepositoryAccess, "cluster" | "ancestors"> {
  const { ID, Ancestors } = descentOf(cluster);
  return { cluster: ID, ...(Ancestors.length > 0 && { ancestors: Ancestors }) };
}

export const accessOf = (
  { URL, Password, KeyID, Env, CreatedAt }: BackupRepository,
  cluster?: Cluster,
): RepositoryAccess => ({
  ...(cluster && { ...identityOf(cluster), since: CreatedAt }),
  url: URL,
  password: Password,
  ...(KeyID === undefined ? {} : { key: KeyID }),
  env: Env,
});

const MIN_PASSWORD_CHARS = 12;

/** @throws FleetError invalid */
export function checkNewPassword(password: string): void {
  if (password.length >= MIN_PASSWORD_CHARS) return;
  throw new FleetError(
    "invalid",
    `a new repository's password has ${MIN_PASSWORD_CHARS} characters or more`,
  );
}

/** The oldest restic that fleet can use, and the oldest that compresses. */
export const RESTIC = { oldest: "0.12", compressing: "0.14" } as const;
/** The advice for a node whose restic is too old. */
export const NEWER_RESTIC =
  `install restic ${RESTIC.compressing} or newer there, such as a release from restic.net in /usr/local/bin`;

/**
 * The repository's second key, which nodes get in place of the person's password. It opens the
 * backups of volumes, but not the cluster's state. `id` and `repository` are restic's ids.
 */
export const NodesKey = obj({ id: str, password: str, repository: opt(str) });
export type NodesKey = Infer<typeof NodesKey>;
