import { Buffer } from "node:buffer";
import { FleetError } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { Semaphore } from "../../base/semaphore.ts";
import { ASIDE_NAME, STACKS_FOLDER } from "../../model/containers/bind_settings.ts";
import { type PackedEntry, packedMounts, unpack } from "../../model/project_files/packed_files.ts";
import type { Task } from "../../model/tasks/task.ts";
import { cleanPath } from "../../model/data/task_data.ts";
import { deliverFiles, digestOf } from "../host/deliver_files.ts";
import type { MountedFile } from "./container_request.ts";
import { type MountContext, namesIn, removeTree, type TaskMounts } from "./task_files.ts";

/** How many deliveries of one stack can have files set aside. Each has at most 4 MiB. */
const MAX_ASIDE = 1_000;

/**
 * Unpacks the files that travel with a task: into the task's bind mount at the same target, or else
 * into a read-only copy. Copies are on the disk, because a script cannot run from `/run`.
 */
export class ProjectMounts implements TaskMounts {
  readonly isOnDisk = true;
  readonly #copies: string;
  readonly #records: string;
  readonly #stacks: string;
  readonly #logger: Logger;
  /** Tasks can share a folder. */
  readonly #delivering = new Semaphore(1);

  constructor(dataDir: string, logger: Logger, stacks: string = STACKS_FOLDER) {
    this.#stacks = stacks;
    this.#copies = `${dataDir}/task-files`;
    this.#records = `${dataDir}/delivered`;
    this.#logger = logger;
  }

  isFor(task: Task): boolean {
    return packedMounts(task.Spec.ContainerSpec).size > 0;
  }

  async prepare(task: Task, { secret, root }: MountContext): Promise<MountedFile[]> {
    const container = task.Spec.ContainerSpec;
    const folder = `${this.#copies}/${task.ID}`;
    await removeTree(folder);
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
    const mounted: MountedFile[] = [];
    for (const [target, ids] of packedMounts(container)) {
      const entries = unpack(Buffer.concat(ids.map((id) => Buffer.from(secret(id), "base64"))))
        .map((entry) => ({ ...entry, uid: entry.uid + root.uid, gid: entry.gid + root.gid }));
      const bound = container?.Mounts?.find(({ Type = "bind", Target = "" }) =>
        Type === "bind" && cleanPath(Target) === target
      );
      const source = cleanPath(bound?.Source ?? `${await Deno.realPath(folder)}/${mounted.length}`);
      if (!bound) {
        await deliverFiles(source, entries);
        mounted.push({ source, target });
      } else if (source.startsWith(`${this.#stacks}/`)) {
        await this.#delivering.run(() => this.#deliver(source, entries));
      }
    }
    return mounted;
  }

  async #deliver(source: string, entries: readonly PackedEntry[]): Promise<void> {
    for (const folder of [this.#records, this.#stacks]) {
      await Deno.mkdir(folder, { recursive: true });
    }
    const record = `${this.#records}/${digestOf(source)}.json`;
    // Without a record, all existing files count as the service's own.
    const before = await Deno.readTextFile(record).then(JSON.parse).catch(() => []);
    const [stacks, inner] = [await Deno.realPath(this.#stacks), source.slice(this.#stacks.length)];
    const { delivered, skipped } = await deliverFiles(stacks + inner, entries, {
      files: new Map(before),
      aside: () => newAside(stacks, inner),
    });
    await Deno.writeTextFile(record, JSON.stringify([...delivered]));
    for (const path of skipped) {
      const sentence = "a file was changed on this node and stays: delete it to get the project's";
      this.#logger.log("warn", sentence, { path });
      this.#logger.faults?.note("file-kept", path);
    }
  }

  taskIds(): Promise<string[]> {
    return namesIn(this.#copies);
  }

  remove(taskId: string): Promise<void> {
    return removeTree(`${this.#copies}/${taskId}`);
  }
}

/**
 * A new place for the files that leave `inner`, such as `/shop/uploads`. Only root can open it.
 * @throws FleetError conflict at the limit, because only a person may delete these files
 */
function newAside(stacks: string, inner: string): string {
  const [, stack, ...names] = inner.split("/");
  const dir = `${stacks}/${ASIDE_NAME}/${stack}`;
  Deno.mkdirSync(dir, { recursive: true, mode: 0o700 });
  if ([...Deno.readDirSync(dir)].length >= MAX_ASIDE) {
    throw new FleetError(
      "conflict",
      `${dir} is full with the old files of ${MAX_ASIDE} deployments: delete those that you do not need, and deploy again`,
    );
  }
  const prefix = new Date().toISOString().replace(/\.\d+Z$/, "Z-").replaceAll(":", "");
  return `${Deno.makeTempDirSync({ dir, prefix })}/${names.join("/") || stack}`;
}
