import { Buffer } from "node:buffer";
import { partOf } from "../../model/project_files/packed_files.ts";
import { statfs } from "node:fs";
import { promisify } from "node:util";
import { FleetError, messageOf, withCause } from "../../base/errors.ts";
import type { Task } from "../../model/tasks/task.ts";
import { expandPayload, type TemplateNode } from "../../model/tasks/task_template.ts";
import type { MountedFile } from "./container_request.ts";
import type { FileAssignment } from "../../model/calls/session.ts";
import { cleanPath } from "../../model/data/task_data.ts";
import type { Inspection } from "./inspection.ts";
import { originalsOn } from "../../model/project_files/originals.ts";

/** Secrets and configs that the managers have sent to this node, by id. Data is base64. */
export interface FileObjects {
  secret(id: string): Content | undefined;
  config(id: string): Content | undefined;
}

type Content = Omit<FileAssignment, "id">;

/**
 * Provides an extra folder to certain tasks. Unlike secrets and configs, the files in this folder
 * can change while the task runs.
 */
export interface TaskFolders {
  isFor(task: Task): boolean;
  /** Creates the extra folder under `inside`, which is the folder that holds the task's files. */
  prepare(task: Task, inside: string): Promise<MountedFile>;
}

/** Provides mounts that are outside the task's folder in memory. */
export interface TaskMounts {
  /** Whether the mounts outlast a reboot. */
  readonly isOnDisk?: boolean;
  isFor(task: Task): boolean;
  prepare(task: Task, context: MountContext): Promise<MountedFile[]>;
  taskIds(): Promise<string[]>;
  remove(taskId: string): Promise<void>;
}

export interface MountContext {
  /** A secret's data in base64. */
  readonly secret: (id: string) => string;
  readonly root: HostUser;
}

export interface HostUser {
  readonly uid: number;
  readonly gid: number;
}

const ROOT: HostUser = { uid: 0, gid: 0 };
const DEFAULT_MODE = 0o444;
/** `f_type` of statfs(2) for the file systems that live in memory only: tmpfs, ramfs. */
const MEMORY_FILE_SYSTEMS = new Set([0x01021994, 0x858458f6]);

interface Wanted {
  readonly kind: "secret" | "config";
  readonly id: string;
  /** The name of the secret or config in the service's spec. */
  readonly name: string | undefined;
  readonly file: { Name?: string; UID?: string; GID?: string; Mode?: number } | undefined;
  /** The folder in the container against which a relative file name is resolved. */
  readonly folder: string;
}

/**
 * Writes the secrets and configs of tasks to files in a tmpfs folder, so that clear text never
 * reaches a disk.
 */
export class TaskFiles {
  readonly #folder: string;
  readonly #fileObjects: FileObjects;
  readonly #folders: TaskFolders | undefined;
  readonly #mounts: readonly TaskMounts[];
  #ready: Promise<void> | undefined;

  constructor(
    folder: string,
    fileObjects: FileObjects,
    folders?: TaskFolders,
    mounts: readonly TaskMounts[] = [],
  ) {
    this.#mounts = mounts;
    this.#folder = folder;
    this.#fileObjects = fileObjects;
    this.#folders = folders;
  }

  /** Whether the task has any secrets, configs or other files to prepare. */
  hasAny(task: Task): boolean {
    return wantedFiles(task).length > 0 || this.#folders?.isFor(task) === true ||
      this.#mounts.some((mounts) => mounts.isFor(task));
  }

