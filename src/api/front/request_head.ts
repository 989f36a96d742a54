import { FleetError } from "../../base/errors.ts";
import { encodeHead } from "../../base/http/request.ts";
import { hidesClusterPath, pathOf } from "./route_choice.ts";

/**
 * Size limit for a request's line and headers. No real client sends this much, so a longer head is
 * an attack or an accident.
 */
export const MAX_HEAD_BYTES = 64 * 1024;
const MAX_HEADERS = 200;

export interface RequestHead {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly version: "1.0" | "1.1";
  /** The headers in the order in which they were sent, with lower-case names. */
  readonly headers: readonly (readonly [string, string])[];
  /** Length of the head in bytes, including the blank line. */
  readonly length: number;
}

const REQUEST_LINE = /^([!#$%&'*+\-.^_`|~0-9A-Za-z]+) ([\x21-\x7e\xa0-\xff]+) HTTP\/(1\.[01])\r\n/;
/** A name, a colon and a value without control characters, except the tab. */
const HEADER_LINE = /[!#$%&'*+\-.^_`|~0-9A-Za-z]+:[\t\x20-\xff]*\r\n/y;
/** Bytes per call of `String.fromCharCode`, whose number of arguments is limited. */
const TEXT_PART_BYTES = 8 * 1024;

/**
 * Returns the offset just after the blank line that ends the head, or -1 if there is none. Skips
 * the first `seen` bytes, which an earlier call has searched.
 */
export function headEnd(bytes: Uint8Array, seen = 0): number {
  for (let i = Math.max(3, seen); i < bytes.length; i++) {
    if (bytes[i] === 10 && bytes[i - 1] === 13 && bytes[i - 2] === 10 && bytes[i - 3] === 13) {
      return i + 1;
    }
  }
  return -1;
}

/**
 * Parses a complete head (RFC 9112) strictly. The engine parses it again, so anything that two
 * parsers could read differently is refused.
 * @throws FleetError invalid
 */
export function parseHead(bytes: Uint8Array): RequestHead {
  if (bytes.length > MAX_HEAD_BYTES) badRequest("the head is too long");
  const text = oneCharPerByte(bytes);
  const start = REQUEST_LINE.exec(text);
  if (!start) badRequest("malformed request line");
  const headers: (readonly [string, string])[] = [];
  let hasLength = false;
  let isChunked = false;
  for (let at = start[0].length; at < text.length - 2; at = HEADER_LINE.lastIndex) {
    if (headers.length === MAX_HEADERS) badRequest("too many headers");
    HEADER_LINE.lastIndex = at;
    if (!HEADER_LINE.test(text)) badRequest("malformed header");
    const colon = text.indexOf(":", at);
    const name = text.slice(at, colon).toLowerCase();
    const value = withoutBlanks(text, colon + 1, HEADER_LINE.lastIndex - 2);
    headers.push([name, value]);
    if (name === "content-length") {
      if (hasLength || !/^\d{1,15}$/.test(value)) badRequest("malformed Content-Length");
      hasLength = true;
    } else if (name === "transfer-encoding") {
      if (isChunked || value.toLowerCase() !== "chunked") {
        badRequest("unsupported Transfer-Encoding");
      }
      isChunked = true;
    }
  }
  if (isChunked && start[3] === "1.0") badRequest("Transfer-Encoding in HTTP/1.0");
  if (hasLength && isChunked) badRequest("both Content-Length and Transfer-Encoding");
  return {
    method: start[1]!,
    target: checkedTarget(originForm(start[2]!)),
    version: start[3] as "1.0" | "1.1",
    headers,
    length: bytes.length,
  };
}

/**
 * A part of `text` without the spaces and tabs around it. `trim` would also remove the byte 0xa0,
 * with which letters such as "à" end in UTF-8.
 */
function withoutBlanks(text: string, from: number, to: number): string {
  while (from < to && (text[from] === " " || text[from] === "\t")) from++;
  while (to > from && (text[to - 1] === " " || text[to - 1] === "\t")) to--;
  return text.slice(from, to);
}

/**
 * Reads each byte as the character with the same code, so that {@link engineHead} gives the same
 * bytes back. The platform's "latin1" decoder is Windows-1252, which changes 27 of them.
 */
function oneCharPerByte(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += TEXT_PART_BYTES) {
    const part = bytes.length > TEXT_PART_BYTES ? bytes.subarray(at, at + TEXT_PART_BYTES) : bytes;
    text += String.fromCharCode.apply(null, part as unknown as number[]);
  }
  return text;
}

/**
 * Shortens `http://host/path` to `/path`. A server must accept both (RFC 9112, section 3.2.2), and
 * Deno's fetch sends the long form over a unix socket.
 */
function originForm(target: string): string {
  if (target.startsWith("/")) return target;
  const path = /^https?:\/\/[^/?#]*(.*)$/i.exec(target)?.[1];
  if (path === undefined) return target;
  return path.startsWith("/") ? path : `/${path}`;
}

/**
 * Refuses percent signs in the part of the path that decides whether fleet or the engine handles
 * the request. Otherwise fleet would pass `/%73warm` on to the engine, which would decode it as
 * `/swarm` and act on its own swarm mode.
 * @throws FleetError invalid
 */
function checkedTarget(target: string): string {
  if (!target.startsWith("/") && target !== "*") badRequest("malformed target");
  if (hidesClusterPath(target)) badRequest("malformed API version: write it like /v1.41");
  if (!target.includes("%")) return target;
  const path = pathOf(target);
  const [, first = "", second = ""] = path.split("/");
  if (first.includes("%") || (/^v[\d.]/.test(first) && second.includes("%"))) {
    badRequest("malformed path");
  }
  try {
    decodeURIComponent(path);
  } catch {
    badRequest("malformed percent sign in the path");
  }
  return target;
}

export function badRequest(what: string): never {
  throw new FleetError("invalid", `bad HTTP request: ${what}`);
}

export function header(head: RequestHead, name: string): string | undefined {
  for (const pair of head.headers) if (pair[0] === name) return pair[1];
  return undefined;
}

/**
 * The request head to forward to the engine. Sets `Connection: close`, unless the request upgrades
 * the connection. The client must then reconnect for its next request, so that request passes
 * through fleet again instead of going straight to the engine.
 */
export function engineHead(head: RequestHead): Uint8Array {
  const upgrade = header(head, "upgrade") !== undefined;
  const headers = upgrade ? head.headers : [
    ...head.headers.filter(([name]) => name !== "connection" && name !== "keep-alive"),
    ["connection", "close"] as const,
  ];
  return encodeHead({ ...head, headers });
}
