/** Reads a service's `build` section, and makes the paths in it absolute. */
import type { Cursor } from "../yaml/cursor.ts";
import {
  bytes,
  flag,
  type Readers,
  readFields,
  stringOrList,
  strings,
  text,
} from "../yaml/keys.ts";
import { absolutePath, type BaseFolders } from "../paths.ts";
import { readHosts, readPairs, readTexts } from "./read_texts.ts";
import type { Build } from "../stack_file.ts";
import { readUlimits } from "./read_ulimits.ts";
import { mapValues } from "../../../base/records.ts";

const readers = (places: BaseFolders): Readers<Build> => ({
  additional_contexts: (at) => readContexts(at, places),
  args: (at) => Object.fromEntries(readPairs(at)),
  cache_from: strings,
  cache_to: strings,
  context: (at) => contextPath(at.text(), places),
  dockerfile: text,
  dockerfile_inline: text,
  entitlements: strings,
  extra_hosts: readHosts,
  labels: readTexts,
  network: text,
  no_cache: flag,
  no_cache_filter: stringOrList,
  platforms: strings,
  privileged: flag,
  provenance: unlessFalse,
  pull: flag,
  sbom: unlessFalse,
  secrets: (at) => at.items().map(readSecret),
  shm_size: bytes,
  ssh: (at) => readSshEntries(at).map((entry) => withKeyPaths(entry, places)),
  tags: strings,
  target: text,
  ulimits: readUlimits,
});

const SET_BY_MOUNT = "set it in the Dockerfile, with RUN --mount=type=secret";

/** Matches remote build contexts (URLs and Git addresses), which the builder fetches itself. */
const REMOTE = /^(?:[a-z][a-z0-9+.-]*:\/\/|git@|github\.com\/)/;

/**
 * Reads a service's `build`, which is either the context folder or a mapping. An empty context
 * means the project folder, unless another compose file sets the context.
 */
export function readBuild(at: Cursor, places: BaseFolders): Build {
  if (!at.isMap) return { context: contextPath(at.text(), places) };
  const ignored = { isolation: "engines apply it only on Windows" };
  const build = { context: "", ...readFields(at, readers(places), { ignored }) };
  if (build.dockerfile !== undefined && build.dockerfile_inline !== undefined) {
    at.fail("dockerfile and dockerfile_inline exclude each other: leave one of them out");
  }
  return build;
}

const unlessFalse = (at: Cursor) => at.scalar() === "false" ? undefined : at.scalar();

/** A context with a colon, such as `service:base` or `docker-image://alpine`, is not a path. */
function readContexts(at: Cursor, places: BaseFolders): Record<string, string> {
  return mapValues(readTexts(at), (text) => text.includes(":") ? text : contextPath(text, places));
}

/**
 * Makes the paths in `ID=PATH,PATH` absolute, because the build does not run in the project's
 * folder.
 */
function withKeyPaths(entry: string, places: BaseFolders): string {
  const [, id, paths] = /^([^=]*)=(.+)$/s.exec(entry) ?? [];
  if (paths === undefined) return entry;
  return `${id}=${paths.split(",").map((path) => path && absolutePath(path, places)).join(",")}`;
}

function readSecret(at: Cursor): { source: string; target?: string } {
  if (!at.isMap) return { source: at.text() };
  const ignored = { gid: SET_BY_MOUNT, mode: SET_BY_MOUNT, uid: SET_BY_MOUNT };
  return readFields(at, { source: text, target: text }, { ignored }) as { source: string };
}

/** The folder of a build's sources as an absolute path. A remote address stays as it is. */
function contextPath(text: string, places: BaseFolders): string {
  return REMOTE.test(text) ? text : absolutePath(text, places);
}

function readSshEntries(at: Cursor): string[] {
  if (!at.isMap) return at.stringOrList();
  return at.entries().map(([id, path]) => `${id}=${path.text()}`);
}
