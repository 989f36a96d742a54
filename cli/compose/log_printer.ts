/** Prints the logs of a project as Docker Compose does: `web-1  | text`. */
import { concatBytes } from "@/src/base/concat_bytes.ts";
import { FleetError } from "@/src/base/errors.ts";
import { readLines } from "@/src/base/lines.ts";
import { readLogBatches } from "@/src/base/log_frames.ts";
import { printableLine } from "@/src/base/printable.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import type { ApiTask } from "@/src/client/api_types.ts";
import { ApiError, ignoreMissing, type Query } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import { CONTAINER_NAME_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { parseLogLine } from "../render/log_line.ts";
import { sourceOf } from "../service/log_source.ts";
import type { VerbContext } from "../verb.ts";
import type { ProjectService } from "./project.ts";

export interface LogOptions {
  /** Leaves out the containers that Docker Compose would have removed. */
  readonly current?: boolean;
  readonly index?: number | undefined;
  /** Whether the containers' standard error goes to standard error. */
  readonly keepsStreams?: boolean;
  readonly noLogPrefix?: boolean | undefined;
  /** Seconds since 1970. */
  readonly since?: string | undefined;
  readonly untilMs?: number | undefined;
  readonly tail?: number | undefined;
  readonly timestamps?: boolean | undefined;
}

interface Line {
  readonly time: string;
  /** Empty for a service with a terminal, whose log does not name its tasks. */
  readonly taskId: string;
  readonly bytes: Uint8Array;
  readonly isError?: boolean;
}

/** How far a task's log has been read. The parts of a long line have the same time. */
interface Position {
  readonly time: string;
  /** The number of lines with this time. */
  readonly count: number;
  readonly readAtMs: number;
}

const [SPACE, NEWLINE] = [32, 10];
const MAX_TERMINAL_LINE = 1024 * 1024;
/** The next look at a log begins this long before its newest line: nodes' clocks differ. */
const OVERLAP_MS = 5_000;
/** The pause before a log that broke off is requested again. */
const RECONNECT_MS = 500;
/** The most logs that are requested while an earlier one is still printed. */
const MAX_OPEN_LOGS = 8;
const encoder = new TextEncoder();

export class LogPrinter {
  /** Set if a part of a log could not be read. */
  hasFailed = false;
  readonly #context: VerbContext;
  readonly #options: LogOptions;
  #width = 0;
  /** For each task that has logged: its slot, and, by the id of its service, its position. */
  readonly #slots = new Map<string, number>();
  readonly #positions = new Map<string, Map<string, Position>>();
  /** The followed logs, by the ids of their services. */
  readonly #followed = new Map<string, Promise<void>>();
  readonly #closed = new AbortController();
  /** The source of the last line, if the engine has split that line and its end is to come. */
  #unfinished: string | undefined;

  constructor(context: VerbContext, options: LogOptions) {
    [this.#context, this.#options] = [context, options];
  }

  /** Prints what the services have logged so far, one service after the other. */
  async print(services: readonly ProjectService[]): Promise<void> {
    this.#widen(services);
    let printed = Promise.resolve();
    await runPool(services, { limit: MAX_OPEN_LOGS }, (one) => {
      printed = this.#printOld(one, printed);
      return printed;
    });
  }

  /** Begins to print the old and new lines of the services that it does not follow yet. */
  follow(services: readonly ProjectService[]): void {
    this.#widen(services);
    for (const one of services.filter(({ service }) => !this.#followed.has(service.ID))) {
      const printing = this.#follow(one);
      this.#followed.set(one.service.ID, printing);
      // `close` reports the failure.
      printing.catch(() => {});
    }
  }

  /** Ends the followed logs, after the lines that are still under way. */
  async close(): Promise<void> {
    this.#closed.abort();
    await Promise.all(this.#followed.values());
  }

  #widen(services: readonly ProjectService[]): void {
    this.#width = Math.max(this.#width, ...services.map((one) => logName(one, 1).length));
  }

  async #follow(one: ProjectService): Promise<void> {
    const { tail, since = 0 } = this.#options;
    if (tail) await this.#printOld(one);
    const positions = () => [...this.#positions.get(one.service.ID)?.values() ?? []];
    const before = ({ time }: Position) => (Date.parse(time) || 0) - OVERLAP_MS;
    const firstMs = Math.max(Number(since) * 1000, ...positions().map(before));
    const restMs = (): number => {
      // The log of a busy task can be far behind the others.
      const lastMs = Math.max(...positions().map(({ readAtMs }) => readAtMs));
      const busy = positions().filter(({ readAtMs }) => readAtMs >= lastMs - OVERLAP_MS);
      return busy.length > 0 ? Math.max(firstMs, Math.min(...busy.map(before))) : firstMs;
    };
    await this.#followAcrossRestarts(one, restMs);
    await this.#printNew(one, restMs());
  }

  /** The command outlasts a restart of the agent, so a log that broke off must go on too. */
  async #followAcrossRestarts(one: ProjectService, sinceMs: () => number): Promise<void> {
    const { signal } = this.#closed;
    do {
      try {
        return await this.#printNew(one, sinceMs(), signal);
      } catch (error) {
        if (!(error instanceof FleetError && error.kind === "unavailable")) throw error;
      }
      await this.#context.env.sleep(RECONNECT_MS, signal).catch(() => {});
    } while (!signal.aborted);
  }

  /** Requests the log at once, but prints and returns only after `earlier`. */
  async #printOld(one: ProjectService, earlier?: Promise<void>): Promise<void> {
    const { tail, since } = this.#options;
    if (tail === undefined) {
      await this.#read(one, { since }, (lines) => this.#write(one, lines, earlier));
      return await earlier;
    }
    // The API's limit counts for each task, and a replica has its earlier tasks too.
    const kept: Line[] = [];
    await this.#read(one, { since, tail }, async (lines) => void kept.push(...lines));
    for (const { taskId } of kept) await this.#slotOf(taskId);
    await earlier;
    for (const lines of Map.groupBy(kept, ({ taskId }) => this.#slots.get(taskId)).values()) {
      await this.#write(one, lines.slice(-tail));
    }
  }

  /** Prints the lines after those that were read. With a signal, follows the log until it aborts. */
  async #printNew(one: ProjectService, sinceMs: number, signal?: AbortSignal): Promise<void> {
    const seen = new Map(this.#positions.get(one.service.ID));
    const isNew = ({ taskId, time }: Line): boolean => {
      const last = seen.get(taskId);
      if (!last || time !== last.time) return !last || time > last.time;
      seen.set(taskId, { ...last, count: last.count - 1 });
      return last.count <= 0;
    };
    const tail = this.#options.tail === 0 && seen.size === 0 ? 0 : undefined;
    await this.#read(
      one,
      { since: (sinceMs / 1000).toFixed(3), tail, follow: signal && true },
      (lines) => this.#write(one, lines),
      { isNew, ...(signal && { signal }) },
    );
  }

  async #read(
    { service }: ProjectService,
    query: Query,
    print: (lines: readonly Line[]) => Promise<void>,
    { isNew = () => true, signal }: {
      readonly isNew?: (line: Line) => boolean;
      readonly signal?: AbortSignal;
    } = {},
  ): Promise<void> {
    const { current } = this.#options;
    const { path, tty } = sourceOf(service);
    const positions = this.#positions.get(service.ID) ?? new Map<string, Position>();
    this.#positions.set(service.ID, positions);
    const take = (all: readonly Line[]) => {
      const [lines, readAtMs] = [all.filter(isNew), this.#context.env.now()];
      for (const { taskId, time } of lines) {
        const last = positions.get(taskId);
        if (last && time < last.time) continue;
        positions.set(taskId, { time, count: time === last?.time ? last.count + 1 : 1, readAtMs });
      }
      return print(lines);
    };
    try {
      const body = await this.#context.client.stream(`${path}/logs`, {
        query: { ...query, current, stdout: true, stderr: true, timestamps: true, details: !tty },
        ...(signal && { signal }),
      });
      if (tty) {
        for await (const text of readLines(body, { maxChars: MAX_TERMINAL_LINE, tooLong: "cut" })) {
          const [, time = "", rest = text] = /^(\d{4}-\S+Z) (.*)$/s.exec(text) ?? [];
          await take([{ time, taskId: "", bytes: encoder.encode(`${rest}\n`) }]);
        }
        return;
      }
      const decoder = new TextDecoder();
      for await (const frames of readLogBatches(body)) {
        await take(frames.flatMap(({ stream, payload }) => {
          if (stream === "error") return this.#fail(decoder.decode(payload).trimEnd());
          const start = payload.indexOf(SPACE, payload.indexOf(SPACE) + 1) + 1;
          const head = parseLogLine(decoder.decode(payload.subarray(0, start)), true);
          return {
            time: head.timestamp,
            taskId: head.context.taskId,
            bytes: payload.subarray(start),
            isError: stream === "stderr",
          };
        }));
      }
    } catch (error) {
      if (signal?.aborted) return;
      if (!(error instanceof ApiError)) throw error;
      // A service that was removed meanwhile has no log, and one bad log must not hide the others.
      if (error.status !== 404) this.#fail(`${service.Spec.Name}: ${error.message}`);
    }
  }

  #fail(message: string): never[] {
    this.hasFailed = true;
    this.#context.warn(message);
    return [];
  }

  async #slotOf(taskId: string): Promise<number> {
    if (!this.#slots.has(taskId)) {
      const task = taskId === ""
        ? undefined
        : await this.#context.client.get<ApiTask>(`/tasks/${segment(taskId)}`).catch(ignoreMissing);
      this.#slots.set(taskId, task?.Slot || 1);
    }
    return this.#slots.get(taskId)!;
  }

  async #write(
    one: ProjectService,
    lines: readonly Line[],
    earlier?: Promise<void>,
  ): Promise<void> {
    const { index, keepsStreams, noLogPrefix, timestamps, untilMs } = this.#options;
    for (const taskId of new Set(lines.map(({ taskId }) => taskId))) await this.#slotOf(taskId);
    await earlier;
    const { stdout, stderr } = this.#context.env;
    const parts: Uint8Array[] = [];
    let target = stdout;
    const flush = () => parts.length > 0 && target.writeBytes(concatBytes(parts.splice(0)));
    const prefixes = new Map<number, Uint8Array>();
    const prefixOf = (slot: number): Uint8Array =>
      encoder.encode(
        noLogPrefix ? "" : printableLine(`${logName(one, slot).padEnd(this.#width)}  | `),
      );
    for (const { time, taskId, bytes, isError } of lines) {
      const source = taskId || one.key;
      const slot = this.#slots.get(taskId)!;
      if (index && slot !== index) continue;
      if (untilMs !== undefined && Date.parse(time) > untilMs) continue;
      const own = isError && keepsStreams ? stderr : stdout;
      if (own !== target) flush();
      target = own;
      if (this.#unfinished !== source) {
        if (this.#unfinished) parts.push(encoder.encode("\n"));
        parts.push(prefixes.getOrInsertComputed(slot, prefixOf));
        if (timestamps) parts.push(encoder.encode(printableLine(`${time} `)));
      }
      parts.push(bytes);
      this.#unfinished = bytes.at(-1) === NEWLINE ? undefined : source;
    }
    flush();
  }
}

/** The name of a replica in front of its lines. */
export const logName = ({ key, service }: ProjectService, slot: number): string =>
  service.Spec.TaskTemplate?.ContainerSpec?.Labels?.[CONTAINER_NAME_LABEL] ?? `${key}-${slot}`;
