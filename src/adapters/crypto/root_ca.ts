import { Buffer } from "node:buffer";
import { createHash, type X509Certificate } from "node:crypto";
import { FleetError } from "../../base/errors.ts";
import { base36 } from "../../base/ids.ts";
import { DIGEST_LENGTH } from "../../core/pki/join_token.ts";
import { CA_NAME } from "../../core/pki/node_certificate.ts";
import { toDer } from "./der.ts";
import {
  caExtensions,
  life,
  nameIn,
  parseCertificates,
  parsePrivateKey,
  selfSigned,
  signCertificate,
  signedBy,
  spkiOf,
} from "./x509.ts";
import type { RootTools } from "../../core/pki/roots.ts";

const DAY_MS = 24 * 3_600_000;
/** 20 years, as in Docker Swarm. */
const CA_LIFE_MS = 20 * 365 * DAY_MS;
/** A root must stay valid when a clock that was ahead at its creation is corrected. */
const ROOT_BACKDATE_MS = 10 * 365 * DAY_MS;
/** Minimum remaining validity of a root certificate that the user provides. */
const MIN_CA_LEFT_MS = 365 * DAY_MS;
/** A root allows one intermediate CA: the cross-signed CA that is used during a root rotation. */
const ROOT_PATH_LENGTH = 1;

/** Creates a self-signed root: CN swarm-ca, P-256, 20 years. */
export function createRootCa(nowMs: number): { certPem: string; keyPem: string } {
  return selfSigned(CA_NAME, {
    notBeforeMs: nowMs - ROOT_BACKDATE_MS,
    notAfterMs: nowMs + CA_LIFE_MS,
    extensions: caExtensions(ROOT_PATH_LENGTH),
  });
}

/**
 * The validity period, subject and public key of a root certificate. The subject and key appear in
 * Docker's TLSInfo, and are compared during a root rotation.
 */
export interface RootFacts {
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly subjectDerBase64: string;
  readonly keyDerBase64: string;
}

/**
 * Checks a root that the user provides, by SwarmKit's rules: a single CA certificate, self-signed,
 * valid now and for at least another year, and with a matching key if one is given.
 * @throws FleetError invalid, naming the broken rule
 */
export function checkRootCa(certPem: string, keyPem: string | undefined, nowMs: number): RootFacts {
  const certificates = parseCertificates(certPem);
  const [root] = certificates;
  const invalid = (reason: string) => new FleetError("invalid", `the CA certificate ${reason}`);
  if (!root || certificates.length > 1) throw invalid("must come alone, without a chain");
  if (!root.ca) throw invalid("is not one of a CA (basicConstraints)");
  if (!signedBy(root, root)) throw invalid("is not signed by itself");
  const { notBeforeMs, notAfterMs } = life(root);
  if (nowMs < notBeforeMs) {
    throw invalid(`is valid only from ${new Date(notBeforeMs).toISOString()}`);
  }
  if (notAfterMs - nowMs < MIN_CA_LEFT_MS) {
    throw invalid(
      `ends on ${new Date(notAfterMs).toISOString()}; it must be valid for another year`,
    );
  }
  if (keyPem !== undefined && !root.checkPrivateKey(parsePrivateKey(keyPem, "the CA's key"))) {
    throw invalid("and the CA's key do not match");
  }
  return { notBeforeMs, notAfterMs, ...namesOf(root) };
}

/**
 * The subject and public key of a root, which identify the issuer of a node's certificate. This
 * function does not check the root.
 */
export function rootNames(certPem: string): Pick<RootFacts, "subjectDerBase64" | "keyDerBase64"> {
  return namesOf(parseCertificates(certPem)[0]!);
}

function namesOf(root: X509Certificate) {
  return {
    subjectDerBase64: Buffer.from(toDer(nameIn(root, "subject"))).toString("base64"),
    keyDerBase64: Buffer.from(spkiOf(root)).toString("base64"),
  };
}

/**
 * Cross-signs the new root: returns a certificate that has the new root's subject, key and dates
 * but is signed by the old root. Nodes whose certificates come from the new root add the
 * cross-signed certificate to their chain. Peers that trust only the old root can then still verify
 * those nodes.
 * @throws FleetError invalid
 */
export function crossSign(options: Parameters<RootTools["crossSign"]>[0]): string {
  const [fresh, old] = [parseCertificates(options.newRootPem)[0]!, options.oldRootPem];
  const signer = parseCertificates(old)[0]!;
  const key = parsePrivateKey(options.oldKeyPem, "the old root's key");
  if (!signer.checkPrivateKey(key)) {
    throw new FleetError("invalid", "the old root's certificate and key do not match");
  }
  return signCertificate({
    subject: nameIn(fresh, "subject"),
    issuer: nameIn(signer, "subject"),
    publicKeyDer: spkiOf(fresh),
    issuerKeyDer: spkiOf(signer),
    ...life(fresh),
    extensions: caExtensions(0),
  }, key);
}

/**
 * Checks the cross-signed certificate that an external CA returned for the new root. A wrong
 * certificate is the external CA's fault, so the error kind is `unavailable` rather than `invalid`.
 * @throws FleetError unavailable if the certificate is wrong
 */
export function checkCrossSigned(answerPem: string, newRootPem: string, oldRootPem: string): void {
  const [answer, fresh, old] = [answerPem, newRootPem, oldRootPem]
    .map((pem) => parseCertificates(pem)[0]!) as [
      X509Certificate,
      X509Certificate,
      X509Certificate,
    ];
  const same = (a: Uint8Array, b: Uint8Array) => Buffer.compare(a, b) === 0;
  const subject = (certificate: X509Certificate) => toDer(nameIn(certificate, "subject"));
  const wrong = !answer.ca
    ? "a certificate that is not a CA's"
    : !same(spkiOf(answer), spkiOf(fresh))
    ? "a certificate for another key"
    : !same(subject(answer), subject(fresh))
    ? "a certificate with another subject"
    : !signedBy(answer, old)
    ? "a certificate that the root in force did not sign"
    : undefined;
  if (wrong) {
    throw new FleetError(
      "unavailable",
      `the external CA returned ${wrong} for the new root; its profile CA has to sign CAs as they are asked for`,
    );
  }
}

/** The SHA-256 of the exact PEM text, encoded in base 36 as it appears in join tokens. */
export function caDigest(caPem: string): string {
  return base36(new Uint8Array(createHash("sha256").update(caPem).digest()), DIGEST_LENGTH);
}
