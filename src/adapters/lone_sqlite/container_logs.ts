/** Reads and empties SQLite's logs in a container that does not run, as `docker cp` would. */
import { basename, dirname } from "node:path";
import { concatBytes } from "../../base/concat_bytes.ts";
import { readTar, type TarHeader, toTarPath, writeTar } from "../../base/tar_stream.ts";
import { type EngineApi, engineCall } from "../docker/engine.ts";
import { EngineError } from "../docker/engine_error.ts";
import type { LoneMount } from "./lone_mounts.ts";

/** SQLite makes the `-shm` file anew from the log. */
const ENDINGS = ["-wal", "-journal"] as const;

export interface LogCopy {
  readonly ending: string;
  /** The log's path in the container. */
  readonly path: string;
  readonly header: TarHeader;
  /** The path of the copy on the host. */
  readonly copy: string;
}

const archiveOf = ({ container }: LoneMount, path: string): string =>
  `/containers/${container}/archive?path=${encodeURIComponent(path)}`;

/** Copies the logs that have content into `folder`. */
export async function copyLogs(
  engine: EngineApi,
  mount: LoneMount,
  folder: string,
  signal: AbortSignal,
): Promise<LogCopy[]> {
  /** `top` is the folder in the container at which the archive's names begin. */
  const copyFrom = async (url: string, top: string, database: string): Promise<LogCopy[]> => {
    const response = await engine.request("GET", url, { signal }).catch(unlessMissing);
    const logs: LogCopy[] = [];
    if (!response) return logs;
    for await (const { body, ...header } of readTar(response.body!)) {
      const ending = ENDINGS.find((end) => toTarPath(database + end) === `${top}/${header.path}`);
      if (!ending || header.type !== "file" || header.size === 0) continue;
      const copy = `${folder}/${basename(database)}${ending}`;
      await Deno.writeFile(copy, ReadableStream.from(body), { signal });
      logs.push({ ending, path: database + ending, header, copy });
    }
    return logs;
  };
  try {
    const database = await behindLink(engine, mount, signal);
    const top = toTarPath(dirname(database)).replace(/\/$/, "");
    const logs: LogCopy[] = [];
    for (const ending of ENDINGS) {
      logs.push(...await copyFrom(archiveOf(mount, database + ending), top, database));
    }
    return logs;
  } catch (error) {
    if (!(error instanceof EngineError)) throw error;
    // The engine gives no single file while the source of any mount is missing, such as a secret
    // after a reboot. An export is slow, but needs no mounts.
    return await copyFrom(`/containers/${mount.container}/export`, "", mount.target);
  }
}

/** SQLite follows a link to its database, and keeps the logs at the real path. */
async function behindLink(
  engine: EngineApi,
  mount: LoneMount,
  signal: AbortSignal,
): Promise<string> {
  const response = await engine.request("HEAD", archiveOf(mount, mount.target), { signal });
  await response.body?.cancel();
  const stat = Uint8Array.fromBase64(response.headers.get("x-docker-container-path-stat") ?? "");
  return JSON.parse(new TextDecoder().decode(stat)).linkTarget || mount.target;
}

function unlessMissing(error: unknown): undefined {
  if (error instanceof EngineError && error.status === 404) return undefined;
  throw error;
}

/** The engine cannot delete a file, but an empty log is as good as none. It keeps its owner. */
export async function emptyLogs(
  engine: EngineApi,
  mount: LoneMount,
  logs: readonly LogCopy[],
  signal: AbortSignal,
): Promise<void> {
  for (const { path, header } of logs) {
    const empty = { ...header, path: toTarPath(basename(path)), size: 0, body: [] };
    const bytes = new Uint8Array(concatBytes(await Array.fromAsync(writeTar([empty]))));
    await engineCall(engine, "PUT", archiveOf(mount, dirname(path)), { bytes, signal });
  }
}
