/**
 * The address and the credentials of the restic repository that holds the cluster's backups, and
 * the rules for the addresses, variables and passwords that a person may set.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { BackupRepository } from "@/src/model/data/volume_backup.ts";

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
}

export const accessOf = (
  { URL, Password, KeyID, Env }: BackupRepository,
  cluster?: string,
): RepositoryAccess => ({
  ...(cluster === undefined ? {} : { cluster }),
  url: URL,
  password: Password,
  ...(KeyID === undefined ? {} : { key: KeyID }),
  env: Env,
});

/**
 * The level, of the kernel and of the feature `volumes`, from which a cluster remembers former
 * repositories. A level says how much of a feature a release understands.
 */
export const REPOSITORIES_LEVEL = 5;

const MAX_VARIABLES = 50;
/**
 * The environment variables that users may set for restic: storage credentials and proxy settings.
 * Others are refused, because they could make restic start programs or load libraries.
 */
const VARIABLE =
  /^((AWS|B2|AZURE|GOOGLE|OS|ST)_[A-Z0-9_]+|RESTIC_REST_(USERNAME|PASSWORD)|(HTTPS?|NO)_PROXY)$/;

/**
 * Accepted addresses besides a folder. A host name must not begin with a dash, and an rclone
 * remote must not include options. Such a host name or remote could make restic run arbitrary
 * programs.
 */
const REMOTE_STORAGES = [
  /^sftp:(\/\/)?(\w[^@/]*@)?[\w.[][^@]*$/,
  /^(rest|s3|b2|azure|gs|swift):./,
  /^rclone:[\w.+@-]+:/,
];

/** Whether the text is the address of a repository that is not a folder. */
export const isRemoteRepository = (text: string): boolean =>
  REMOTE_STORAGES.some((storage) => storage.test(text));

/** @throws FleetError invalid */
export function checkRepository(url: string, env: RepositoryAccess["env"]): void {
  const isKnown = url.startsWith("/") || isRemoteRepository(url);
  if (!isKnown || /[\s\p{Cc}]/u.test(url)) {
    throw new FleetError(
      "invalid",
      `"${
        shownUrl(url)
      }" is not a backup repository: write /FOLDER, sftp:USER@HOST:/FOLDER, s3:https://HOST/BUCKET or rest:https://HOST/`,
    );
  }
  const names = Object.keys(env);
  const wrong = names.find((name) => !VARIABLE.test(name));
  if (wrong !== undefined) {
    throw new FleetError(
      "invalid",
      `variable ${wrong} is not accepted: only those with a storage's keys are, such as AWS_ACCESS_KEY_ID`,
    );
  }
  if (names.length > MAX_VARIABLES) {
    throw new FleetError("invalid", `a repository has at most ${MAX_VARIABLES} variables`);
  }
}

const MIN_PASSWORD_CHARS = 12;

/** @throws FleetError invalid */
export function checkNewPassword(password: string): void {
  if (password.length >= MIN_PASSWORD_CHARS) return;
  throw new FleetError(
    "invalid",
    `a new repository's password has ${MIN_PASSWORD_CHARS} characters or more`,
  );
}

/** The address of a repository, with any embedded password replaced by `***`. */
export const shownUrl = (url: string): string => url.replace(/(:\/\/[^:/]*):[^/]*@/, "$1:***@");

/** The oldest restic that fleet can use, and the oldest that compresses. */
export const RESTIC = { oldest: "0.12", compressing: "0.14" } as const;
/** The advice for a node whose restic is too old. */
export const NEWER_RESTIC =
  `install restic ${RESTIC.compressing} or newer there, such as a release from restic.net in /usr/local/bin`;
