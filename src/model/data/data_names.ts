/**
 * The rules for the names of data. Paths of the machine itself, such as `/etc/hosts`, name no data,
 * so fleet never copies or moves them.
 */
import { isAnonymous, isVolumeName } from "./volume.ts";

const MAX_PATH = 1_024;
/** Paths that belong to the machine, with everything below them. */
const SYSTEM_TREES = new RegExp(
  "^/(dev|proc|sys|run(?!/media/)|boot|bin|sbin|lib|lib64|var/(run|lock|log/journal)|" +
    "usr/(s?bin|lib|lib64|libexec|include|src/linux[^/]*|share/(zoneinfo|ca-certificates|fonts))|" +
    "var/lib/(docker|containerd)(?!/volumes/.)|etc/ssl/certs|tmp/\\.X11-unix)(/|$)",
);
/** Paths that belong to the machine, although folders below them can hold a service's data. */
const SYSTEM_PATHS: ReadonlySet<string> = new Set([
  ...["/", "/etc", "/tmp", "/var", "/var/lib", "/var/log", "/var/tmp"],
  ...["/usr", "/usr/local", "/usr/share", "/usr/src"],
  ...["localtime", "timezone", "hosts", "hostname", "resolv.conf", "machine-id", "os-release"]
    .map((name) => `/etc/${name}`),
  ...["passwd", "group", "shadow", "fstab", "mtab"].map((name) => `/etc/${name}`),
]);

export const isFolder = (name: string): boolean => name.startsWith("/");

const SCRATCH_FOLDER = /\/(\.?cache|te?mp|transcodes?)\/?$/;

/** Whether the mount is a cache or a temporary folder, whose files a program can make again. */
export const isScratch = ({ target }: { readonly target: string }): boolean =>
  SCRATCH_FOLDER.test(target);

/**
 * Whether the data is missing from a node's list of its named volumes. A node describes such data
 * only if the leader asks for it by name.
 */
export const isUnlisted = (name: string): boolean => isFolder(name) || isAnonymous(name);

/** A batch of names is full once they are longer than this together. */
const MAX_BATCH_CHARS = 2_000;

/**
 * Splits names into batches that each fit into one request to a node. There is always at least one.
 */
export function nameBatches(names: readonly string[]): string[][] {
  const batches: string[][] = [[]];
  for (const name of names) {
    const isFull = batches.at(-1)!.join().length > MAX_BATCH_CHARS;
    if (isFull) batches.push([]);
    batches.at(-1)!.push(name);
  }
  return batches;
}

/** Whether the text names a volume, or a path on a node that can hold a service's data. */
export const isDataName = (text: string): boolean =>
  isVolumeName(text) || (isFolder(text) && text === cleanPath(text) && mayHoldData(text));

/** False for sockets, for paths of the system, and for paths that are too long or unprintable. */
export function mayHoldData(path: string): boolean {
  if (path.length > MAX_PATH || /\p{Cc}|\.sock(et)?$/u.test(path)) return false;
  return !SYSTEM_PATHS.has(path) && !SYSTEM_TREES.test(path);
}

/** Removes `.`, `..` and surplus slashes, so that each folder has one name. */
export function cleanPath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split("/")) {
    if (part === "..") parts.pop();
    else if (part !== "" && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

export const isInside = (inner: string, outer: string): boolean => inner.startsWith(`${outer}/`);

/** Whether two names are the same, or one is a folder inside the other. */
export const overlaps = (a: string, b: string): boolean =>
  a === b || isInside(a, b) || isInside(b, a);
