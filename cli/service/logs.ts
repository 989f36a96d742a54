import { concatBytes } from "@/src/base/concat_bytes.ts";
import { printable, printableLine } from "@/src/base/printable.ts";
import { FleetError } from "@/src/base/errors.ts";
import type { ApiService, ApiTask } from "@/src/client/api_types.ts";
import { type ApiClient, ApiError, ignoreMissing } from "@/src/client/client.ts";
import { EXIT } from "../exit_codes.ts";
import type { CliEnvironment, OutputStream } from "../environment.ts";
import { segment } from "@/src/client/query.ts";
import { type LogFrame, readLogBatches } from "@/src/base/log_frames.ts";
import { type LogContext, parseLogLine } from "../render/log_line.ts";
import { shortId } from "../render/text.ts";
import type { Names } from "../render/tasks.ts";
import { fetchNames } from "../tasks.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { sinceText } from "../since.ts";
import { addJsonFlag } from "../json_flag.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { type LogSource, sourceOf } from "./log_source.ts";
import { printJsonLog } from "./json_log.ts";

/** Time for the lines that were written just before `--until` to arrive. */
const LAST_LINES_MS = 1_000;
/** Timers cannot wait for weeks. */
const MAX_SLEEP_MS = 3_600_000;

export type LogFlags = FlagsOf<typeof addLogFlags>;

export const addLogFlags = <F>(command: FleetCommand<F>) =>
  addJsonFlag(command)
    .flag("-f, --follow", "Follow new lines")
    .value("--since <time>", "Start at this time (2026-01-02T03:04:05Z) or this long ago (42m)")
    .value("--until <time>", "End at this time, or this long ago")
    .value("-n, --tail <lines>", "Last lines of each task (default all)")
    .flag("-t, --timestamps", "Show the time of each line")
    .flag("--details", "Show the details that log drivers add")
    .flag("--raw", "Print the lines without their origin")
    .flag("--no-trunc", "Show ids in full")
    .flag("--no-resolve", "Show ids instead of names")
    .flag("--no-task-ids", "Omit task ids");

export const verb = defineVerb({
  define: (command) =>
    addLogFlags(command.usage("[options] SERVICE|TASK").argument("<service>", "Service or task"))
      .examples("fleet service logs --follow --tail 20 web"),
  async run(context, [reference = ""], flags) {
    const source = await findSource(context.client, reference);
    if (!source) throw new FleetError("not-found", `no such task or service: ${reference}`);
    if (source.tty && !flags.raw && flags.format !== "json") {
      throw new FleetError("invalid", "tasks with a TTY have raw logs only: use --raw");
    }
    return await printLog(context, source, flags);
  },
});

/** @param readNames lets the logs of several services share one list of names */
export async function printLog(
  context: VerbContext,
  source: LogSource,
  flags: LogFlags,
  readNames: () => Promise<Names> = () => fetchNames(context.client),
): Promise<number> {
  const { client, env } = context;
  const isJson = flags.format === "json";
  env.endWithReader?.();
  const controller = new AbortController();
  const stop = env.onInterrupt(() => controller.abort());
  try {
    const until = flags.until === undefined ? undefined : sinceText(flags.until, env.now());
    const untilMs = until === undefined ? Infinity : Number(until) * 1000;
    const follow = flags.follow && untilMs > env.now();
    if (follow && until !== undefined) void abortAt(env, untilMs + LAST_LINES_MS, controller);
    const body = await client.stream(`${source.path}/logs`, {
      query: {
        stdout: true,
        stderr: true,
        follow,
        since: flags.since === undefined ? undefined : sinceText(flags.since, env.now()),
        until,
        timestamps: isJson || flags.timestamps,
        tail: flags.tail,
        // Each log line's `details` name the task that wrote the line, so they are requested and
        // parsed even when they are not shown. TTY output is not parsed: in that case, request
        // the details only if the user passed `--details`.
        details: !source.tty || (!isJson && flags.details),
      },
      signal: controller.signal,
    });
    if (source.tty && !isJson) {
      for await (const chunk of body) env.stdout.writeBytes(chunk);
      return EXIT.ok;
    }
    const names = flags.raw || flags.noResolve ? NO_NAMES : await readNames();
    if (isJson) return await printJsonLog(context, body, { ...source, names });
    return await printFrames(context, readLogBatches(body), flags, names);
  } catch (error) {
    if (controller.signal.aborted) return EXIT.ok;
    throw error;
  } finally {
    stop();
    controller.abort();
  }
}

/** The agent follows a service for as long as it exists, so the client must end at `--until`. */
async function abortAt(env: CliEnvironment, atMs: number, controller: AbortController) {
  const { signal } = controller;
  while (!signal.aborted && env.now() < atMs) {
    // The sleep fails if the log has ended first.
    await env.sleep(Math.min(atMs - env.now(), MAX_SLEEP_MS), signal).catch(() => {});
  }
  controller.abort();
}

