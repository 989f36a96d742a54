/**
 * Encodes errors for Error and GoAway frames as JSON:
 * `{k: kind, m: message, s?: suspect, n?: isNotLeader}`.
 */
import { type ErrorKind, FleetError } from "../../base/errors.ts";
import { parseJson } from "../../base/parse_json.ts";
import { MAX_CONTROL_BYTES } from "./frame.ts";

const KINDS: Readonly<Record<ErrorKind, true>> = {
  "invalid": true,
  "not-found": true,
  "conflict": true,
  "out-of-sequence": true,
  "unauthorized": true,
  "forbidden": true,
  "unavailable": true,
  "unimplemented": true,
  "timeout": true,
  "canceled": true,
  "corrupt": true,
  "internal": true,
};

const MAX_SENTENCE_CHARS = MAX_CONTROL_BYTES / 8;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

export function encodeError(error: FleetError): Uint8Array {
  const m = error.message.slice(0, MAX_SENTENCE_CHARS);
  const { suspect: s, isNotLeader: n } = error.facts ?? {};
  return encoder.encode(JSON.stringify({ k: error.kind, m, s, n }));
}

/** Decodes an error from a peer. Never throws: a malformed payload yields an `internal` error. */
export function decodeError(payload: Uint8Array): FleetError {
  try {
    const value: unknown = parseJson(decoder.decode(payload));
    if (typeof value === "object" && value !== null && "k" in value && "m" in value) {
      const { k, m } = value;
      if (typeof k === "string" && Object.hasOwn(KINDS, k) && typeof m === "string") {
        const suspect = "s" in value && value.s === "clock" ? value.s : undefined;
        return new FleetError(k as ErrorKind, m.slice(0, MAX_SENTENCE_CHARS), {
          facts: { suspect, ...("n" in value && value.n === true && { isNotLeader: true }) },
        });
      }
    }
  } catch { /* The payload is not JSON: return the error below. */ }
  return new FleetError("internal", "the other side failed with an unreadable reason");
}
