/**
 * Reads the kernel's list of mounts, and finds the file system that holds a path. A broken mount
 * can block a file operation for ever, so this file also resolves paths with a time limit.
 */
import { dirname, relative, resolve } from "node:path";
import { FleetError } from "@/src/base/errors.ts";

/** A line of `/proc/self/mountinfo`. */
export interface MountPoint {
  readonly id?: string;
  readonly path: string;
  readonly type: string;
  /** The device, or what the file system names in its place. */
  readonly source?: string;
  /** The number of the file system, as `MAJOR:MINOR`. */
  readonly device?: string;
  /** The folder of that file system that appears at `path`. It is `/`, except for a bind mount. */
  readonly root?: string;
}

/** File systems whose data is on other machines. */
const NETWORK = new RegExp(
  "^(fuse\\.)?(nfs4?|cifs|smb3|smbfs|ceph|ceph-fuse|glusterfs|sshfs|9p|virtiofs|afs|lustre|gfs2|" +
    "ocfs2|beegfs|gpfs|davfs|s3fs|rclone|juicefs|gcsfuse|goofys|seaweedfs|mfs|moosefs|lizardfs)$",
);
/** The kernel's limit for symbolic links in one path. */
const MAX_LINKS = 40;
const TOUCH_TIMEOUT_MS = 3_000;
/**
 * The paths whose operations hang, with their mounts. Each blocks a thread, so none is tried twice.
 */
const hanging = new Map<string, MountPoint>();
/**
 * After this many paths of a local disk hang, no other is tried. For a network or FUSE file system
 * one is enough, because all its paths hang together.
 */
const MAX_HANGING = 8;

export const isNetworkType = (type: string): boolean => NETWORK.test(type);

/** Whether another machine or a program answers for the file system, and so can fall silent. */
export const hasServer = (type: string): boolean => isNetworkType(type) || /^fuse($|\.)/.test(type);

export const isRamDisk = ({ type, source = "" }: MountPoint): boolean =>
  type === "tmpfs" || type === "ramfs" || /^\/dev\/z?ram\d/.test(source);

const isWithin = (path: string, folder: string): boolean =>
  path === folder || folder === "/" || path.startsWith(`${folder}/`);

/** The kernel's list of mounts and `/etc/fstab` write a space as `\040`. */
export const unescapePath = (field: string): string =>
  field.replace(/\\([0-7]{3})/g, (_, n) => String.fromCharCode(parseInt(n, 8)));

export function parseMounts(text: string): MountPoint[] {
  return text.split("\n").filter((line) => line !== "").map((line) => {
    // The fields are `ID PARENT DEVICE ROOT PATH OPTIONS [TAGS…] - TYPE SOURCE …`; see proc(5).
    const fields = line.split(" ");
    const [root = "", path = ""] = fields.slice(3, 5).map(unescapePath);
    const [type = "", source = ""] = fields.slice(fields.indexOf("-", 6) + 1);
    return { id: fields[0]!, path, type, source, device: fields[2]!, root };
  });
}

export const readMounts = (): MountPoint[] =>
  parseMounts(Deno.readTextFileSync("/proc/self/mountinfo"));

/** The mount that holds a path without symbolic links. A later mount hides an earlier one. */
export function mountOf(mounts: readonly MountPoint[], path: string): MountPoint {
  const containing = mounts.filter((mount) => isWithin(path, mount.path));
  const longest = Math.max(...containing.map((mount) => mount.path.length));
  return containing.findLast((mount) => mount.path.length === longest) ?? { path: "/", type: "" };
}

/** For a bind mount, the mount of the disk from which it takes a folder; otherwise undefined. */
export const boundFrom = (
  mounts: readonly MountPoint[],
  { device, root = "/" }: MountPoint,
): MountPoint | undefined =>
  mounts.find((other) =>
    other.device === device && other.root !== undefined && other.root !== root &&
    isWithin(root, other.root)
  );

/**
 * Takes a mount of another mount namespace, such as a container's, and returns the paths at which
 * the same folder appears among `mounts`.
 */
