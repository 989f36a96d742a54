import { Buffer } from "node:buffer";
import type { X509Certificate } from "node:crypto";
import { FleetError } from "../../base/errors.ts";
import { signedRequest } from "./certificate_request.ts";
import {
  type Asn1,
  bits,
  child,
  context,
  fromBinary,
  fromDer,
  oid,
  sequence,
  set,
  toDer,
} from "./der.ts";
import { unpemAll } from "./pem.ts";
import {
  ALTERNATIVE_NAMES,
  AUTHORITY_KEY_ID,
  BASIC_CONSTRAINTS,
  caExtensions,
  EXTENDED_KEY_USAGE,
  extension,
  KEY_USAGE,
  life,
  nameIn,
  nameOf,
  newKey,
  parseCertificates,
  parsePrivateKey,
  selfSigned,
  signCertificate,
  spkiOf,
} from "./x509.ts";
import { parseRange } from "../../base/address_range.ts";
import { isIPv4 } from "../../base/addresses.ts";

/** The tag of the type dNSName in GeneralName (RFC 5280, 4.2.1.6). */
const DNS_NAME = 2;
const IP_ADDRESS = 7;
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const EXTENSION_REQUEST = "1.2.840.113549.1.9.14";
const DAY_MS = 86_400_000;
const ROOT_LIFE_MS = 10 * 365 * DAY_MS;
const LIFE_MS = 90 * DAY_MS;

export interface WebRoot {
  readonly cert: string;
  readonly key: string;
}

/**
 * Creates the cluster's own CA, for host names that cannot get a certificate from a public CA.
 * Users install the CA's certificate in their browsers.
 */
export function createWebRoot(nowMs: number): WebRoot {
  // Put the creation time in the name, so that a browser that trusts the root certificates of
  // several clusters can tell them apart.
  const { certPem, keyPem } = selfSigned(`fleet ${new Date(nowMs).toISOString().slice(0, 16)}`, {
    // The clock may be ahead, and browsers keep this root.
    notBeforeMs: nowMs - ROOT_LIFE_MS,
    notAfterMs: nowMs + ROOT_LIFE_MS,
    extensions: caExtensions(0),
  });
  return { cert: certPem, key: keyPem };
}

/** Creates a key and a certificate for a name or address, signed by the cluster's own CA. */
export function signHost(
  root: WebRoot,
  host: string,
  nowMs: number,
  aliases: readonly string[] = [],
): { chain: string; key: string; untilMs: number } {
  const issuer = parseCertificates(root.cert)[0]!;
  const { keyPem, publicKeyDer } = newKey();
  const untilMs = nowMs + LIFE_MS;
  const chain = signCertificate({
    subject: subjectOf(host),
    issuer: nameIn(issuer, "subject"),
    publicKeyDer,
    issuerKeyDer: spkiOf(issuer),
    notBeforeMs: nowMs - DAY_MS,
    notAfterMs: untilMs,
    extensions: serverExtensions([host, ...aliases]),
  }, parsePrivateKey(root.key, "the key of the cluster's web authority"));
  return { chain, key: keyPem, untilMs };
}

/**
 * Creates a self-signed certificate for both ends of TLS. It is trusted for as long as its peers
 * list it, so it does not depend on their clocks.
 */
export function createPeerCertificate(name: string): { certPem: string; keyPem: string } {
  return selfSigned(name, {
    notBeforeMs: 0,
    notAfterMs: Date.UTC(9999, 0),
    extensions: [extension(BASIC_CONSTRAINTS, true, sequence()), alternativeName(name)],
  });
}

/** Creates a key and a signing request (DER) that asks a public CA to certify `host`. */
export function requestHost(host: string): { readonly key: string; readonly csr: Uint8Array } {
  const { key, keyPem, publicKeyDer } = newKey();
  const wanted = sequence(oid(EXTENSION_REQUEST), set(sequence(alternativeName(host))));
  // Put the host name only in subjectAltName, because a long name would not fit in the subject.
  const pem = signedRequest(sequence(), publicKeyDer, key, [wanted]);
  return { key: keyPem, csr: unpemAll("CERTIFICATE REQUEST", pem)[0]! };
}

/** The extensions of a TLS server's certificate for these names or addresses. */
export const serverExtensions = (hosts: readonly string[]): Asn1[] => [
  extension(BASIC_CONSTRAINTS, true, sequence()),
  // digitalSignature
  extension(KEY_USAGE, true, bits("\x80", 7)),
  extension(EXTENDED_KEY_USAGE, false, sequence(oid(SERVER_AUTH))),
  alternativeName(...hosts),
];

const alternativeName = (...hosts: string[]): Asn1 =>
  extension(ALTERNATIVE_NAMES, false, sequence(...hosts.map(generalName)));

function generalName(host: string): Asn1 {
  const address = parseRange(`${host}/${isIPv4(host) ? 32 : 128}`);
  if (!address) return context(DNS_NAME, false, host);
  const hex = address.prefix.toString(16).padStart(address.width / 4, "0");
  return context(IP_ADDRESS, false, String.fromCharCode(...Uint8Array.fromHex(hex)));
}

/** The SHA-256 fingerprint of a chain's first certificate, as browsers show it. */
export const fingerprintOf = (chain: string): string => parseCertificates(chain)[0]!.fingerprint256;

/**
 * A common name is limited to 64 characters, so a longer host name appears only in the
 * subjectAltName extension.
 */
const subjectOf = (host: string): Asn1 =>
  host.length > 64 ? sequence() : nameOf(["commonName", host]);

export interface ChainFacts {
  readonly fromMs: number;
  readonly untilMs: number;
}

/**
 * Checks that a certificate is for this host and belongs to the key, and returns the certificate's
 * dates.
 * @throws FleetError invalid
 */
export function checkChain(chain: string, key: string, host: string): ChainFacts {
  const certificate = parseCertificates(chain)[0]!;
  if (!certificate.checkPrivateKey(parsePrivateKey(key, "the key"))) {
    throw new FleetError("invalid", "the certificate and the key do not match");
  }
  if (!isFor(certificate, host)) {
    const names = certificate.subjectAltName?.replace(/DNS:/g, "") ?? "no name";
    throw new FleetError("invalid", `the certificate is for ${names}, not for ${host}`);
  }
  const { notBeforeMs: fromMs, notAfterMs: untilMs } = life(certificate);
  return { fromMs, untilMs };
}

function isFor(certificate: X509Certificate, host: string): boolean {
  if (!host.startsWith("*.")) return certificate.checkHost(host) !== undefined;
  return (certificate.subjectAltName ?? "").split(", ").includes(`DNS:${host}`);
}

/**
 * The id by which the issuing CA identifies a certificate (RFC 9773, 4.1); undefined if the
 * certificate does not contain its issuer's key id.
 */
export function renewalId(chain: string): string | undefined {
  const tbs = child(fromDer(new Uint8Array(parseCertificates(chain)[0]!.raw)), 0);
  const serial = fromBinary(child(tbs, 1).value as string);
  const authority = toDer(oid(AUTHORITY_KEY_ID)).toHex();
  const extensions = (tbs.value as Asn1[]).at(-1)!;
  for (const item of child(extensions, 0).value as Asn1[]) {
    if (toDer(child(item, 0)).toHex() !== authority) continue;
    const octets = (item.value as Asn1[]).at(-1)!;
    const identifier = child(fromDer(fromBinary(octets.value as string)), 0);
    return `${text64(fromBinary(identifier.value as string))}.${text64(serial)}`;
  }
  return undefined;
}

const text64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");
