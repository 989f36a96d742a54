/**
 * The warnings of `fleet volume repository URL`: about old versions of restic, about nodes that
 * cannot open the repository, and about its location. The "opener" is the node that has opened it.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { messageOf } from "@/src/base/errors.ts";
import { isOlder } from "@/src/base/versions.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import { NEWER_RESTIC, type RepositoryAccess, RESTIC } from "../model/backup_repository.ts";
import { onRepositoryDisk } from "../same_disk.calls.ts";
import { sameDiskText } from "../model/same_disk.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import type { Ask, ResticNode } from "./find_opener.ts";

/** The nodes whose restic opens only repositories of the old format, which has no compression. */
export async function oldRestics(
  nodes: readonly ResticNode[],
  { url }: RepositoryAccess,
  ask: Ask,
): Promise<{ name: string; version: string }[]> {
  // The call needs an `access`, but opens no repository, so it gets no credentials.
  const request = { access: { url, password: "", env: {} } };
  const found = await Promise.all(nodes.map(async ({ id, name }) => {
    const version = await ask(id, BACKUP_CALLS["backup-restic"], request).catch(() => "");
    const isOld = /^[\d.]{1,20}$/.test(version) && isOlder(version, RESTIC.compressing);
    return isOld ? [{ name, version }] : [];
  }));
  return found.flat();
}

export function versionWarnings(
  outdated: readonly { name: string; version: string }[],
  isNew: boolean,
): string[] {
  const warnings = outdated.filter(({ version }) => isOlder(version, RESTIC.oldest)).map((node) =>
    `${node.name}: restic ${node.version} is older than ${RESTIC.oldest}, and cannot check backups: ${NEWER_RESTIC}`
  );
  const [node] = outdated;
  if (isNew && node) {
    warnings.push(
      `the repository does not compress data, because ${node.name} has restic ${node.version} and could not open it otherwise`,
    );
  }
  return warnings;
}

/** Returns a warning for each node that cannot open the repository. */
export async function tryOpening(
  nodes: readonly ResticNode[],
  access: RepositoryAccess,
  ask: Ask,
): Promise<string[]> {
  const warnings: string[] = [];
  await Promise.all(nodes.map(async ({ id, name }) => {
    await ask(id, BACKUP_CALLS["backup-open"], { access })
      .catch((error: unknown) => warnings.push(`${name}: ${messageOf(error)}`));
  }));
  return warnings;
}

/** Warns if the repository is a folder on another node, or shares a disk with the opener's data. */
export async function locationWarnings(
  backend: Backend,
  url: string,
  opener: ResticNode,
  signal: AbortSignal,
): Promise<string[]> {
  const nodeId = opener.id;
  const warnings: string[] = [];
  if (url.startsWith("/") && nodeId !== backend.localState().nodeId) {
    warnings.push(
      `the repository is in the folder ${url} of ${opener.name}, because this node cannot use it`,
    );
  }
  const { value: names } = await backend.read((view) =>
    [...view.all("volume")].filter((volume) => placeOn(volume, nodeId)).map(({ ID }) => ID)
  );
  if (names.length === 0) return warnings;
  const onSameDisk = await onRepositoryDisk(nodeLink(backend), url, [{ nodeId, names }], signal);
  if (onSameDisk.length > 0) warnings.push(sameDiskText(onSameDisk));
  return warnings;
}
