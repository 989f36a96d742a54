import { FleetError } from "../../base/errors.ts";
import type { HttpAnswer } from "../../base/http/answer.ts";
import { resultLines } from "../../base/http/result_lines.ts";
import type { OwnAnswers } from "./node.ts";
import { assert } from "../../base/assert.ts";

type Call<Result> = (query: URLSearchParams, signal: AbortSignal) => Result;

/** A request that managers, or clients of the node's own socket, can send to a node. */
export type NodeCall = Call<HttpAnswer | Promise<HttpAnswer>>;
export type NodeCalls = Readonly<Record<string, NodeCall>>;

/** A short call, which answers with JSON. */
export const jsonCall = (call: Call<unknown>): NodeCall => async (query, signal) => {
  const bytes = new TextEncoder().encode(JSON.stringify(await call(query, signal)));
  const body = (async function* () {
    yield bytes;
  })();
  return { status: 200, contentType: "application/json", body };
};

/** A call that may take long. Its answer begins at once, and ends with the result. */
export const longCall = (call: Call<Promise<unknown>>): NodeCall => (query, signal) =>
  resultLines(() => call(query, signal));

export function answering(tables: readonly NodeCalls[]): OwnAnswers {
  const entries = tables.flatMap((table) => Object.entries(table));
  const calls = new Map(entries);
  assert(calls.size === entries.length, "two node calls have the same name");
  return {
    async answer(path, signal) {
      const [name = "", query = ""] = path.split("?", 2);
      const call = calls.get(name);
      if (call) return await call(new URLSearchParams(query), signal);
      throw new FleetError("forbidden", `"${name}" is not a request that a node answers`);
    },
  };
}
