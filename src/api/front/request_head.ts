import { FleetError } from "../../base/errors.ts";
import { type Head, header, MAX_HEAD_BYTES, splitHead } from "../../base/http/head.ts";
import { encodeHead } from "../../base/http/request.ts";
import { hidesClusterPath, pathOf } from "./route_choice.ts";

const MAX_HEADERS = 200;

export interface RequestHead extends Pick<Head, "headers"> {
  readonly method: string;
  /** Path and query. */
  readonly target: string;
  readonly version: "1.0" | "1.1";
  /** Length of the head in bytes, including the blank line. */
  readonly length: number;
}

const REQUEST_LINE = /^([!#$%&'*+\-.^_`|~0-9A-Za-z]+) ([\x21-\x7e\xa0-\xff]+) HTTP\/(1\.[01])$/;

/**
 * Parses a complete head (RFC 9112) strictly. The engine parses it again, so anything that two
 * parsers could read differently is refused.
 * @throws FleetError invalid
 */
export function parseHead(bytes: Uint8Array): RequestHead {
  if (bytes.length > MAX_HEAD_BYTES) badRequest("the head is too long");
  const { firstLine, headers, isMalformed } = splitHead(bytes);
  const start = REQUEST_LINE.exec(firstLine);
  if (!start) badRequest("malformed request line");
  if (headers.length > MAX_HEADERS) badRequest("too many headers");
  if (isMalformed) badRequest("malformed header");
  let hasLength = false;
  let isChunked = false;
  for (const [name, value] of headers) {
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
