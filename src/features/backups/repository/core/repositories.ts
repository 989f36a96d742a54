/**
 * The control methods that store which backup repository the cluster uses. Former repositories and
 * passwords are remembered, because they open earlier backups. A request's `createdAt` differs from
 * the stored time if a person has set the repository again meanwhile.
 *
 * `Password` and `KeyID` belong to the key for nodes, and `StatePassword` is the person's password.
 * Without a key for nodes, `Password` is the person's.
 */
import { FleetError } from "@/src/base/errors.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { findCluster } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { timeText } from "@/src/model/meta.ts";
import type { BackupRepository } from "@/src/model/data/volume_backup.ts";
import type { NodesKey } from "../model/backup_repository.ts";
import { disksInTurn, knownRepositories } from "../model/known_repositories.ts";
import { sealingPassword } from "../../records/model/stack_backup.ts";
import {
  checkRepository,
  shownUrl,
} from "@/src/features/volumes/replace/model/repository_access.ts";

const MAX_FORMER = 10;
/** Five years of monthly changes. A restore tries each password, which takes half a second. */
const MAX_OLD_PASSWORDS = 60;

/**
 * Makes `next` the cluster's repository; without `next`, the cluster has none. The other known
 * repositories, including the present one, are kept as former ones.
 * @param replaced the stored record of which `next` is a newer state. It is dropped.
 */
function useRepository(
  tx: Transaction,
  next?: BackupRepository,
  replaced?: BackupRepository,
): null {
  const { BackupRepository: _present, FormerRepositories: _former, ...cluster } = findCluster(tx);
  // A former repository keeps its passwords, but not the credentials of its storage.
  const former = knownRepositories(findCluster(tx))
    .filter((repository) => repository !== replaced)
    .slice(0, MAX_FORMER)
    .map((repository) => ({ ...repository, URL: shownUrl(repository.URL), Env: {} }));
  tx.update("cluster", {
    ...cluster,
    ...(next && { BackupRepository: next }),
    ...(former.length > 0 && { FormerRepositories: former }),
  });
  return null;
}

/** Sets the cluster's backup repository. @throws FleetError invalid, unavailable */
export function setRepository(
  { tx, nowMs }: ControlContext,
  request: ControlArgs<"repository.set">,
): null {
  const { url, password, env, key } = request;
  checkRepository(url, env);
  if (password === "") throw new FleetError("invalid", "a backup repository needs a password");
  const keyless = { URL: url, Password: password, Env: env, CreatedAt: timeText(nowMs) };
  const given: BackupRepository = key ? withKey(keyless, password, key) : keyless;
  // The present repository comes first, and then the former ones.
  const known = knownRepositories(findCluster(tx));
  // If the cluster knows the requested repository already, the new record replaces the stored one.
  const replaced = known.find((repository) => isRequested(repository, request));
  // A copied repository has the same restic id as its source, but can have other keys. So the copy
  // inherits the stored settings of the source, and the source keeps its own record.
  const hasSameResticId = ({ ID }: BackupRepository): boolean =>
    ID !== undefined && ID === key?.repository;
  const earlier = replaced ?? known.find(hasSameResticId);
  const isSwitch = earlier !== known[0];
  const next = mergedRecord(given, earlier, { password, isSwitch });
  return useRepository(tx, next, replaced);
}

/**
 * Whether the request names the `known` repository. The id of the key for nodes decides. Without
 * such a key, the address and the password do. The request's `knownKey` is the stored id of the key
 * that has opened the repository.
 */
function isRequested(
  known: BackupRepository,
  { url, password, key, knownKey = key?.id }: ControlArgs<"repository.set">,
): boolean {
  if (known.KeyID) return known.KeyID === knownKey;
  return shownUrl(known.URL) === shownUrl(url) && known.Password === password;
}

/**
 * The `given` settings, with what the cluster has stored `earlier` about the same repository.
 * `isSwitch` says that the cluster used another repository until now.
 */
function mergedRecord(
  given: BackupRepository,
  earlier: BackupRepository | undefined,
  { password, isSwitch }: { readonly password: string; readonly isSwitch: boolean },
): BackupRepository {
  const { StatePassword: _oldPassword, KeyID: _oldKey, OldKeys, ...inherited } = earlier ?? given;
  // `OldKeys` lists the keys of earlier passwords that are due for removal. With another password,
  // the list is dropped, because it might name that password's own keys.
  const hasSamePassword = sealingPassword(earlier) === password;
  return {
    ...inherited,
    ...given,
    ...(isSwitch && { Since: given.CreatedAt }),
    ...(earlier && oldPasswords(earlier, password)),
    ...(OldKeys && hasSamePassword && { OldKeys }),
  };
}