export const pathsOf = (
  mounts: readonly MountPoint[],
  { device, root = "/" }: MountPoint,
): string[] =>
  mounts.flatMap((mount) => {
    const mountRoot = mount.root ?? "/";
    if (mount.device !== device || !isWithin(root, mountRoot)) return [];
    // The kernel appends `//deleted` to a root that was removed.
    return [resolve(mount.path, relative(mountRoot, root.replace(/\/\/deleted$/, "")))];
  });

export const mountsInside = (mounts: readonly MountPoint[], folder: string): MountPoint[] =>
  mounts.filter(({ path }) => path !== folder && isWithin(path, folder));

/** Whether another operation on the path would most likely hang too. */
function isHanging(path: string): boolean {
  if (hanging.size === 0) return false;
  const { id, type } = mountOf(readMounts(), path);
  // Mounts are compared by id, so a path is tried again once something else is mounted there.
  const hangsItself = hanging.get(path)?.id === id;
  const hangingOnMount = [...hanging.values()].filter((mount) => mount.id === id).length;
  const limit = hasServer(type) ? 1 : MAX_HANGING;
  return hangsItself || hangingOnMount >= limit;
}

/**
 * Runs a file operation that a broken mount can block for ever.
 * @throws FleetError timeout
 */
export async function withMountTimeout<T>(path: string, act: () => Promise<T>): Promise<T> {
  const timeoutError = () =>
    new FleetError("timeout", `the file system of ${path} does not answer`);
  if (isHanging(path)) throw timeoutError();
  const { promise: timedOut, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => {
    hanging.set(path, mountOf(readMounts(), path));
    reject(timeoutError());
  }, TOUCH_TIMEOUT_MS);
  const acting = act().finally(() => {
    clearTimeout(timer);
    hanging.delete(path);
  });
  return await Promise.race([acting, timedOut]);
}

export interface Resolved {
  /** The path without symbolic links. It need not exist. */
  readonly path: string;
  readonly isNetwork: boolean;
}

/**
 * Follows a path's symbolic links, as far as that needs no access to an avoided file system.
 * @param known the mounts, if the caller has read them already
 * @param isAvoided the types of file systems that are never accessed; by default, network ones
 * @param root for a path inside a container: where this machine has that container's `/`
 * @throws FleetError timeout if a file system hangs; invalid for a loop of links
 */
export async function resolvePath(
  given: string,
  known = readMounts(),
  isAvoided: (type: string) => boolean = isNetworkType,
  root: string = "",
): Promise<Resolved> {
  let mounts = known;
  let path = "/";
  const rest = given.split("/");
  let linkCount = 0;
  while (rest.length > 0) {
    const name = rest.shift()!;
    if (name === "" || name === ".") continue;
    const prefix = path === "/" ? "" : path;
    const next = name === ".." ? dirname(path) : `${prefix}/${name}`;
    if (mountOf(mounts, next).type === "autofs") {
      // Only an access inside makes the automounter mount the real file system.
      await withMountTimeout(next, () => Deno.lstat(`${next}/.`).catch(() => {}));
      mounts = readMounts();
    }
    // Undefined if `next` is no link, does not exist, or must not be accessed.
    const link = isAvoided(mountOf(mounts, next).type) ? undefined : await withMountTimeout(
      root + next,
      () => Deno.readLink(root + next).catch(() => undefined),
    );
    if (link === undefined) {
      path = next;
      continue;
    }
    linkCount++;
    if (linkCount > MAX_LINKS) throw new FleetError("invalid", `${given} is a loop of links`);
    if (link.startsWith("/")) path = "/";
    rest.unshift(...link.split("/"));
  }
  return { path, isNetwork: isNetworkType(mountOf(mounts, path).type) };
}

/** Those of the folders that are on a network file system. One that does not answer is left out. */
export async function onNetwork(folders: readonly string[]): Promise<string[]> {
  const mounts = readMounts();
  if (!mounts.some(({ type }) => type === "autofs" || isNetworkType(type))) return [];
  const found = await Promise.all(
    folders.map((folder) => resolvePath(folder, mounts).catch(() => undefined)),
  );
  return folders.filter((_, i) => found[i]?.isNetwork);
}
