import { Buffer } from "node:buffer";
import { readLimitedFile } from "../host/limited_file.ts";
import { createVerify } from "node:crypto";
import { basename } from "node:path";
import { FleetError, withCause } from "../../base/errors.ts";
import { fetchFile } from "./fetch_file.ts";

/** What to install: `source` is a release server's folder or URL, or a single executable. */
export interface ReleaseRequest {
  readonly source: string;
  /** The version to install. Defaults to the newest version in the release channel. */
  readonly version?: string | undefined;
  readonly channel?: string | undefined;
  /** Also accept executables without a release signature. */
  readonly unsigned?: boolean | undefined;
}

export interface ReleaseMachine {
  readonly arch: string;
  /** The public key for checking the signatures of releases, in PEM. */
  readonly releaseKey: string | undefined;
}

/** Describes the release that matches a request. Its executable has not been fetched yet. */
export interface Offer {
  /**
   * The version in the signed file `RELEASE`. If the signature is not checked, the version is the
   * requested one, or else the newest of the requested channel. It is an empty string if the
   * signature is not checked and the source is a single executable.
   */
  readonly version: string;
  /** The path or URL of the executable. */
  readonly path: string;
  /**
   * The expected checksums. `text` lists each executable's SHA-256 hash and file name, one per
   * line, and `name` is the file name to look up there. Absent if the executable is unsigned and
   * has no checksum.
   */
  readonly sums?: { readonly text: string; readonly name: string };
  readonly warning?: string;
}

export interface Release {
  readonly version: string;
  readonly bytes: Uint8Array;
  readonly warning?: string;
}

const VERSION = /^[0-9A-Za-z.+-]{1,64}$/;
const NO_KEY = "this node has no release key (/etc/fleet/release.pem)";
const UNSIGNED = "give --unsigned to accept it anyway";

/**
 * Finds the release for a request. Verifies the release's signature, as `install.sh` does, unless
 * `unsigned` is set. A release contains the executables, the file `RELEASE` (its version, and a
 * checksum for each platform), and the release key's signature of that file.
 * @throws FleetError unavailable (not found), forbidden (no valid signature, or signed for another
 * version), invalid
 */
export async function findOffer(request: ReleaseRequest, machine: ReleaseMachine): Promise<Offer> {
  const source = request.source.replace(/\/$/, "");
  const name = `fleet-linux-${machine.arch}`;
  if (await isExecutable(source)) {
    if (request.unsigned) return await unsignedFile(source);
    if (machine.releaseKey === undefined && !isUrl(source)) {
      const warning = `${NO_KEY}, so nothing proves what is in ${source}`;
      return { ...await unsignedFile(source), warning };
    }
    const text = await signedRelease(folderOf(source), machine.releaseKey);
    const version = versionIn(text);
    checkVersion(source, version, request.version?.replace(/^v/, "") || version);
    return { version, path: source, sums: { text, name } };
  }
  const version = await resolveVersion({ ...request, source });
  const folder = `${source}/v${version}`;
  const path = `${folder}/${name}`;
  const list = await read(`${folder}/SHA256SUMS`);
  if (!list) throw new FleetError("unavailable", `${source} has no version ${version}`);
  if (request.unsigned) return { version, path, sums: { text: textOf(list), name } };
  const text = await signedRelease(folder, machine.releaseKey);
  checkVersion(folder, versionIn(text), version);
  return { version, path, sums: { text, name } };
}

/** @throws FleetError forbidden if the signed version differs from the requested version */
function checkVersion(place: string, signed: string, wanted: string): void {
  if (signed === wanted) return;
  throw new FleetError(
    "forbidden",
    `${place} is not what it says: its release was signed as ${signed}, not ${wanted}`,
  );
}

/**
 * Finds the release for a request, fetches its executable and verifies the checksum.
 * @throws FleetError as {@link findOffer}; forbidden for a wrong checksum
 */
