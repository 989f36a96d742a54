/** A repository in memory that several clusters use, with the real tags, lists and keep rules. */
import { BackupLists } from "@/src/features/backups/repository/adapters/backup_lists.ts";
import type { Restic } from "@/src/features/backups/repository/adapters/restic.ts";
import type { Listed } from "@/src/features/backups/repository/adapters/snapshot_list.ts";
import { Snapshots } from "@/src/features/backups/repository/adapters/snapshots.ts";
import { HAS, RECORD, STATE } from "@/src/features/backups/repository/adapters/tag_names.ts";
import { originTags, tagsOf } from "@/src/features/backups/repository/adapters/write_tags.ts";
import type { RepositoryAccess } from "@/src/features/backups/repository/model/backup_repository.ts";
import type { Content } from "@/src/features/volumes/content/content.model.ts";
import { type Descent, heirOf } from "@/src/model/cluster/descent.ts";
import type { KeepRules } from "@/src/model/data/volume_backup.ts";
import { timeText } from "@/src/model/meta.ts";

export const FULL: Content = { bytes: 40e6, files: 40 };
export const EMPTY: Content = { bytes: 0, files: 0 };
const { signal } = new AbortController();

export class SharedRepository {
  snapshots: Listed[] = [];
  nowMs = Date.parse("2027-01-01T03:00:00Z");
  #count = 0;
  readonly restic = {
    clearLocks: () => Promise.resolve(),
    list: (args: string[], _: unknown, take: (snapshot: object) => void) =>
      this.snapshots.filter(({ tags }) => tags!.some((tag) => args.includes(tag))).forEach(take),
    command: (args: string[]) => {
      this.snapshots = this.snapshots.filter(({ id }) => !args.includes(id));
      return Promise.resolve();
    },
  } as unknown as Restic;

  pass(days: number): void {
    this.nowMs += days * 24 * 3_600_000;
  }

  add(hostname: string, tags: string[]): string {
    const id = String(++this.#count).padStart(8, "0");
    this.nowMs += 1_000;
    this.snapshots.push({ id, time: timeText(this.nowMs), hostname, tags });
    return id;
  }

  /** A new cluster that gets the repository now. */
  cluster(id: string): RepositoryUser {
    return new RepositoryUser(this, { ID: id, Ancestors: [] }, timeText(this.nowMs));
  }
}

export class RepositoryUser {
  readonly access: RepositoryAccess;

  constructor(readonly repository: SharedRepository, readonly descent: Descent, since: string) {
    const { ID: cluster, Ancestors: ancestors } = descent;
    this.access = { url: "s3:nas", password: "", env: {}, cluster, ancestors, since };
    this.saveState();
  }

  saveState(): string {
    return this.repository.add(STATE, [STATE, ...originTags(this.access, "h1")]);
  }

  /** The cluster that `fleet restore` makes of this one now. */
  restored(id: string, { IsFromFile = false } = {}): RepositoryUser {
    const origin = { Until: timeText(this.repository.nowMs), IsFromFile };
    const descent = heirOf({ ID: "", Descent: this.descent }, id, origin);
    return new RepositoryUser(this.repository, descent, this.access.since!);
  }

  /** Makes the next night's backup of a stack or of volumes. The slot of `NAME` is `NAME.1`. */
  async backUp(
    stack: string | undefined,
    contents: Record<string, Content> = { db: FULL },
    keep: KeepRules = {},
  ): Promise<string> {
    const { repository, access } = this;
    repository.pass(1);
    const data = Object.entries(contents).map(([name, content]) => (
      { name, content, slots: [`${name}.1`], path: `/${name}`, parents: [] }
    ));
    const part = repository.add(data[0]!.name, tagsOf({ access, node: "h1", stack }, data, false));
    const id = stack === undefined
      ? part
      : repository.add(stack, [RECORD, ...originTags(access, "h1", stack), HAS + part]);
    const snapshots = new Snapshots(repository.restic, access);
    const tidying = { keep, prune: false, hosts: [] };
    if (stack) await snapshots.tidyStack(stack, tidying, signal);
    else await snapshots.tidy({ data, node: "h1" }, tidying, signal);
    return id;
  }

  stackBackups = (stack: string) => this.#lists().stacks(signal, stack);

  volumeBackups = () => this.#lists().list(undefined, signal);

  #lists(): BackupLists {
    return new BackupLists(this.repository.restic, this.access);
  }
}
