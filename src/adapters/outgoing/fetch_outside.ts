import type { ConnectionOptions } from "node:tls";
import { abortable } from "../../base/abortable.ts";
import { writeAll } from "../../base/duplex.ts";
import { messageOf } from "../../base/errors.ts";
import { readAnswer } from "../../base/http/answer.ts";
import { encodeHead } from "../../base/http/request.ts";
import { TlsDuplex } from "../api_tls/tls_duplex.ts";
import { installedTrust } from "./self_signed.ts";

const MAX_REDIRECTS = 10;
const REDIRECTS = [301, 302, 303, 307, 308];
const WITHOUT_BODY = [204, 205, 304];

export interface OutsideRequest extends RequestInit {
  /** No stream, because the request can be sent twice. */
  readonly body?: string | URLSearchParams | null;
  readonly client?: Deno.HttpClient;
  /** The certificates that `client` trusts beside the machine's, in PEM. */
  readonly authorities?: readonly string[];
  /** The certificate and key that `client` shows. */
  readonly identity?: { readonly cert: string; readonly key: string };
}

/**
 * `fetch` for a server that a person has configured. If `fetch` refuses the server's certificate and
 * that very certificate is installed, the request goes over a direct connection of its own.
 */
export async function fetchOutside(
  url: string | URL,
  init: OutsideRequest = {},
  redirects = 0,
): Promise<Response> {
  const target = new URL(url);
  const host = bareHost(target);
  let trust;
  try {
    return await fetch(url, init);
  } catch (error) {
    if (!isCertificateRefused(error)) throw error;
    if (target.protocol === "https:") trust = await installedTrust(host, init.authorities);
    if (!trust && !messageOf(error).includes("CaUsedAsEndEntity")) throw error;
  }
  if (!trust) {
    throw new Error(
      `its certificate is self-signed: install it on this machine, and check that it names ${host} and has not expired`,
    );
  }
  const answer = await fetchDirectly(target, init, { ...trust, ...init.identity });
  const location = REDIRECTS.includes(answer.status) && answer.headers.get("location");
  if (!location || init.redirect === "manual") return answer;
  await answer.body?.cancel();
  if (init.redirect === "error" || redirects === MAX_REDIRECTS) {
    throw new Error("it redirects too often");
  }
  const next = new URL(location, target);
  const headers = new Headers(init.headers);
  if (next.origin !== target.origin) headers.delete("authorization");
  const becomesGet = answer.status < 307 && init.method === "POST";
  const changed = becomesGet ? { method: "GET", body: null } : {};
  return await fetchOutside(next, { ...init, headers, ...changed }, redirects + 1);
}

/** Whether `fetch` has failed because it does not trust the server's certificate. */
export const isCertificateRefused = (error: unknown): boolean =>
  messageOf(error).includes("invalid peer certificate");

/** An IPv6 address has brackets in a URL. */
const bareHost = ({ hostname }: URL): string => hostname.replace(/^\[|\]$/g, "");

/** Sends one request over a TLS connection of its own, without a proxy. It follows no redirect. */
export async function fetchDirectly(
  url: URL,
  init: OutsideRequest,
  trust: ConnectionOptions,
): Promise<Response> {
  const { host, port, pathname, search, username, password, origin } = url;
  const options = { ...trust, host: bareHost(url) };
  const request = new Request(origin, init);
  const { method, signal } = request;
  const body = await request.bytes();
  const headers = new Headers({ "user-agent": "fleet", ...Object.fromEntries(request.headers) });
  headers.set("host", host);
  headers.set("connection", "close");
  if (!["GET", "HEAD"].includes(method)) headers.set("content-length", String(body.length));
  if (username || password) {
    const login = new TextEncoder().encode(decodeURIComponent(`${username}:${password}`));
    headers.set("authorization", `Basic ${login.toBase64()}`);
  }
  const head = encodeHead({ method, target: pathname + search, headers: [...headers] });
  const plain = await Deno.connect({ hostname: options.host, port: Number(port || 443), signal });
  const connection = new TlsDuplex(plain, { client: options });
  try {
    await abortable(connection.secured, signal);
    for (const bytes of [head, body]) await abortable(writeAll(connection, bytes), signal);
    const answer = await readAnswer(connection, signal, "the server");
    const headers = answer.headers.map(([name, value]): [string, string] => [name, value]);
    const facts = { status: answer.status, headers };
    if (method === "HEAD" || WITHOUT_BODY.includes(answer.status)) {
      connection.close();
      return new Response(null, facts);
    }
    const pieces = answer.body[Symbol.asyncIterator]();
    const stream = new ReadableStream<Uint8Array>({
      async pull(stream) {
        const { done, value } = await pieces.next();
        if (done) stream.close();
        else stream.enqueue(value);
      },
      cancel: () => connection.close(),
    });
    return new Response(stream, facts);
  } catch (error) {
    connection.close();
    throw error;
  }
}
