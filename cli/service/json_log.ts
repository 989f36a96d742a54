import { EXIT } from "../exit_codes.ts";
import { printJson } from "../json_flag.ts";
import { readLogFrames } from "@/src/base/log_frames.ts";
import { parseLogLine } from "../render/log_line.ts";
import type { Names } from "../render/tasks.ts";
import type { VerbContext } from "../verb.ts";

/** Longer output of a terminal without a line break is printed in parts. */
const MAX_LINE = 1024 * 1024;

/** Prints a log that has timestamps, as one JSON object for each line or part of a long line. */
export async function printJsonLog(
  context: VerbContext,
  body: AsyncIterable<Uint8Array>,
  { tty, serviceId, names }: { tty: boolean; serviceId: string; names: Names },
): Promise<number> {
  const Service = names.service(serviceId);
  if (tty) {
    for await (const line of terminalLines(body)) {
      const [head = "", Time = ""] = /^(\d{4}-\S+) /.exec(line) ?? [];
      printJson(context, { Time, Service, Stream: "stdout", Text: line.slice(head.length) });
    }
    return EXIT.ok;
  }
  const decoder = new TextDecoder();
  let code: number = EXIT.ok;
  for await (const { stream, payload } of readLogFrames(body)) {
    if (stream === "error") {
      context.warn(decoder.decode(payload).trimEnd());
      code = EXIT.failed;
      continue;
    }
    const line = parseLogLine(decoder.decode(payload), true);
    printJson(context, {
      Time: line.timestamp,
      Service,
      Task: line.context.taskId,
      Node: names.node(line.context.nodeId),
      Stream: stream,
      ...(line.details ? { Details: line.details } : {}),
      Text: line.text,
    });
  }
  return code;
}

async function* terminalLines(body: AsyncIterable<Uint8Array>): AsyncIterable<string> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of body) {
    const lines = (rest + decoder.decode(chunk, { stream: true })).split(/(?<=\n)/);
    const last = lines.at(-1) ?? "";
    rest = last.endsWith("\n") || last.length > MAX_LINE ? "" : lines.pop() ?? "";
    yield* lines;
  }
  if (rest !== "") yield rest;
}
