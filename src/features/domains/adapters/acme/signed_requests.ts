import { Buffer } from "node:buffer";
import { createHash, createPrivateKey, type JsonWebKey, type KeyObject, sign } from "node:crypto";
import { fetchOutside, type OutsideRequest } from "@/src/adapters/outgoing/fetch_outside.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import type { Authority } from "../../model/certificate_order.ts";
import { maybeJson } from "@/src/base/parse_json.ts";

const TIMEOUT_MS = 30_000;
/**
 * Maximum number of attempts per request. An authority may reject a stale nonce; its response then
 * contains a fresh nonce for the next attempt.
 */
const MAX_ATTEMPTS = 5;
const MAX_RETRY_MS = 7 * 24 * 3_600_000;
const MAX_ANSWER_CHARS = 256 * 1024;

/** The URLs of an authority's endpoints (RFC 8555, 7.1.1). */
export interface Directory {
  readonly newNonce: string;
  readonly newAccount: string;
  readonly newOrder: string;
  /** The endpoint that suggests renewal times (RFC 9773). Some authorities do not provide it. */
  readonly renewalInfo?: string;
}

export interface Answer {
  readonly body: string;
  readonly headers: Headers;
}

/** An authority refused a request. */
export class AcmeError extends FleetError {
  /** The last part of the error's type (RFC 8555, 6.7), such as `rateLimited`. */
  readonly reason: string;
  /** How long to wait before the next request, if the authority says so. */
  readonly retryMs: number | undefined;

  constructor(reason: string, detail: string, retryMs: number | undefined) {
    super("unavailable", detail);
    this.reason = reason;
    this.retryMs = retryMs;
  }
}

/** Sends an account's signed requests to an authority (RFC 8555, 6). */
export class SignedRequests {
  readonly #key: KeyObject;
  readonly #authorities: readonly string[];
  readonly #client: Deno.HttpClient | undefined;
  readonly #signal: AbortSignal;
  readonly #userAgent: string;
  #nonce: string | undefined;
  /**
   * The account's URL, which identifies the account in each request. The request that creates the
   * account contains the public key instead.
   */
  account: string | undefined;

  constructor(
    keyPem: string,
    { root, userAgent = "fleet", signal }: Omit<Authority, "directory"> & {
      readonly signal: AbortSignal;
    },
  ) {
    this.#key = createPrivateKey(keyPem);
    this.#signal = signal;
    this.#userAgent = userAgent;
    this.#authorities = root === undefined ? [] : [root];
    this.#client = root === undefined ? undefined : Deno.createHttpClient({ caCerts: [root] });
  }

  close(): void {
    this.#client?.close();
  }

  async directory(address: string): Promise<Directory> {
    const directory = json((await this.get(address)).body) as unknown as Directory;
    if (directory.newNonce && directory.newAccount && directory.newOrder) return directory;
    throw new FleetError("invalid", `${address} is not an ACME directory`);
  }

  async get(address: string): Promise<Answer> {
    const answer = await this.#fetch(address, { method: "GET" });
    if (!answer.ok) throw refusal(answer);
    return answer;
  }

  /**
   * Sends a signed request. Without `payload`, the request only reads the object at `address`.
   * @throws AcmeError, FleetError unavailable
   */
  async post(directory: Directory, address: string, payload?: unknown): Promise<Answer> {
    for (let attempt = 1;; attempt++) {
      this.#nonce ??= await this.#newNonce(directory);
      const answer = await this.#fetch(address, {
        method: "POST",
        headers: { "content-type": "application/jose+json" },
        body: this.#signed(address, this.#nonce, payload),
      });
      this.#nonce = answer.headers.get("replay-nonce") ?? undefined;
      if (answer.ok) return answer;
      const error = refusal(answer);
      if (error.reason !== "badNonce" || attempt === MAX_ATTEMPTS) throw error;
    }
  }

  async #newNonce({ newNonce }: Directory): Promise<string> {
    const answer = await this.#fetch(newNonce, { method: "HEAD" });
    if (!answer.ok) throw refusal(answer);
    return answer.headers.get("replay-nonce") ?? "";
  }

  #signed(url: string, nonce: string, payload: unknown): string {
    const who = this.account === undefined ? { jwk: publicKey(this.#key) } : { kid: this.account };
    const head = text64(JSON.stringify({ alg: "ES256", nonce, url, ...who }));
    const body = payload === undefined ? "" : text64(JSON.stringify(payload));
    const signature = sign("sha256", Buffer.from(`${head}.${body}`), {
      key: this.#key,
      dsaEncoding: "ieee-p1363",
    });
    return JSON.stringify({
      protected: head,
      payload: body,
      signature: signature.toString("base64url"),
    });
  }

  async #fetch(address: string, init: OutsideRequest): Promise<Answer & { readonly ok: boolean }> {
    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(TIMEOUT_MS)]);
    try {
      const headers = { ...init.headers, "user-agent": this.#userAgent };
      const options = {
        ...init,
        headers,
        signal,
        authorities: this.#authorities,
        ...(this.#client ? { client: this.#client } : {}),
      };
      const response = await fetchOutside(address, options as OutsideRequest);
      const body = await response.text();
      if (body.length > MAX_ANSWER_CHARS) throw new Error("its answer is too long");
      return { ok: response.ok, body, headers: response.headers };
    } catch (error) {
      this.#signal.throwIfAborted();
      const host = URL.parse(address)?.host ?? address;
      throw new FleetError("unavailable", withCause(`${host} cannot be reached`, error));
    }
  }
}

export function json(text: string): Record<string, unknown> {
  const value = maybeJson(text);
  if (typeof value === "object" && value !== null) return value as Record<string, unknown>;
  throw new FleetError("unavailable", "the authority's answer is not JSON");
}

function refusal({ body, headers }: Answer): AcmeError {
  let problem: Record<string, unknown> = {};
  try {
    problem = json(body);
  } catch {
    // The body may not be JSON, for example if the error comes from an intermediate proxy.
  }
  const reason = String(problem["type"] ?? "").split(":").at(-1)!;
  return new AcmeError(reason, detailOf(problem) || "the authority refuses", retryMs(headers));
}

/** An authority's description of a problem and of its subproblems. */
export function detailOf(problem: unknown): string {
  const { detail = "", subproblems = [] } = (problem ?? {}) as {
    detail?: string;
    subproblems?: { detail?: string }[];
  };
  return [detail, ...subproblems.map((one) => one.detail ?? "")].filter(Boolean).join("; ");
}

/** Converts the Retry-After header, which holds seconds or a date, to milliseconds. */
export function retryMs(headers: Headers): number | undefined {
  const text = headers.get("retry-after");
  if (text === null) return undefined;
  const ms = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
  return ms >= 0 ? Math.min(ms, MAX_RETRY_MS) : undefined;
}

function publicKey(key: KeyObject): JsonWebKey {
  const { crv, kty, x, y } = key.export({ format: "jwk" });
  // The thumbprint requires this order of the fields.
  return { crv, kty, x, y } as JsonWebKey;
}

/** The thumbprint of an account's key (RFC 7638), which is part of every challenge response. */
export function thumbprintOf(keyPem: string): string {
  const text = JSON.stringify(publicKey(createPrivateKey(keyPem)));
  return createHash("sha256").update(text).digest("base64url");
}

export const text64 = (text: string | Uint8Array): string =>
  Buffer.from(text as string).toString("base64url");
