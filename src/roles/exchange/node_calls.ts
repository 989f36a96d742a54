import { FleetError } from "../../base/errors.ts";
import type { HttpAnswer } from "../../base/http/answer.ts";
import { resultLines } from "../../base/http/result_lines.ts";
import type { Infer } from "../../model/json.ts";
import {
  type CallProgress,
  decodeArgs,
  type NodeCall,
  type ResultOf,
} from "../../model/calls/node_call.ts";
import type { OwnAnswers } from "./node.ts";
import { assert } from "../../base/assert.ts";

/** A request that managers, or clients of the node's own socket, can send to a node. */
type Served = (
  query: URLSearchParams,
  signal: AbortSignal,
  measure?: Measure,
) => HttpAnswer | Promise<HttpAnswer>;
/** Runs `work`, and calls `tell` from time to time while it advances. */
type Measure = <T>(work: () => Promise<T>, tell: () => void) => Promise<T>;
export type NodeCalls = Readonly<Record<string, Served>>;

const PROGRESS_MS = 1_000;

export interface CallContext {
  /** Aborts when the caller has gone. */
  readonly signal: AbortSignal;
  readonly say: (progress: CallProgress) => void;
}

type Handler<C extends NodeCall> = (
  args: Infer<C["args"]>,
  context: CallContext,
) => ResultOf<C> | Promise<ResultOf<C>>;

/** Answers all calls of a table. A handler gets only arguments that have passed the row's schema. */
export function serveCalls<Table extends Readonly<Record<string, NodeCall>>>(
  table: Table,
  handlers: { readonly [Name in keyof Table]: Handler<Table[Name]> },
): NodeCalls {
  return Object.fromEntries(
    Object.keys(table).map((name: keyof Table) => [name, served(table[name], handlers[name])]),
  );
}

function served<C extends NodeCall>(call: C, handler: Handler<C>): Served {
  return async (query, signal, measure = (work) => work()) => {
    const run = async (context: CallContext) => await handler(decodeArgs(call, query), context);
    if (call.answer !== "bytes" && call.jsonBytes === undefined) {
      return resultLines((say, gone) =>
        measure(
          () => run({ say, signal: AbortSignal.any([signal, gone]) }),
          () => say({ Advanced: true }),
        )
      );
    }
    const result = await run({ signal, say: () => {} });
    if (call.answer === "bytes") {
      const body = result as AsyncIterable<Uint8Array>;
      return { status: 200, contentType: "application/octet-stream", body };
    }
    const body = ReadableStream.from([new TextEncoder().encode(JSON.stringify(result ?? null))]);
    return { status: 200, contentType: "application/json", body };
  };
}

/** Tells the caller every second how many bytes `work` has counted in all. */
export async function countingBytes<T>(
  say: CallContext["say"],
  work: (onBytes: (count: number) => void) => Promise<T>,
): Promise<{ result: T; Bytes: number }> {
  let Bytes = 0;
  const timer = setInterval(() => say({ Bytes }), PROGRESS_MS);
  try {
    return { result: await work((count) => void (Bytes += count)), Bytes };
  } finally {
    clearInterval(timer);
  }
}

export function answering(tables: readonly NodeCalls[], { measure, others }: {
  readonly measure?: Measure;
  /** Gets the calls that no table has. */
  readonly others?: OwnAnswers;
} = {}): OwnAnswers {
  const entries = tables.flatMap((table) => Object.entries(table));
  const calls = new Map(entries);
  assert(calls.size === entries.length, "two node calls have the same name");
  return {
    async answer(path, signal) {
      const [name = "", query = ""] = path.split("?", 2);
      const call = calls.get(name);
      if (call) return await call(new URLSearchParams(query), signal, measure);
      if (others) return await others.answer(path, signal);
      throw new FleetError("forbidden", `"${name}" is not a request that a node answers`);
    },
  };
}