export async function obtain(request: ReleaseRequest, machine: ReleaseMachine): Promise<Release> {
  const { path, sums, ...offer } = await findOffer(request, machine);
  const bytes = await read(path);
  if (!bytes) throw new FleetError("unavailable", `there is no ${path}`);
  if (sums) await checkSum(bytes, sums);
  return { ...offer, bytes };
}

async function unsignedFile(path: string): Promise<Offer> {
  const list = await read(`${path}.sha256`);
  const sums = list && { text: textOf(list), name: basename(path) };
  return { version: "", path, ...(sums ? { sums } : {}) };
}

/**
 * The requested version, or else the newest version of the requested channel.
 * @throws FleetError unavailable, invalid
 */
async function resolveVersion({ source, ...request }: ReleaseRequest): Promise<string> {
  const channel = request.channel || "stable";
  const found = request.version || firstLine(await read(`${source}/channels/${channel}`));
  if (found === undefined) {
    throw new FleetError("unavailable", `${source} has no channel "${channel}"`);
  }
  const version = found.replace(/^v/, "");
  if (!VERSION.test(version)) throw new FleetError("invalid", `"${version}" is not a version`);
  return version;
}

/**
 * Verifies the signature of a folder's `RELEASE` file, and returns the file's text.
 * @throws FleetError forbidden
 */
async function signedRelease(folder: string, key: string | undefined): Promise<string> {
  if (!key) {
    throw new FleetError(
      "forbidden",
      `${NO_KEY}, so nothing proves what is in ${folder}: ${UNSIGNED}`,
    );
  }
  const path = `${folder}/RELEASE`;
  const [text, signature] = [await read(path), await read(`${path}.sig`)];
  if (!text || !signature) {
    const missing = text ? `${path}.sig` : path;
    throw new FleetError(
      "forbidden",
      `the release is not signed: there is no ${missing}; ${UNSIGNED}`,
    );
  }
  if (createVerify("sha256").update(text).verify(key, signature)) return textOf(text);
  throw new FleetError("forbidden", `${path}.sig is not the release key's signature`);
}

/** Reads the version from the first line, `fleet VERSION`. @throws FleetError invalid */
function versionIn(release: string): string {
  const version = /^fleet ([^\s]+)\n/.exec(release)?.[1] ?? "";
  if (VERSION.test(version)) return version;
  throw new FleetError("invalid", "the release does not say its version");
}

async function checkSum(
  bytes: Uint8Array,
  { text, name }: NonNullable<Offer["sums"]>,
): Promise<void> {
  const lines = text.split("\n").map((line) => line.split(/\s+\*?/));
  const wanted = lines.find(([, file]) => file === name)?.[0];
  // This runs on another thread: a slow machine needs seconds, and must answer its peers meanwhile.
  const digest = await crypto.subtle.digest("SHA-256", bytes as Uint8Array<ArrayBuffer>);
  const found = Buffer.from(digest).toString("hex");
  if (wanted === found) return;
  throw new FleetError(
    "forbidden",
    wanted === undefined
      ? `the list of checksums does not name ${name}`
      : `${name} is damaged or not what was released: its SHA-256 is ${found}, not ${wanted}`,
  );
}

async function isExecutable(source: string): Promise<boolean> {
  if (isUrl(source)) return /^fleet(-linux-.*)?$/.test(basename(new URL(source).pathname));
  const info = await Deno.stat(source).catch(() => undefined);
  if (!info) throw new FleetError("unavailable", `${source} does not exist on this node`);
  return info.isFile;
}

const isUrl = (source: string) => /^https?:\/\//.test(source);
const folderOf = (path: string) => path.includes("/") ? path.slice(0, path.lastIndexOf("/")) : ".";
const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

function firstLine(bytes: Uint8Array | undefined): string | undefined {
  return bytes && textOf(bytes).split("\n", 1)[0]?.trim();
}

/** Reads a file or URL; undefined when it does not exist. @throws FleetError unavailable */
async function read(path: string): Promise<Uint8Array | undefined> {
  try {
    return isUrl(path) ? await fetchFile(path) : await readLimitedFile(path, "release");
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw new FleetError("unavailable", withCause(`cannot fetch ${path}`, error));
  }
}
