import { fetchOutside, type OutsideRequest } from "../outgoing/fetch_outside.ts";
import { causeSuffix, FleetError, messageOf, withCause } from "../../base/errors.ts";
import { maybeJson } from "../../base/parse_json.ts";
import { readText } from "../../base/read_text.ts";
import type { ExternalSignRequest } from "../../core/pki/certificates.ts";
import { unpemAll } from "../crypto/pem.ts";

/** One signing server, as given by `--external-ca`. */
export interface ExternalCaSpec {
  readonly URL?: string;
  /**
   * The `profile` and `label` options to send with each signing request. A profile set in
   * {@link ExternalSignRequest} takes precedence.
   */
  readonly Options?: Readonly<Record<string, string>>;
  readonly CACert?: string;
}

/** The time limit for one CA's answer, as in SwarmKit; after it, the next CA is tried. */
const TIMEOUT_MS = 5_000;
/** Size limit for a response. A certificate with its chain takes only a few kilobytes. */
const MAX_ANSWER_BYTES = 256 * 1024;

export interface ClientCredentials {
  readonly certPem: string;
  readonly keyPem: string;
}

/**
 * Tries each CA in turn until one signs the request, and resolves to the signed certificate in PEM.
 * Uses the cfssl protocol (`POST …/api/v1/cfssl/sign`), with this node's certificate as the client
 * certificate.
 * @throws FleetError unavailable, naming each CA and why it did not sign
 */
export async function signExternally(
  cas: readonly ExternalCaSpec[],
  trustPem: string,
  credentials: ClientCredentials,
  request: ExternalSignRequest,
): Promise<string> {
  const failures: string[] = [];
  for (const ca of cas) {
    try {
      return await post(ca, trustPem, credentials, request);
    } catch (error) {
      failures.push(`${ca.URL}: ${messageOf(error)}`);
    }
  }
  throw new FleetError(
    "unavailable",
    `no external CA signs: ${failures.join("; ") || "none is set for this root"}`,
  );
}

/** @throws FleetError unavailable unless an HTTPS server answers at the CA's URL */
export async function probe(
  ca: ExternalCaSpec,
  trustPem: string,
  credentials: ClientCredentials,
): Promise<void> {
  try {
    await call(
      ca,
      trustPem,
      credentials,
      { method: "HEAD" },
      (response) => response.body?.cancel(),
    );
  } catch (error) {
    throw new FleetError(
      "unavailable",
      withCause(`the external CA at ${ca.URL} cannot be reached`, error),
    );
  }
}

async function post(
  ca: ExternalCaSpec,
  trustPem: string,
  credentials: ClientCredentials,
  { csrPem, hosts, subject, profile }: ExternalSignRequest,
): Promise<string> {
  const { profile: configured, label } = ca.Options ?? {};
  const body = JSON.stringify({
    certificate_request: csrPem,
    hosts,
    subject: subject && {
      CN: subject.commonName,
      names: [{ O: subject.organization, OU: subject.organizationalUnit }],
    },
    profile: profile ?? configured,
    label,
  });
  const init = { method: "POST", body, headers: { "content-type": "application/json" } };
  return await call(ca, trustPem, credentials, init, async (response) => {
    const text = await readText(response.body ?? [], {
      maxBytes: MAX_ANSWER_BYTES,
      tooLong: () => new Error(`its answer is longer than ${MAX_ANSWER_BYTES}`),
    });
    const answer = maybeJson(text) as Answer | undefined;
    if (response.status !== 200 || answer?.success !== true) {
      const reason = answer?.errors?.map(({ message }) => message).join(", ");
      throw new Error(`it answers ${response.status}${causeSuffix(reason)}`);
    }
    const certificate = answer.result?.certificate;
    if (typeof certificate !== "string" || unpemAll("CERTIFICATE", certificate).length === 0) {
      throw new Error("its answer has no certificate");
    }
    return certificate.endsWith("\n") ? certificate : certificate + "\n";
  });
}

async function call<T>(
  { URL: url }: ExternalCaSpec,
  trustPem: string,
  { certPem, keyPem }: ClientCredentials,
  init: OutsideRequest,
  read: (response: Response) => T | Promise<T>,
): Promise<T> {
  if (!url?.startsWith("https://")) throw new Error("its URL must begin with https://");
  const client = Deno.createHttpClient({
    caCerts: [trustPem],
    cert: certPem,
    key: keyPem,
    // Do not pool connections: requests are rare, and a pooled connection would outlive this node's
    // certificate.
    poolMaxIdlePerHost: 0,
  });
  try {
    const options: OutsideRequest = {
      ...init,
      client,
      authorities: [trustPem],
      identity: { cert: certPem, key: keyPem },
      redirect: "error",
      signal: AbortSignal.timeout(TIMEOUT_MS),
    };
    return await read(await fetchOutside(url, options));
  } finally {
    client.close();
  }
}

interface Answer {
  readonly success?: boolean;
  readonly result?: { readonly certificate?: unknown } | null;
  readonly errors?: readonly { readonly message?: string }[] | null;
}
