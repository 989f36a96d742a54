/**
 * Declares node calls: both sides share one row of a {@link callTable}. The call travels as the
 * path `name?argument=value`, and the answer is plain JSON, a stream of bytes, or lines of progress
 * that end with the result.
 */
import * as v from "valibot";
import { FleetError } from "../../base/errors.ts";
import { maybeJson } from "../../base/parse_json.ts";
import { bool, decode, type Infer, obj, opt, str, uint } from "../json.ts";

/** The declaration of one call. */
interface Row {
  /** Each field is a parameter of the query. Texts travel as they are, other values as JSON. */
  readonly args: v.GenericSchema & { readonly entries: v.ObjectEntries };
  /** Set if all arguments travel as JSON in the parameter `request`. */
  readonly isPacked?: true;
  /** `bytes` is a stream, which the caller reads. */
  readonly answer: v.GenericSchema | "bytes";
  /**
   * Set if the answer is plain JSON, to its maximum size. Otherwise the answer is lines of progress
   * and then a result, as `resultLines` writes them.
   */
  readonly jsonBytes?: number;
  /** The maximum length of the result line, if it differs from the usual limit. */
  readonly resultChars?: number;
  /** Set if the answer keeps its control characters, so that the caller must not print it. */
  readonly isVerbatim?: true;
  /** Set if the call's route of the API is no `GET`. */
  readonly method?: "POST";
  /** The time limit of the whole call; for `bytes`, until the stream begins. */
  readonly timeoutMs: number;
  /** The time limit between two lines of progress. */
  readonly silenceMs?: number;
}

export interface NodeCall extends Row {
  readonly name: string;
}

/** Declares calls by their names on the wire. */
export function callTable<const Rows extends Record<string, Row>>(
  rows: Rows,
): { readonly [Name in keyof Rows]: Rows[Name] & Omit<NodeCall, keyof Row> } {
  const named = Object.entries(rows).map(([name, row]) => [name, { ...row, name }]);
  return Object.fromEntries(named);
}

/** A value before JSON drops its undefined fields. */
type Unsent<T> = T extends readonly (infer Item)[] ? readonly Unsent<Item>[]
  : T extends object
    ? { readonly [K in keyof T]: Unsent<T[K]> | (undefined extends T[K] ? undefined : never) }
  : T;
export type Sendable<S extends v.GenericSchema> = Unsent<v.InferInput<S>>;

export type ArgsOf<C extends NodeCall> = Sendable<C["args"]>;
export type AnswerOf<C extends NodeCall> = C["answer"] extends v.GenericSchema ? Infer<C["answer"]>
  : AsyncIterable<Uint8Array>;
/** What a node's handler returns. */
export type ResultOf<C extends NodeCall> = C["answer"] extends v.GenericSchema
  ? Sendable<C["answer"]>
  : AsyncIterable<Uint8Array>;

/**
 * A line of progress. `Bytes` counts the bytes done so far, and `Reached` names a step that the
 * node has reached. A line with `Advanced` has no other field. It only says that the work has moved
 * on since the last such line.
 */
export const CallProgress = obj({ Bytes: opt(uint), Reached: opt(str), Advanced: opt(bool) });
export type CallProgress = Infer<typeof CallProgress>;

/** No time limit, for work that grows with the data. Only the caller's signal ends such a call. */
export const UNLIMITED = Infinity;
export const noArgs = obj({});
/** The answer of a call that only succeeds or fails. */
export const noAnswer = v.pipe(v.unknown(), v.transform((): void => {}));
/** A value that may be null or missing, and then becomes the default. */
export const maybe = v.nullish;

/** The schema of a report for people, whose fields differ between versions. Any object passes. */
export const reportOf = <T extends object>() => v.custom<T>((value) => typeof value === "object");

/** Adds a check to a schema. `check` refuses a value by throwing an error with its own message. */
export function withCheck<S extends v.GenericSchema>(
  schema: S,
  check: (value: v.InferOutput<S>) => void,
) {
  return v.pipe(
    schema,
    v.transform((value: v.InferOutput<S>) => {
      check(value);
      return value;
    }),
  );
}

/** A text that passes `test`. The refusal is the text and then `complaint`. */
export const textThat = (test: (text: string) => boolean, complaint: string) =>
  withCheck(str, (text) => {
    if (!test(text)) throw new FleetError("invalid", `"${text}" ${complaint}`);
  });

/** The call as the path of a request to the node. */
export function encodeCall<C extends NodeCall>(call: C, args: ArgsOf<C>): string {
  const parameters = call.isPacked ? { request: args } : args as object;
  const pairs = Object.entries(parameters)
    .filter(([, value]) => value !== undefined && value !== null)
    .map(([key, value]) => [key, typeof value === "string" ? value : JSON.stringify(value)]);
  return pairs.length === 0 ? call.name : `${call.name}?${new URLSearchParams(pairs)}`;
}

/**
 * Reads a call's arguments on the node. Unknown parameters are ignored, because the caller may be
 * newer.
 * @throws FleetError invalid
 */
export function decodeArgs<C extends NodeCall>(call: C, query: URLSearchParams): Infer<C["args"]> {
  const raw = call.isPacked
    ? maybeJson(query.get("request") ?? "{}")
    : parseParameters(call, query);
  return decode<C["args"]>(call.args, raw, "request");
}

function parseParameters(call: NodeCall, query: URLSearchParams): Record<string, unknown> {
  const values: Record<string, unknown> = {};
  for (const [name, schema] of Object.entries(call.args.entries)) {
    values[name] = parseParameter(schema, query.get(name));
  }
  return values;
}

/** The schema of one argument. An optional argument has its real schema in `wrapped`. */
type Field = { readonly type: string; readonly wrapped?: Field };

/** Converts a parameter's text to the type of its schema. `null` stands for a missing value. */
function parseParameter({ type, wrapped }: Field, text: string | null): unknown {
  if (wrapped) return parseParameter(wrapped, text);
  if (text === null || type === "string" || type === "picklist") return text;
  if (type === "boolean") return text === "true";
  if (text === "") return null;
  return maybeJson(text) ?? text;
}
