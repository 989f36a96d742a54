import { timeMs } from "../../model/meta.ts";
import type { KeepRules, RepositoryAccess, Snapshot } from "../../model/volume_backup.ts";
import type { Restic } from "./restic.ts";

/**
 * `WHOLE` is the tag of the snapshots that users see. `PASS` is the tag of preliminary snapshots,
 * which are only taken to shorten the time for which containers are frozen.
 */
export const WHOLE = "fleet-volume";
export const PASS = "fleet-pass";
const CLUSTER_TAG = "fleet-cluster-";
const clusterTag = (id: string) => `${CLUSTER_TAG}${id.replace(/[^0-9a-z]/g, "")}`;
export const clusterTags = ({ cluster }: RepositoryAccess) =>
  cluster === undefined ? [] : [clusterTag(cluster)];
/**
 * Prefix of the tag that records which node a snapshot came from. The tag is needed because a
 * volume can have different data on each node.
 */
const NODE_TAG = "fleet-node-";
export const nodeTag = () => `${NODE_TAG}${Deno.hostname().replaceAll(",", "")}`;
/**
 * A repository lock older than this was left behind by a restic run that has ended. A live run
 * renews its locks every 5 minutes, so the limit allows for two missed renewals.
 */
const DEAD_LOCK_MS = 11 * 60_000;

export interface Tidying {
  readonly keep: KeepRules;
  readonly prune: boolean;
  /** Host names of the cluster's nodes. Stale repository locks held by these hosts are removed. */
  readonly hosts: readonly string[];
  /** If true, the `keep` rules apply only to snapshots that were taken on this node. */
  readonly ownHistory?: boolean;
}

interface Listed {
  readonly tags?: readonly string[] | null;
  readonly id: string;
  readonly time: string;
  readonly hostname: string;
  readonly summary?: { readonly total_bytes_processed?: number };
}

function nodeOf(tags: Listed["tags"]): Pick<Snapshot, "Node"> {
  const tag = (tags ?? []).find((each) => each.startsWith(NODE_TAG));
  return tag === undefined ? {} : { Node: tag.slice(NODE_TAG.length) };
}

/** Lists and removes the snapshots of a backup repository, and removes its stale locks. */
export class Snapshots {
  readonly #restic: Restic;
  readonly #access: RepositoryAccess;

  constructor(restic: Restic, access: RepositoryAccess) {
    this.#restic = restic;
    this.#access = access;
  }

  /** Removes old snapshots, and with `prune` also the data that no snapshot needs. */
  async tidy(
    name: string,
    { keep, prune, hosts, ownHistory = false }: Tidying,
    signal: AbortSignal,
  ): Promise<void> {
    const restic = this.#restic;
    await this.clearLocks(hosts, Date.now(), signal);
    const own = clusterTags(this.#access);
    // Keep the preliminary snapshots of other clusters: their backups may still build on them.
    const passes = (await this.#find(["--host", name, "--tag", PASS], signal))
      .filter(({ tags }) =>
        (tags ?? []).every((tag) => !tag.startsWith(CLUSTER_TAG) || own.includes(tag))
      );
    if (passes.length > 0) {
      await restic.command(["forget", ...passes.map(({ id }) => id)], { signal });
    }
    const rules = Object.entries(keep).flatMap(([which, count]) => [
      `--keep-${which.toLowerCase()}`,
      String(count),
    ]);
    if (rules.length > 0) {
      // Other clusters may use the repository, so apply the rules only to this cluster's snapshots.
      const tags = [WHOLE, ...own, ...(ownHistory ? [nodeTag()] : [])];
      const which = ["--host", name, "--tag", tags.join(","), "--group-by", "host"];
      await restic.command(["forget", ...which, ...rules], { signal });
    }
    if (prune) await restic.command(["prune"], { signal });
  }

  /**
   * Removes the locks that killed restic runs left behind. First, `restic unlock` removes this
   * machine's stale locks and any lock older than half an hour. The remaining locks are then
   * removed only if every one belongs to a host in `hosts` and is older than {@link DEAD_LOCK_MS}.
   */
  async clearLocks(
    hosts: readonly string[],
    nowMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const restic = this.#restic;
    await restic.command(["unlock"], { signal });
    const ids: string[] = [];
    const onLine = (line: string) => void (line.trim() !== "" && ids.push(line.trim()));
    await restic.command(["list", "locks", "--no-lock"], { signal, onLine });
    if (ids.length === 0 || hosts.length === 0) return;
    for (const id of ids) {
      const lock = await restic.json<{ time: string; hostname: string }>(
        ["cat", "lock", id, "--no-lock"],
        { signal },
      );
      const isDead = hosts.includes(lock.hostname) && nowMs - timeMs(lock.time) > DEAD_LOCK_MS;
      if (!isDead) return;
    }
    await restic.command(["unlock", "--remove-all"], { signal });
  }

  /** The snapshots of one volume, newest first; without a name, those of all volumes. */
  async list(
    name: string | undefined,
    signal: AbortSignal,
  ): Promise<Snapshot[]> {
    const own = name === undefined ? [] : ["--host", name];
    const found = await this.#find([...own, "--tag", WHOLE], signal);
    const { cluster } = this.#access;
    const isOwn = (tags: Listed["tags"]) =>
      cluster === undefined || (tags ?? []).includes(clusterTag(cluster));
    return found.map(({ id, time, hostname, summary, tags }) => ({
      ID: id.slice(0, 8),
      Volume: hostname,
      ...nodeOf(tags),
      ...(isOwn(tags) ? {} : { Foreign: true }),
      Time: time.replace(/\.\d+/, ""),
      ...(summary?.total_bytes_processed === undefined
        ? {}
        : { Bytes: summary.total_bytes_processed }),
    })).sort((a, b) => timeMs(b.Time) - timeMs(a.Time));
  }

  async #find(which: string[], signal: AbortSignal): Promise<Listed[]> {
    const args = ["snapshots", "--no-lock", ...which];
    return await this.#restic.json<Listed[] | null>(args, { signal }) ?? [];
  }
}
