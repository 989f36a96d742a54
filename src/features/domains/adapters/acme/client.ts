import { createHash } from "node:crypto";
import { pause } from "@/src/base/abortable.ts";
import { FleetError } from "@/src/base/errors.ts";
import { newKey } from "@/src/adapters/crypto/x509.ts";
import { checkChain, renewalId, requestHost } from "@/src/adapters/crypto/domain_certificate.ts";
import type { Account, Authority, Order, Ordered } from "../../model/certificate_order.ts";
import {
  AcmeError,
  type Answer,
  detailOf,
  type Directory,
  json,
  retryMs,
  SignedRequests,
  text64,
  thumbprintOf,
} from "./signed_requests.ts";

const LOOK_MS = 1_000;
const MAX_LOOK_MS = 15_000;
/** How long a certificate authority may take to validate a host name or to issue a certificate. */
const PATIENCE_MS = 5 * 60_000;

type Json = Readonly<Record<string, unknown>>;

/** Creates this cluster's account at an ACME authority. @throws FleetError */
export async function register(
  { directory: address, ...access }: Authority,
  email: string | undefined,
  signal: AbortSignal,
): Promise<Account> {
  const { keyPem } = newKey();
  const requests = new SignedRequests(keyPem, { ...access, signal });
  try {
    const directory = await requests.directory(address);
    const { headers } = await requests.post(directory, directory.newAccount, {
      termsOfServiceAgreed: true,
      ...(email === undefined ? {} : { contact: [`mailto:${email}`] }),
    });
    const url = headers.get("location");
    if (!url) throw new FleetError("unavailable", "the authority did not say where the account is");
    return { Authority: address, Key: keyPem, URL: url, Thumbprint: thumbprintOf(keyPem) };
  } finally {
    requests.close();
  }
}

/**
 * Replaces or removes an account's contact email address (RFC 8555, 7.3.2).
 * @throws AcmeError, FleetError
 */
export async function setContact(
  { directory: address, ...access }: Authority,
  account: Account,
  email: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const requests = new SignedRequests(account.Key, { ...access, signal });
  requests.account = account.URL;
  try {
    const contact = email === undefined ? [] : [`mailto:${email}`];
    await requests.post(await requests.directory(address), account.URL, { contact });
  } finally {
    requests.close();
  }
}

/**
 * Orders a certificate for one host (RFC 8555, 7.4). Uses the DNS challenge if `setRecord` is
 * given, otherwise the HTTP challenge. The cluster's proxies answer the HTTP challenge on their
 * own, from the challenge's token and the account's thumbprint.
 * @throws AcmeError, FleetError
 */
export async function order(
  { authority, account, host, replaces, setRecord }: Order,
  signal: AbortSignal,
): Promise<Ordered> {
  const requests = new SignedRequests(account.Key, { ...authority, signal });
  requests.account = account.URL;
  try {
    const directory = await requests.directory(authority.directory);
    const post = (address: string, payload?: unknown) => requests.post(directory, address, payload);
    const old = directory.renewalInfo && replaces ? renewalId(replaces) : undefined;
    const wanted = { identifiers: [{ type: "dns", value: host }] };
    const place = (more = {}) => post(directory.newOrder, { ...wanted, ...more });
    const placed = old === undefined ? await place() : await place({ replaces: old })
      .catch((error: unknown) => {
        // Retry without `replaces`. The authority rejects that field if the old certificate has
        // already been replaced, or was issued by a different authority.
        const mayRetry = error instanceof AcmeError && error.reason !== "rateLimited" &&
          !error.retryMs;
        if (mayRetry) return place();
        throw error;
      });
    const address = placed.headers.get("location") ?? "";
    const { authorizations = [], finalize } = json(placed.body) as {
      authorizations?: string[];
      finalize?: string;
    };
    for (const each of authorizations) await prove(each, { post, account, setRecord, signal });
    await untilState(() => post(address), "ready", signal);
    const { key, csr } = requestHost(host);
    await post(String(finalize), { csr: text64(csr) });
    const { certificate } = await untilState(() => post(address), "valid", signal);
    const chain = (await post(String(certificate))).body;
    const { fromMs, untilMs } = checkChain(chain, key, host);
    const renewMs = await plannedRenewal(requests, directory, chain);
    return { chain, key, fromMs, untilMs, ...(renewMs === undefined ? {} : { renewMs }) };
  } finally {
    requests.close();
  }
}