  /**
   * Writes the task's secrets and configs. Idempotent. `root` is the host user to which the
   * container's root user is mapped. The uid and gid of `root` are added to those that the spec
   * gives each file, so that the file has the right owner inside the container. With `hasRun`,
   * only the missing files are written and returned. The files of an existing `container` keep
   * their names, which have the ids of their first versions.
   * @throws FleetError not-found when a secret or config has not arrived, unavailable without a
   * tmpfs, invalid for an owner that is not a number or a template that cannot be expanded
   */
  async prepare(
    task: Task,
    node: TemplateNode,
    root: HostUser = ROOT,
    hasRun = false,
    container?: Pick<Inspection, "Mounts">,
  ): Promise<MountedFile[]> {
    const wanted = wantedFiles(task);
    if (!this.hasAny(task)) return [];
    await this.ensureInMemory();
    const folder = `${this.#folder}/${task.ID}`;
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
    if (root.uid !== 0) {
      // The container's root user is mapped to another user on the host. The container runtime
      // opens the files as that host user, so that user needs access.
      await Deno.chmod(this.#folder, 0o711);
      await Deno.chown(folder, root.uid, root.gid);
    }
    const mounted: MountedFile[] = [];
    // After a crash the files are still there, and an agent without a manager may lack the secrets.
    const kept = hasRun ? await namesIn(folder) : [];
    for (const [i, item] of wanted.entries()) {
      const file = mountedName(container, item) ?? newName(task, item, i);
      if (kept.includes(file)) continue;
      const found = this.#find(item);
      const source = `${folder}/${file}`;
      const data = found.template ? this.#expanded(found, item, wanted, task, node) : found.data;
      await writeAs(source, data, item, root);
      mounted.push({ source, target: targetOf(item, found.name) });
    }
    if (this.#folders?.isFor(task)) mounted.push(await this.#folders.prepare(task, folder));
    const secret = (id: string) => this.#find({ kind: "secret", id }).data;
    for (const mounts of this.#mounts) {
      if (hasRun && mounts.isOnDisk) continue;
      if (mounts.isFor(task)) mounted.push(...await mounts.prepare(task, { secret, root }));
    }
    return mounted;
  }

  /**
   * The engine copies from and to a stopped container only if all its mounts exist. A node gets no
   * secrets for an ended task, so the files are empty until the next start.
   */
  async standIn(
    task: Task,
    node: TemplateNode,
    container: Pick<Inspection, "Mounts">,
  ): Promise<void> {
    if (!this.hasAny(task) || await this.isPrepared(task.ID)) return;
    await this.ensureInMemory();
    await Deno.mkdir(`${this.#folder}/${task.ID}`, { mode: 0o700 });
    for (const [i, item] of wantedFiles(task).entries()) {
      const name = mountedName(container, item) ?? newName(task, item, i);
      await Deno.writeTextFile(`${this.#folder}/${task.ID}/${name}`, "", { mode: 0o600 });
    }
    await this.prepare(task, node, ROOT, true, container);
  }

  #find({ kind, id }: Pick<Wanted, "kind" | "id">): Content {
    const found = this.#fileObjects[kind](id);
    if (!found) throw new FleetError("not-found", `${kind} ${id} was not sent to this node`);
    return found;
  }

  /**
   * Expands a template. The template can include other secrets and configs of the task by target
   * name; the included content is inserted without expansion.
   */
  #expanded(
    { name, data }: Content,
    { kind }: Wanted,
    wanted: readonly Wanted[],
    task: Task,
    node: TemplateNode,
  ): string {
    const content = (of: Wanted["kind"]) => (target: string) => {
      const item = wanted.find((each) => each.kind === of && each.file?.Name === target);
      return item && Buffer.from(this.#find(item).data, "base64").toString();
    };
    const text = Buffer.from(data, "base64").toString();
    try {
      const files = { secret: content("secret"), config: content("config") };
      return Buffer.from(expandPayload(text, task, node, files)).toString("base64");
    } catch (error) {
      throw new FleetError("invalid", `${kind} ${name}: ${messageOf(error)}`, { cause: error });
    }
  }

  async remove(taskId: string): Promise<void> {
    for (const mounts of this.#mounts) await mounts.remove(taskId);
    await removeTree(`${this.#folder}/${taskId}`);
  }

  /** Ids of the tasks that have files here. */
  async taskIds(): Promise<string[]> {
    const lists = [namesIn(this.#folder), ...this.#mounts.map((mounts) => mounts.taskIds())];
    return [...new Set((await Promise.all(lists)).flat())].filter((name) => !name.startsWith("."));
  }

  /** Whether the task was prepared since the machine started. */
  async isPrepared(taskId: string): Promise<boolean> {
    return (await namesIn(this.#folder)).includes(taskId);
  }

  /**
   * Removes the folder, and its tmpfs if one was mounted; called after the node has left the
   * cluster.
   */
  async dispose(): Promise<void> {
    this.#ready = undefined;
    const mounts = await Deno.readTextFile("/proc/self/mountinfo").catch(() => "");
    if (mounts.split("\n").some((line) => line.split(" ")[4] === this.#folder)) {
      await mountTool("umount", [this.#folder]);
    }
    await removeTree(this.#folder);
  }

  ensureInMemory(): Promise<void> {
    const attempt = this.#ready ??= ensureMemoryFolder(this.#folder);
    attempt.catch(() => this.#ready = undefined);
    return attempt;
  }
}

export async function removeTree(path: string): Promise<void> {
  await Deno.remove(path, { recursive: true }).catch((error: unknown) => {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  });
}

/** The names in a folder that may not exist. */
export async function namesIn(folder: string): Promise<string[]> {
  try {
    return (await Array.fromAsync(Deno.readDir(folder))).map(({ name }) => name);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return [];
    throw error;
  }
}

function targetOf({ file, name, folder }: Wanted, ownName = ""): string {
  const chosen = file?.Name || name || ownName;
  return chosen.startsWith("/") ? chosen : folder + chosen;
}

/** No mount shows the name of an original's copy, so that name is the same for all versions. */
const newName = (task: Task, { kind, id }: Wanted, index: number): string =>
  `${kind}-${originalsOn(task.NodeID, task).length > 0 ? task.ID : id}-${index}`;

function mountedName(
  container: Pick<Inspection, "Mounts"> | undefined,
  item: Wanted,
): string | undefined {
  const target = cleanPath(targetOf(item));
  const { Source = "" } = container?.Mounts?.find(({ Destination }) => Destination === target) ??
    {};
  return /\/((?:secret|config)-\w+-\d+)$/.exec(Source)?.[1];
}

function wantedFiles(task: Task): Wanted[] {
  const spec = task.Spec.ContainerSpec;
  return [
    ...(spec?.Secrets ?? []).filter((ref) => !partOf(ref.File?.Name)).map((ref): Wanted => ({
      kind: "secret",
      id: ref.SecretID ?? "",
      name: ref.SecretName,
      file: ref.File,
      folder: "/run/secrets/",
    })),
    // Configs without a file (credential specs) are for the engine, not for the program.
    ...(spec?.Configs ?? []).filter((ref) => ref.File).map((ref): Wanted => ({
      kind: "config",
      id: ref.ConfigID ?? "",
      name: ref.ConfigName,
      file: ref.File,
      folder: "/",
    })),
  ];
}

async function writeAs(
  path: string,
  base64: string,
  { kind, id, file }: Wanted,
  root: HostUser,
): Promise<void> {
  const [uid, gid] = [numericId(file?.UID), numericId(file?.GID)];
  if (uid === undefined || gid === undefined) {
    throw new FleetError(
      "invalid",
      `${kind} ${id}: its file's owner must be a number, not ${file?.UID}:${file?.GID}`,
    );
  }
  // An earlier agent may have left a read-only file, so write a new one and rename it.
  const fresh = `${path}.new`;
  await Deno.writeFile(fresh, new Uint8Array(Buffer.from(base64, "base64")), { mode: 0o600 });
  await Deno.chown(fresh, root.uid + uid, root.gid + gid);
  await Deno.chmod(fresh, (file?.Mode ?? DEFAULT_MODE) & 0o7777);
  await Deno.rename(fresh, path);
}

function numericId(text: string | undefined): number | undefined {
  if (text === undefined || text === "") return 0;
  return /^\d{1,10}$/.test(text) ? Number(text) : undefined;
}

/** Makes sure that the folder is in memory: mounts a tmpfs on it if it is on a disk. */
async function ensureMemoryFolder(folder: string): Promise<void> {
  await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
  if (await isInMemory(folder)) return;
  const failure = await mountTool("mount", [
    "-t",
    "tmpfs",
    "-o",
    "mode=0700,nosuid,nodev,noexec",
    "fleet-tasks",
    folder,
  ]);
  if (failure === undefined && await isInMemory(folder)) return;
  throw new FleetError(
    "unavailable",
    withCause(
      `secrets and configs need a tmpfs, but ${folder} is on a disk and none could be mounted there`,
      failure,
    ),
  );
}

/** Runs `mount` or `umount`; returns the error message, or undefined on success. */
export async function mountTool(
  command: "mount" | "umount",
  args: string[],
): Promise<string | undefined> {
  try {
    const { code, stderr } = await new Deno.Command(command, {
      args,
      stdin: "null",
      stdout: "null",
      stderr: "piped",
    }).output();
    return code === 0 ? undefined : new TextDecoder().decode(stderr).trim();
  } catch (error) {
    return messageOf(error);
  }
}

async function isInMemory(folder: string): Promise<boolean> {
  // Loading `node:fs/promises` would take half a megabyte of memory.
  return MEMORY_FILE_SYSTEMS.has((await promisify(statfs)(folder)).type);
}
