import type { Context } from "hono";
import { giveTurn } from "../../base/abortable.ts";
import { ownValue } from "../../base/own_value.ts";
import { FleetError } from "../../base/errors.ts";
import { parseJson, parseJsonInTurns } from "../../base/parse_json.ts";
import { decodeWithoutNulls, type Infer, withNamesOf, withoutNulls } from "../../model/json.ts";
import { withSafeIntegers } from "../../model/services/long_numbers.ts";
import type { GenericSchema } from "valibot";
import { MAX_BODY_VALUES } from "../body_limits.ts";
import { targetOf } from "../engine_fetch.ts";
import { compareVersions } from "../engine_words.ts";

/**
 * Parses a boolean parameter leniently, as Docker does. An empty value, `0`, `no`, `false` and
 * `none` mean false; anything else means true.
 */
export function looseBoolean(context: Context, name: string): boolean {
  const value = (context.req.query(name) ?? "").trim().toLowerCase();
  return !["", "0", "no", "false", "none"].includes(value);
}

/**
 * Parses a boolean parameter, which defaults to false.
 * @throws FleetError invalid if the value is not a boolean
 */
export function strictBoolean(context: Context, name: string): boolean {
  const value = context.req.query(name);
  if (value === undefined || value === "") return false;
  if (/^(1|t|true)$/i.test(value)) return true;
  if (/^(0|f|false)$/i.test(value)) return false;
  throw new FleetError("invalid", `invalid boolean value for ${name}: "${value}"`);
}

/** Whether the request's API version is `version` or newer; no version prefix means the newest. */
export function isAtLeast(context: Context, version: string): boolean {
  const [, asked] = /^\/v(\d+\.\d+)\//.exec(targetOf(context)) ?? [];
  return asked === undefined || compareVersions(asked, version) >= 0;
}

/** The object version that an update is based on. @throws FleetError invalid */
export function versionOf(context: Context, kind: string): number {
  const value = context.req.query("version") ?? "";
  if (!/^\d{1,20}$/.test(value)) {
    throw new FleetError("invalid", `invalid ${kind} version '${value}': it must be a number`);
  }
  return Math.min(Number(value), Number.MAX_SAFE_INTEGER);
}

/** With a longer body, each step of the decoding can take a large part of a second. */
const LONG_BODY_CHARS = 1024 * 1024;

/** The decoded body. @throws FleetError invalid, with the path of the wrong field */
export async function bodyOf<S extends GenericSchema>(
  context: Context,
  schema: S,
  what: string,
): Promise<Infer<S>> {
  return await decodeBody(context, await context.req.text(), schema, what);
}

/** Like {@link bodyOf}, for a body with one of Swarm's specs, whose integers can have 64 bits. */
export async function specBodyOf<S extends GenericSchema>(
  context: Context,
  schema: S,
  what: string,
): Promise<{ body: Infer<S>; warnings: readonly string[] }> {
  const { json, warnings } = withSafeIntegers(await context.req.text());
  return { body: await decodeBody(context, json, schema, what), warnings };
}

async function decodeBody<S extends GenericSchema>(
  context: Context,
  text: string,
  schema: S,
  what: string,
): Promise<Infer<S>> {
  const type = context.req.header("content-type");
  if (text !== "" && type !== undefined && !/^application\/json\s*(;|$)/i.test(type)) {
    throw new FleetError(
      "invalid",
      `unsupported Content-Type header (${type}): must be 'application/json'`,
    );
  }
  if (text.trim() === "") throw new FleetError("invalid", "got EOF while reading request body");
  const isLong = text.length > LONG_BODY_CHARS;
  let value: unknown;
  try {
    value = await parseJsonInTurns(text, MAX_BODY_VALUES);
  } catch (error) {
    if (error instanceof FleetError) throw error;
    throw new FleetError(
      "invalid",
      `invalid JSON: ${error instanceof Error ? error.message : error}`,
    );
  }
  if (Array.isArray(value)) {
    throw new FleetError("invalid", `${what}: expected an object, got a list`);
  }
  if (isLong) await giveTurn();
  const named = withNamesOf(schema, value);
  if (isLong) await giveTurn();
  const present = withoutNulls(named);
  if (isLong) await giveTurn();
  const decoded = decodeWithoutNulls(schema, present, what);
  if (isLong) await giveTurn();
  return decoded;
}

/**
 * The `filters` parameter, `{"key":["value"]}` or `{"key":{"value":true}}`.
 * @throws FleetError invalid for other formats, and for filters that are not in `keys`
 */
export function filtersOf(
  context: Context,
  keys: readonly string[],
): ReadonlyMap<string, readonly string[]> {
  const text = context.req.query("filters");
  const filters = new Map<string, readonly string[]>();
  if (!text) return filters;
  let value: unknown;
  try {
    value = parseJson(text);
  } catch {
    throw new FleetError("invalid", "invalid filter: not JSON");
  }
  if (value === null) return filters;
  if (typeof value !== "object" || Array.isArray(value)) {
    throw new FleetError("invalid", "invalid filter");
  }
  for (const [key, given] of Object.entries(value)) {
    if (!keys.includes(key)) throw new FleetError("invalid", `invalid filter '${key}'`);
    const values = Array.isArray(given) ? given : chosen(given);
    if (!values?.every((item) => typeof item === "string")) {
      throw new FleetError("invalid", `invalid filter '${key}'`);
    }
    // Docker ignores a filter without values, such as `{"name":[]}`.
    if (Object.keys(given).length > 0) filters.set(key, values as string[]);
  }
  return filters;
}

/** The values of a filter in the form `{"value":true}`; undefined for other forms. */
function chosen(given: unknown): string[] | undefined {
  if (typeof given !== "object" || given === null) return undefined;
  const entries = Object.entries(given);
  if (!entries.every(([, on]) => typeof on === "boolean")) return undefined;
  return entries.filter(([, on]) => on).map(([name]) => name);
}

/** Whether a label filter (`key` or `key=value`) matches. */
export function labelMatches(
  labels: Readonly<Record<string, string>> | undefined,
  filter: string,
): boolean {
  const at = filter.indexOf("=");
  if (at < 0) return ownValue(labels, filter) !== undefined;
  return ownValue(labels, filter.slice(0, at)) === filter.slice(at + 1);
}

/** Filters whose values must all match, as in Docker. */
const LABELS: ReadonlySet<string> = new Set(["label", "node.label"]);

/**
 * Whether an object passes the filters: every key must match. One matching value per key is enough,
 * except for labels, where all values must match. Keys that have no test function are ignored.
 */
export function passes<T>(
  object: T,
  filters: ReadonlyMap<string, readonly string[]>,
  tests: Readonly<Record<string, (object: T, value: string) => boolean>>,
): boolean {
  for (const [key, values] of filters) {
    const test = ownValue(tests, key);
    if (!test) continue;
    const matches = (value: string) => test(object, value);
    if (!(LABELS.has(key) ? values.every(matches) : values.some(matches))) return false;
  }
  return true;
}

/** A parameter as it was sent. */
export const plainText = (context: Context, name: string): string | undefined =>
  context.req.query(name);

/** @throws FleetError invalid unless the value is missing, or a number from 0 up */
export function plainNumber(context: Context, name: string): number | undefined {
  const text = context.req.query(name);
  if (text === undefined || text === "") return undefined;
  const value = Number(text);
  if (Number.isFinite(value) && value >= 0) return value;
  throw new FleetError("invalid", `${name}: "${text}" is not a number`);
}