/** The repository with a key for nodes. The person's password moves to `StatePassword`. */
function withKey(
  repository: BackupRepository,
  personsPassword: string,
  key: NodesKey,
): BackupRepository {
  return {
    ...repository,
    Password: key.password,
    KeyID: key.id,
    StatePassword: personsPassword,
    ...(key.repository && { ID: key.repository }),
  };
}

/** The earlier passwords once `next` is the password, newest first. */
function oldPasswords(old: BackupRepository, next: string): Pick<BackupRepository, "OldPasswords"> {
  const earlier = [sealingPassword(old), ...old.OldPasswords ?? []].filter((password) =>
    password !== next
  );
  return earlier.length > 0 ? { OldPasswords: earlier.slice(0, MAX_OLD_PASSWORDS) } : {};
}

/** Records the key for nodes of a repository that had none. Nodes then get only this key. */
export function recordKey(
  { tx }: ControlContext,
  { createdAt, key }: ControlArgs<"repository.keyed">,
): null {
  const old = findCluster(tx).BackupRepository;
  if (old?.CreatedAt !== createdAt || old.StatePassword !== undefined) return null;
  return useRepository(tx, withKey(old, old.Password, key), old);
}

/** Stops using the repository. Its backups stay, and the cluster remembers its password. */
export const removeRepository = ({ tx }: ControlContext): null => useRepository(tx);

/**
 * Switches to the known repository whose key for nodes has the id `knownKey`. People swap backup
 * disks at one mount point, and a node has found this repository at the present one's address.
 */
export function recordSwap(
  { tx }: ControlContext,
  { knownKey }: ControlArgs<"repository.swapped">,
): null {
  // These are the known repositories with the present one's address, the present one first.
  const [present, ...others] = disksInTurn(findCluster(tx));
  const next = others.find(({ KeyID }) => KeyID === knownKey);
  if (!next) return null;
  return useRepository(tx, { ...next, URL: present!.URL, Env: present!.Env }, next);
}

/**
 * Records a new password, after a node has added its two keys to the repository: `key` for nodes,
 * and `ownKey` for the person. The ids of earlier keys go to `OldKeys`, to be removed later.
 * @throws FleetError conflict
 */
export function recordPassword(
  { tx }: ControlContext,
  { createdAt, password, key, ownKey, oldKeys }: ControlArgs<"repository.password">,
): null {
  const old = findCluster(tx).BackupRepository;
  if (old?.CreatedAt !== createdAt) {
    throw new FleetError("conflict", "the backup repository was changed meanwhile: try again");
  }
  const earlierKeys = new Set([...oldKeys, old.KeyID ?? "", ...old.OldKeys ?? []]);
  // A person can go back to an earlier password, whose keys must then stay.
  const isObsolete = (id: string): boolean => id !== "" && id !== key.id && id !== ownKey;
  // Each password has two keys.
  const OldKeys = [...earlierKeys].filter(isObsolete).slice(0, 2 * MAX_OLD_PASSWORDS);
  const next = { ...withKey(old, password, key), ...oldPasswords(old, password), OldKeys };
  return useRepository(tx, next, old);
}

/** Records that these keys of old passwords are gone from the repository. */
export function recordKeysRemoved(
  { tx }: ControlContext,
  { keys }: ControlArgs<"repository.keys-removed">,
): null {
  const old = findCluster(tx).BackupRepository;
  if (!old?.OldKeys) return null;
  return useRepository(
    tx,
    { ...old, OldKeys: old.OldKeys.filter((id) => !keys.includes(id)) },
    old,
  );
}

/** Records that unneeded data was removed from the repository. */
export function recordPrune({ tx, nowMs }: ControlContext): null {
  const cluster = findCluster(tx);
  if (!cluster.BackupRepository) return null;
  const BackupRepository = { ...cluster.BackupRepository, PrunedAt: timeText(nowMs) };
  tx.update("cluster", { ...cluster, BackupRepository });
  return null;
}
