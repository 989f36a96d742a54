/**
 * The format in which a project's file or folder is packed. The bytes are stored as secrets,
 * because projects contain private keys. Large content needs several secrets, its parts.
 */
import { concatBytes } from "../../base/concat_bytes.ts";
import { digestOf } from "../../base/digest.ts";
import { FleetError } from "../../base/errors.ts";
import type { ContainerSpec } from "../containers/container_spec.ts";

export const MIB = 1024 * 1024;
/** The limits of one mounted file or folder. */
export const MAX_PACKED_MIB = 4;
export const MAX_PACKED_ENTRIES = 2_000;
/** A node opens every folder above each file, so its work grows with the depth. */
export const MAX_PACKED_DEPTH = 64;
/** The limit of all services together: a node gets all of its secrets in one message. */
export const MAX_CLUSTER_PACKED_MIB = 16;
/** The size of one part: 480 KiB in base64. A secret has less than 500 KiB. */
export const PART_CHARS = 640 * 1024;
/** Marks the secrets that hold packed files. The value is the path as the project names it. */
export const PACKED_LABEL = "io.fleet.file";
/** The file that marks a folder of `fleet stack checkout`. It is never packed. */
export const CHECKOUT_FILE = ".fleet-checkout";
/** The folder in which that command keeps the files that it has replaced. It is never packed. */
export const REPLACED_FOLDER = ".fleet-replaced";
const PACKED_PREFIX = "/.fleet-files/";

export interface PackedEntry {
  /** Relative to the packed folder. Empty for the first entry, the file or folder itself. */
  readonly path: string;
  readonly kind: "file" | "folder" | "link";
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** A file's content, or a link's destination. */
  readonly bytes: Uint8Array;
}

/** The target under which a service refers to one part of the files that it mounts at `target`. */
export const partTarget = (target: string, part: number): string =>
  `${PACKED_PREFIX}${part}${target}`;

/** The inverse of {@link partTarget}; undefined for the target of an ordinary secret. */
export function partOf(name = ""): { target: string; part: number } | undefined {
  if (!name.startsWith(PACKED_PREFIX)) return undefined;
  const found = /^(\d+)(\/.+)$/.exec(name.slice(PACKED_PREFIX.length));
  return found ? { target: found[2]!, part: Number(found[1]) } : undefined;
}

/** The ids of the secrets with packed files, in order, by their path in the container. */
export function packedMounts(container: ContainerSpec | undefined): Map<string, string[]> {
  const parts = (container?.Secrets ?? []).flatMap(({ File, SecretID: id = "" }) => {
    const found = partOf(File?.Name);
    return found ? [{ ...found, id }] : [];
  }).sort((a, b) => a.part - b.part);
  const mounts = new Map<string, string[]>();
  for (const { target, id } of parts) mounts.set(target, [...mounts.get(target) ?? [], id]);
  return mounts;
}

type Row = [path: string, kind: string, mode: number, uid: number, gid: number, size: number];

function rowOf({ path, kind, mode, uid, gid, bytes }: PackedEntry): Row {
  return [path, kind, mode, uid, gid, bytes.length];
}

/** One line of JSON that lists the entries, then their bytes. Equal files give equal bytes. */
export function pack(entries: readonly PackedEntry[]): Uint8Array {
  const head = new TextEncoder().encode(`${JSON.stringify(entries.map(rowOf))}\n`);
  return concatBytes([head, ...entries.map((entry) => entry.bytes)]);
}

/** A digest that is equal for equal names and contents, whatever the owners and modes. */
export function contentDigest(entries: readonly PackedEntry[]): Promise<string> {
  const withoutAccess = entries.map((entry) => ({ ...entry, mode: 0, uid: 0, gid: 0 }));
  return digestOf(pack(withoutAccess).slice());
}

/**
 * The entries of a copy, which is either packed or the plain content of a secret or config.
 * @param data in base64
 * @throws FleetError invalid
 */
export function entriesOfCopy(data: string, isPacked: boolean): PackedEntry[] {
  const bytes = Uint8Array.fromBase64(data);
  return isPacked ? unpack(bytes) : [{ path: "", kind: "file", mode: 0, uid: 0, gid: 0, bytes }];
}

const damaged = (): FleetError =>
  new FleetError("invalid", "the project's packed files are damaged: deploy the stack again");

/**
 * The inverse of {@link pack}. Every deployer can write these bytes, so each path is checked, and
 * modes lose their setuid and setgid bits.
 * @throws FleetError invalid
 */
export function unpack(packed: Uint8Array): PackedEntry[] {
  const headLength = packed.indexOf("\n".charCodeAt(0)) + 1;
  const entries: PackedEntry[] = [];
  const earlierKinds = new Map<string, string>();
  let offset = headLength;
  for (const [path, kind, mode, uid, gid, size] of parseHead(packed.subarray(0, headLength))) {
    if (!isSafePath(path, kind, earlierKinds)) throw damaged();
    earlierKinds.set(path, kind);
    const bytes = packed.subarray(offset, offset + size);
    offset += size;
    entries.push({ path, kind: kind as PackedEntry["kind"], mode: mode & 0o777, uid, gid, bytes });
  }
  if (offset !== packed.length || entries.length === 0) throw damaged();
  return entries;
}

/**
 * Whether an entry stays inside the packed folder. The first entry must be the root. Every other
 * path must be new, and its parent must be an earlier entry that is a folder, and not a link.
 * @param earlierKinds the kind of each earlier entry, by its path
 */
function isSafePath(path: string, kind: string, earlierKinds: Map<string, string>): boolean {
  if (earlierKinds.size === 0) return path === "" && kind !== "link";
  if (earlierKinds.has(path)) return false;
  const names = path.split("/");
  const parent = names.slice(0, -1).join("/");
  if (earlierKinds.get(parent) !== "folder") return false;
  return names.every((name) => !["", ".", ".."].includes(name));
}

function parseHead(head: Uint8Array): Row[] {
  try {
    const rows: unknown = JSON.parse(new TextDecoder().decode(head));
    if (Array.isArray(rows) && rows.length <= MAX_PACKED_ENTRIES && rows.every(isRow)) return rows;
  } catch {
    // The parser's message would quote a secret.
  }
  throw damaged();
}

function isRow(row: unknown): row is Row {
  if (!Array.isArray(row) || row.length !== 6) return false;
  const [path, kind, ...numbers] = row;
  return typeof path === "string" && ["file", "folder", "link"].includes(kind) &&
    numbers.every((number) => Number.isSafeInteger(number) && number >= 0);
}
