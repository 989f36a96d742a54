import { type Duplex, writeAll } from "../base/duplex.ts";
import { FleetError } from "../base/errors.ts";
import { header, readAnswerHead } from "../base/http/head.ts";
import { encodeHead } from "../base/http/request.ts";
import { type ClientTls, tlsOptions } from "./client_tls.ts";

/** Size limit for the body of an error response, which is usually one sentence. */
const MAX_REFUSAL_BYTES = 64 * 1024;
const encoder = new TextEncoder();

/** The agent's address: a unix socket, or TLS on TCP. */
export interface AgentHost {
  readonly socket?: string;
  /** `https://name:port`; used when there is no socket. */
  readonly base: string;
  readonly tls?: ClientTls;
}

/** The agent accepted the upgrade; both directions are open. */
export interface UpgradedConnection {
  readonly kind: "open";
  readonly connection: Duplex;
  /** The first bytes of the stream, which were read together with the response headers. */
  readonly first: Uint8Array;
}
/** The agent answered with an error instead of upgrading. */
export interface Refusal {
  readonly kind: "refused";
  readonly status: number;
  readonly text: string;
}

/** Opens a connection without sending anything. @throws the connection's error */
export async function dial({ socket, base, tls }: AgentHost): Promise<Duplex> {
  if (socket !== undefined) return await Deno.connect({ transport: "unix", path: socket });
  const { hostname, port } = new URL(base);
  if (!tls) throw new FleetError("invalid", "TCP hosts need FLEET_CERT_PATH");
  return await Deno.connectTls({
    // A URL wraps an IPv6 address in brackets, but Deno.connectTls expects it without them.
    hostname: hostname.replace(/^\[(.*)\]$/, "$1"),
    port: Number(port || 443),
    ...tlsOptions(tls),
  });
}

/**
 * Sends an HTTP request that upgrades the connection to a raw two-way stream, as attach and exec do
 * in Docker's API.
 * @throws FleetError unavailable
 */
export async function requestUpgrade(
  connection: Duplex,
  path: string,
  body: unknown,
  token?: string,
): Promise<UpgradedConnection | Refusal> {
  const content = encoder.encode(JSON.stringify(body));
  const headers = Object.entries({
    Host: "docker",
    "Content-Type": "application/json",
    "Content-Length": `${content.length}`,
    Connection: "Upgrade",
    Upgrade: "tcp",
    ...(token === undefined ? {} : { Authorization: `Bearer ${token}` }),
  });
  await writeAll(connection, encodeHead({ method: "POST", target: path, headers }));
  await writeAll(connection, content);
  const head = await readAnswerHead(connection);
  if (!head) throw new FleetError("unavailable", "the connection ended before the agent answered");
  const { status, rest } = head;
  if (status === 101 || status === 200) return { kind: "open", connection, first: rest };
  const length = Number(header(head, "content-length") ?? MAX_REFUSAL_BYTES);
  const wanted = Math.min(length, MAX_REFUSAL_BYTES);
  return { kind: "refused", status, text: await readText(connection, rest, wanted) };
}

async function readText(connection: Duplex, start: Uint8Array, wanted: number): Promise<string> {
  const bytes = new Uint8Array(Math.max(wanted, start.length));
  bytes.set(start);
  let length = start.length;
  while (length < wanted) {
    const count = await connection.read(bytes.subarray(length));
    if (count === null) break;
    length += count;
  }
  return new TextDecoder().decode(bytes.subarray(0, length));
}
