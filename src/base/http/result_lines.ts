import {
  type ErrorFacts,
  type ErrorKind,
  factsOf,
  FleetError,
  kindOf,
  messageOf,
} from "../errors.ts";
import { LineSplitter } from "../lines.ts";
import type { HttpAnswer } from "./answer.ts";

/** The maximum number of characters to buffer while waiting for the end of a line. */
const MAX_LINE = 4 * 1024 * 1024;

interface Line {
  readonly Progress?: unknown;
  readonly Result?: unknown;
  readonly Problem?: string;
  readonly Kind?: ErrorKind;
  readonly Facts?: ErrorFacts | undefined;
}

/**
 * Runs `work` and streams its progress as lines of JSON. The last line holds the result or the
 * error. The signal `gone` is aborted when the client cancels the response.
 */
export function resultLines(
  work: (say: (progress: unknown) => void, gone: AbortSignal) => Promise<unknown>,
): HttpAnswer {
  const reader = new AbortController();
  const encoder = new TextEncoder();
  const line = (value: Line) => encoder.encode(`${JSON.stringify(value)}\n`);
  const body = new ReadableStream<Uint8Array>({
    async start(controller) {
      let isOpen = true;
      const send = (value: Line) => {
        try {
          if (isOpen) controller.enqueue(line(value));
        } catch {
          // The client has cancelled the response.
          isOpen = false;
        }
      };
      await work((Progress) => send({ Progress }), reader.signal).then(
        (result) => send({ Result: result ?? null }),
        (error: unknown) =>
          send({ Problem: messageOf(error), Kind: kindOf(error), Facts: factsOf(error) }),
      );
      if (isOpen && !reader.signal.aborted) controller.close();
    },
    cancel: () => reader.abort(new FleetError("canceled", "the reader has gone")),
  });
  return { status: 200, contentType: "application/json", body };
}

/**
 * Reads a response written by {@link resultLines} and returns its result.
 * @throws FleetError the error that `work` threw, or unavailable if the response has no result
 */
export async function resultOf<T>(
  { body }: Pick<HttpAnswer, "body">,
  onProgress: (progress: unknown) => void = () => {},
  maxChars: number = MAX_LINE,
): Promise<T> {
  const lines = new LineSplitter({
    maxChars,
    tooLong: () => new FleetError("invalid", "the node's answer is too long"),
  });
  for await (const bytes of body) {
    for (const line of lines.take(bytes)) {
      const { Progress, Problem, Kind, Facts, Result } = JSON.parse(line) as Line;
      if (Progress !== undefined) onProgress(Progress);
      else if (Problem === undefined) return Result as T;
      else throw new FleetError(Kind ?? "unavailable", Problem, Facts && { facts: Facts });
    }
  }
  throw new FleetError("unavailable", "the node ended before it answered");
}