/**
 * Asks the authority when to renew a certificate. Resolves to a time in epoch milliseconds, or to
 * undefined if the authority suggests none.
 * @throws FleetError
 */
export async function renewalTime(
  { directory: address, ...access }: Authority,
  account: Account,
  chain: string,
  signal: AbortSignal,
): Promise<number | undefined> {
  const requests = new SignedRequests(account.Key, { ...access, signal });
  try {
    return await plannedRenewal(requests, await requests.directory(address), chain);
  } finally {
    requests.close();
  }
}

/**
 * Picks a random time to renew a certificate, within the renewal window that the authority suggests
 * (RFC 9773, 4.2). The result is in epoch milliseconds.
 */
async function plannedRenewal(
  requests: SignedRequests,
  { renewalInfo }: Directory,
  chain: string,
): Promise<number | undefined> {
  const id = renewalInfo === undefined ? undefined : renewalId(chain);
  if (id === undefined) return undefined;
  const answer = await requests.get(`${renewalInfo!.replace(/\/$/, "")}/${id}`).catch(() => null);
  const { start, end } = (answer ? json(answer.body)["suggestedWindow"] ?? {} : {}) as {
    start?: string;
    end?: string;
  };
  const [from, to] = [Date.parse(start ?? ""), Date.parse(end ?? "")];
  return from <= to ? from + Math.random() * (to - from) : undefined;
}

interface Proof {
  readonly post: (address: string, payload?: unknown) => Promise<Answer>;
  readonly account: Account;
  readonly setRecord: Order["setRecord"];
  readonly signal: AbortSignal;
}

async function prove(
  address: string,
  { post, account, setRecord, signal }: Proof,
): Promise<void> {
  const { status, identifier, challenges = [] } = json((await post(address)).body) as {
    status?: string;
    identifier?: { value: string };
    challenges?: { type: string; url: string; token: string }[];
  };
  if (status === "valid") return;
  const kind = setRecord ? "dns-01" : "http-01";
  const challenge = challenges.find(({ type }) => type === kind);
  if (!challenge) {
    throw new FleetError("invalid", `the authority does not check ${identifier?.value} by ${kind}`);
  }
  const answer = `${challenge.token}.${account.Thumbprint}`;
  const remove = await setRecord?.(
    `_acme-challenge.${identifier?.value}`,
    createHash("sha256").update(answer).digest("base64url"),
  );
  try {
    await post(challenge.url, {});
    await untilState(() => post(address), "valid", signal);
  } finally {
    // Ignore a failure to remove the TXT record. A leftover record does no harm, so it must not
    // fail the order.
    await remove?.().catch(() => {});
  }
}

/**
 * Polls `look` until the response has the status `wanted`.
 * @throws FleetError conflict, with the authority's reason, if the status is `invalid`
 * @throws FleetError timeout after {@link PATIENCE_MS}
 */
async function untilState(
  look: () => Promise<Answer>,
  wanted: string,
  signal: AbortSignal,
): Promise<Json> {
  const untilMs = Date.now() + PATIENCE_MS;
  for (;;) {
    const answer = await look();
    const object = json(answer.body);
    const { status } = object;
    if (status === wanted) return object;
    if (status === "invalid") throw new FleetError("conflict", reasonOf(object));
    if (Date.now() > untilMs) {
      throw new FleetError("timeout", "the authority took more than 5 minutes");
    }
    await pause(Math.min(retryMs(answer.headers) ?? LOOK_MS, MAX_LOOK_MS), signal);
    signal.throwIfAborted();
  }
}

function reasonOf({ error, challenges }: Json): string {
  const failed = (challenges as { error?: unknown }[] | undefined)?.find((one) => one.error);
  return detailOf(error ?? failed?.error) || "the authority could not check the name";
}
