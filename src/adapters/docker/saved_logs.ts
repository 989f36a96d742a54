/** Keeps the end of a container's log, because the engine deletes a log with its container. */
import { promisify } from "node:util";
import { gunzip, gzip } from "node:zlib";
import { concatBytes } from "../../base/concat_bytes.ts";
import { messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { STACK_LABEL } from "../../core/stack/naming.ts";
import { ONE_OFF_LABEL } from "../../model/services/one_off.ts";
import {
  MAX_SAVED_BYTES,
  MAX_SAVED_LINES,
  type SavedLog,
} from "../../model/containers/saved_log.ts";
import type { EngineApi } from "./engine.ts";
import type { Inspection } from "./inspection.ts";
import { LABEL } from "./labels.ts";

export const MAX_OF_SERVICE = 20;
const MAX_FILES = 2_000;
const MAX_FOLDER_BYTES = 64 * 1024 * 1024;
const MAX_AGE_MS = 30 * 86_400_000;
/** A removal waits this long at most for the engine's log. */
const READ_MS = 2_000;
const FRAME_HEAD = 8;
/** A file's name describes its log, so the folder needs no index. */
const FILE = /^(\d+)~([\w.-]+)~([\w.-]+)~([\w.-]+)~([\w.-]*)~(tty|frames)\.gz$/;

type Kept = SavedLog & { readonly bytes: number };

const fileOf = ({ SavedMs, Task, ServiceID, Service, Stack, Tty }: SavedLog): string =>
  `${[SavedMs, Task, ServiceID, Service, Stack, Tty ? "tty" : "frames"].join("~")}.gz`;

export class SavedLogs {
  readonly #folder: string;
  readonly #engine: EngineApi;
  readonly #logger: Logger;
  readonly #now: () => number;
  /** By task, oldest first. Read from the folder at the first use. */
  #kept: Promise<Map<string, Kept>> | undefined;

  constructor(folder: string, engine: EngineApi, logger: Logger, now: () => number = Date.now) {
    [this.#folder, this.#engine, this.#logger, this.#now] = [folder, engine, logger, now];
  }

  /** Never throws: neither a full disk nor a log driver may keep a container from its removal. */
  async save({ Id, Config: { Labels, Tty = false }, State }: Inspection): Promise<void> {
    const label = (name: string) => Labels?.[name] ?? "";
    // The output of a command may be a database's dump, and all viewers read saved logs.
    if (label(ONE_OFF_LABEL)) return;
    const log: SavedLog = {
      Task: label(LABEL.taskId),
      ServiceID: label(LABEL.serviceId),
      Service: label(LABEL.serviceName),
      Stack: label(STACK_LABEL),
      Tty,
      SavedMs: this.#now(),
    };
    if (State.Status === "created" || !FILE.test(fileOf(log))) return;
    const path = `${this.#folder}/${fileOf(log)}`;
    try {
      const kept = await this.#index();
      if (kept.has(log.Task)) return;
      const tail = await this.#tailOf(Id, Tty);
      if (tail.length === 0) return;
      const packed = await promisify(gzip)(tail);
      await Deno.mkdir(this.#folder, { recursive: true, mode: 0o700 });
      await Deno.writeFile(path, packed, { mode: 0o600 });
      kept.set(log.Task, { ...log, bytes: packed.length });
      await this.#trim(kept);
    } catch (error) {
      await Deno.remove(path).catch(() => {});
      this.#logger.log("debug", "a log was not saved", { task: log.Task, error: messageOf(error) });
    }
  }

  /** The logs of the service or the stack with this name. */
  async list(name: string): Promise<SavedLog[]> {
    const kept = await this.#index();
    await this.#trim(kept);
    return [...kept.values()].filter(({ Service, Stack }) => Service === name || Stack === name)
      .map(({ bytes: _, ...log }) => log);
  }

  /** A log as the engine has sent it, with timestamps. Empty if it is gone or damaged. */
  async read(task: string): Promise<Uint8Array> {
    const log = (await this.#index()).get(task);
    if (!log) return new Uint8Array();
    return await Deno.readFile(`${this.#folder}/${fileOf(log)}`).then(promisify(gunzip))
      .catch(() => new Uint8Array());
  }

  async removeAll(): Promise<void> {
    this.#kept = undefined;
    await Deno.remove(this.#folder, { recursive: true }).catch(() => {});
  }

  #index(): Promise<Map<string, Kept>> {
    return this.#kept ??= (async () => {
      const all: Kept[] = [];
      for (const { name } of await Array.fromAsync(Deno.readDir(this.#folder)).catch(() => [])) {
        const [, ms, Task = "", ServiceID = "", Service = "", Stack = "", kind] = FILE.exec(name) ??
          [];
        const stat = ms && await Deno.stat(`${this.#folder}/${name}`).catch(() => undefined);
        if (!stat) continue;
        const log = { Task, ServiceID, Service, Stack, Tty: kind === "tty", SavedMs: Number(ms) };
        all.push({ ...log, bytes: stat.size });
      }
      return new Map(all.sort((a, b) => a.SavedMs - b.SavedMs).map((log) => [log.Task, log]));
    })();
  }

  async #trim(kept: Map<string, Kept>): Promise<void> {
    const counts = new Map<string, number>();
    let [files, bytes] = [0, 0];
    const surplus = [...kept.values()].reverse().filter((log) => {
      const count = (counts.get(log.Service) ?? 0) + 1;
      counts.set(log.Service, count);
      return count > MAX_OF_SERVICE || this.#now() - log.SavedMs > MAX_AGE_MS ||
        ++files > MAX_FILES || (bytes += log.bytes) > MAX_FOLDER_BYTES;
    });
    for (const { Task } of surplus) kept.delete(Task);
    for (const log of surplus) await Deno.remove(`${this.#folder}/${fileOf(log)}`).catch(() => {});
  }

  async #tailOf(container: string, tty: boolean): Promise<Uint8Array> {
    const query = `stdout=1&stderr=1&timestamps=1&tail=${MAX_SAVED_LINES}`;
    const { body } = await this.#engine.request("GET", `/containers/${container}/logs?${query}`, {
      signal: AbortSignal.timeout(READ_MS),
    });
    let [chunks, held]: [Uint8Array[], number] = [[], 0];
    for await (const chunk of body ?? []) {
      chunks.push(chunk);
      if ((held += chunk.length) < 4 * MAX_SAVED_BYTES) continue;
      chunks = [lastLines(concatBytes(chunks), tty)];
      held = chunks[0]!.length;
    }
    return lastLines(concatBytes(chunks), tty);
  }
}

/** Drops whole lines from the start until the rest fits. */
function lastLines(log: Uint8Array, tty: boolean): Uint8Array {
  const least = log.length - MAX_SAVED_BYTES;
  if (least <= 0) return log;
  if (tty) return log.subarray(log.indexOf(10, least - 1) + 1 || least);
  const view = new DataView(log.buffer, log.byteOffset, log.length);
  let at = 0;
  while (at < least) at += FRAME_HEAD + view.getUint32(at + 4);
  return log.subarray(at);
}