const NO_NAMES: Names = { service: (id) => id, node: (id) => id };

export async function findSource(
  client: ApiClient,
  reference: string,
): Promise<LogSource | undefined> {
  const service = await client.get<ApiService>(`/services/${segment(reference)}`).catch(
    ignoreMissing,
  );
  if (service) return sourceOf(service);
  const task = await client.get<ApiTask>(`/tasks/${segment(reference)}`).catch(ignoreMissing);
  return task && {
    path: `/tasks/${segment(task.ID)}`,
    tty: task.Spec.ContainerSpec?.TTY ?? false,
    serviceId: task.ServiceID ?? "",
  };
}

/**
 * The origin that is printed before a task's lines, such as `web.1.h3k9x2@h1`. A task without a slot
 * has its node's id there, and a task that no longer exists has neither.
 */
async function originText(
  client: ApiClient,
  { taskId, nodeId, serviceId }: LogContext,
  names: Names,
  flags: LogFlags,
): Promise<string> {
  const parts = [names.service(serviceId)];
  try {
    const task = await client.get<ApiTask>(`/tasks/${segment(taskId)}`);
    parts.push(`${task.Slot || task.NodeID}`);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
  }
  if (!flags.noTaskIds) parts.push(flags.noTrunc ? taskId : shortId(taskId));
  return printableLine(`${parts.join(".")}@${names.node(nodeId)}`);
}

const encoder = new TextEncoder();
const SPACE = 32;

async function printFrames(
  { env, client }: VerbContext,
  batches: AsyncIterable<readonly LogFrame[]>,
  flags: LogFlags,
  names: Names,
): Promise<number> {
  const decoder = new TextDecoder();
  /** By the ids of the tasks. */
  const origins = new Map<string, string>();
  const { write, flush } = joinedOutput();
  /** Maps an output stream to the id of the task whose last line on that stream is incomplete. */
  const unfinished = new Map<OutputStream, string>();
  let width = 0;
  let failed = false;
  for await (const frames of batches) {
    for (const frame of frames) {
      const text = decoder.decode(frame.payload);
      if (frame.stream === "error") {
        write(env.stderr, printable(text.endsWith("\n") ? text : `${text}\n`));
        failed = true;
        continue;
      }
      const line = parseLogLine(text, flags.timestamps === true);
      const { taskId } = line.context;
      let out = line.timestamp === "" ? "" : `${line.timestamp} `;
      if (!flags.raw) {
        const origin = origins.get(taskId) ?? await originText(client, line.context, names, flags);
        origins.set(taskId, origin);
        width = Math.max(width, origin.length);
        out += `${origin.padEnd(width)}    | `;
      }
      if (flags.details && line.details !== "") out += `${printableLine(line.details)} `;
      const stream = frame.stream === "stderr" ? env.stderr : env.stdout;
      // The engine splits long lines, even in the middle of a character. Rejoin the parts, unless
      // each line gets a prefix such as the task or the time. If another task's output arrives
      // between two parts, start that output on a new line.
      const hasEnd = line.text.endsWith("\n");
      const end = out === "" || hasEnd ? "" : "\n";
      if ((unfinished.get(stream) ?? taskId) !== taskId) write(stream, "\n");
      if (hasEnd) unfinished.delete(stream);
      else if (out === "") unfinished.set(stream, taskId);
      if (line.text.includes("\uFFFD")) {
        write(stream, out);
        write(stream, textBytes(frame.payload, flags.timestamps === true));
        write(stream, end);
      } else write(stream, out + line.text + end);
    }
    flush();
  }
  return failed ? EXIT.failed : EXIT.ok;
}

/** The bytes of a log line as the container wrote them, without time and details. */
function textBytes(payload: Uint8Array, hasTimestamp: boolean): Uint8Array {
  const details = hasTimestamp ? payload.indexOf(SPACE) + 1 : 0;
  return payload.subarray(payload.indexOf(SPACE, details) + 1);
}

/**
 * Buffers output, and merges consecutive writes to the same stream into a single write. The order
 * of writes across stdout and stderr is preserved, and container output is written unchanged.
 */
function joinedOutput() {
  let to: OutputStream | undefined;
  let text = "";
  /**
   * Buffered output that precedes `text`. It is kept as bytes, because it may not be valid UTF-8.
   */
  let parts: Uint8Array[] = [];
  const flush = () => {
    if (text !== "") parts.push(encoder.encode(text));
    if (parts.length > 0) to?.writeBytes(parts.length === 1 ? parts[0]! : concatBytes(parts));
    text = "";
    parts = [];
  };
  const write = (stream: OutputStream, more: string | Uint8Array) => {
    if (stream !== to) flush();
    to = stream;
    if (typeof more === "string") text += more;
    else {
      parts.push(encoder.encode(text), more);
      text = "";
    }
  };
  return { write, flush };
}
