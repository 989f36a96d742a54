/** Prints the logs of a project as Docker Compose does: `web-1  | text`, all on standard output. */
import { concatBytes } from "../../src/base/concat_bytes.ts";
import { readLines } from "../../src/base/lines.ts";
import { readLogBatches } from "../../src/base/log_frames.ts";
import { printableLine } from "../../src/base/printable.ts";
import type { ApiTask } from "../../src/client/api_types.ts";
import { ApiError, ignoreMissing } from "../../src/client/client.ts";
import type { Query } from "../../src/client/client.ts";
import { segment } from "../../src/client/query.ts";
import { CONTAINER_NAME_LABEL } from "../../src/model/compose_labels.ts";
import { parseLogLine } from "../render/log_line.ts";
import { sourceOf } from "../service/logs.ts";
import type { VerbContext } from "../verb.ts";
import type { ProjectService } from "./project.ts";

export interface LogOptions {
  readonly index?: number | undefined;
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
}

const [SPACE, NEWLINE] = [32, 10];
const MAX_TERMINAL_LINE = 1024 * 1024;
/** The next look at a log begins this long before its newest line: nodes' clocks differ. */
const OVERLAP_MS = 5_000;
const encoder = new TextEncoder();

export class LogPrinter {
  /** Set if a part of a log could not be read. */
  hasFailed = false;
  readonly #context: VerbContext;
  readonly #services: readonly ProjectService[];
  readonly #options: LogOptions;
  readonly #width: number;
  /** For each task that has logged: its slot, and, by service, the time of its newest line. */
  readonly #slots = new Map<string, number>();
  readonly #newest = new Map<string, Map<string, string>>();
  /** The source of the last line, if the engine has split that line and its end is to come. */
  #unfinished: string | undefined;

  constructor(context: VerbContext, services: readonly ProjectService[], options: LogOptions) {
    [this.#context, this.#services, this.#options] = [context, services, options];
    this.#width = Math.max(0, ...services.map((one) => nameOf(one, 1).length));
  }

  /** Prints what the services have logged so far. */
  async print(): Promise<void> {
    for (const one of this.#services) await this.#printOld(one);
  }

  /** Prints old and new lines until `signal` aborts, and then those that were still under way. */
  async follow(signal: AbortSignal): Promise<void> {
    await Promise.all(this.#services.map(async (one) => {
      if (this.#options.tail) await this.#printOld(one);
      await this.#printNew(one, signal);
      await this.#printNew(one);
    }));
  }

  async #printOld(one: ProjectService): Promise<void> {
    const { tail, since } = this.#options;
    if (tail === undefined) {
      return await this.#read(one, { since }, (lines) => this.#write(one, lines));
    }
    // The API's limit counts for each task, and a replica has its earlier tasks too.
    const kept: Line[] = [];
    await this.#read(one, { since, tail }, async (lines) => void kept.push(...lines));
    for (const { taskId } of kept) await this.#slotOf(taskId);
    for (const lines of Map.groupBy(kept, ({ taskId }) => this.#slots.get(taskId)).values()) {
      await this.#write(one, lines.slice(-tail));
    }
  }

  /** Prints the lines after those that were read. With a signal, follows the log until it aborts. */
  async #printNew(one: ProjectService, signal?: AbortSignal): Promise<void> {
    const seen = new Map(this.#newest.get(one.key));
    const lastMs = Math.max(0, ...seen.values().map((time) => Date.parse(time) || 0));
    const since = Math.max(Number(this.#options.since ?? 0), (lastMs - OVERLAP_MS) / 1000).toFixed(
      3,
    );
    const tail = this.#options.tail === 0 ? 0 : undefined;
    await this.#read(
      one,
      { since, tail, follow: signal && true },
      (lines) =>
        this.#write(one, lines.filter(({ taskId, time }) => time > (seen.get(taskId) ?? ""))),
      signal,
    );
  }

  async #read(
    { key, service }: ProjectService,
    query: Query,
    print: (lines: readonly Line[]) => Promise<void>,
    signal?: AbortSignal,
  ): Promise<void> {
    const { path, tty } = sourceOf(service);
    const newest = this.#newest.get(key) ?? new Map<string, string>();
    this.#newest.set(key, newest);
    const take = (lines: readonly Line[]) => {
      for (const { taskId, time } of lines) newest.set(taskId, time);
      return print(lines);
    };
    try {
      const { body } = await this.#context.client.request("GET", `${path}/logs`, {
        query: { ...query, stdout: true, stderr: true, timestamps: true, details: !tty },
        ...(signal && { signal }),
      });
      if (!body) return;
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

  async #write(one: ProjectService, lines: readonly Line[]): Promise<void> {
    const { index, noLogPrefix, timestamps, untilMs = Infinity } = this.#options;
    for (const taskId of new Set(lines.map(({ taskId }) => taskId))) await this.#slotOf(taskId);
    const parts: Uint8Array[] = [];
    for (const { time, taskId, bytes } of lines) {
      const [source, slot] = [`${one.key} ${taskId}`, this.#slots.get(taskId)!];
      if (index && slot !== index || Date.parse(time) > untilMs) continue;
      if (this.#unfinished !== source) {
        const name = noLogPrefix ? "" : `${nameOf(one, slot).padEnd(this.#width)}  | `;
        const prefix = printableLine(timestamps ? `${name}${time} ` : name);
        parts.push(encoder.encode(this.#unfinished ? `\n${prefix}` : prefix));
      }
      parts.push(bytes);
      this.#unfinished = bytes.at(-1) === NEWLINE ? undefined : source;
    }
    if (parts.length > 0) this.#context.env.stdout.writeBytes(concatBytes(parts));
  }
}

const nameOf = ({ key, service }: ProjectService, slot: number): string =>
  service.Spec.TaskTemplate?.ContainerSpec?.Labels?.[CONTAINER_NAME_LABEL] ?? `${key}-${slot}`;
