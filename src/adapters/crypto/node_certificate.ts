import { Buffer } from "node:buffer";
import type { X509Certificate } from "node:crypto";
import { FleetError, messageOf } from "../../base/errors.ts";
import type {
  CertificateFacts,
  IssuedCertificate,
  IssueOptions,
} from "../../core/pki/certificates.ts";
import { nodeCertificatePolicy, roleOfUnit } from "../../core/pki/node_certificate.ts";
import { parseCsr } from "./certificate_request.ts";
import { bits, context, oid, sequence, toDer } from "./der.ts";
import {
  ALTERNATIVE_NAMES,
  BASIC_CONSTRAINTS,
  EXTENDED_KEY_USAGE,
  extension,
  KEY_USAGE,
  keyId,
  life,
  nameIn,
  nameOf,
  nameParts,
  parseCertificates,
  parsePrivateKey,
  signCertificate,
  signedBy,
  spkiOf,
} from "./x509.ts";

/** The tag of the type dNSName in GeneralName (RFC 5280, 4.2.1.6). */
const DNS_NAME = 2;
/**
 * Maximum number of intermediate CAs between a root and a node. Without a limit, a peer could send
 * a chain that makes the search for a root very slow.
 */
const MAX_INTERMEDIATES = 2;
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/**
 * Issues a node certificate. Only the public key is taken from the request; the cluster's policy
 * determines everything else.
 * @throws FleetError invalid for a bad request or id, or an expired root; corrupt when the root's
 * certificate and key do not match
 */
export function issue(options: IssueOptions): IssuedCertificate {
  const publicKeyDer = parseCsr(options.csrPem);
  const ca = parseCertificates(options.caCertPem)[0]!;
  const caKey = parsePrivateKey(options.caKeyPem, "the root CA's key");
  if (!ca.checkPrivateKey(caKey)) {
    throw new FleetError("corrupt", "the root CA's certificate and key do not match");
  }
  const policy = nodeCertificatePolicy({ ...options, caNotAfterMs: life(ca).notAfterMs });
  const certPem = signCertificate({
    subject: nameOf(
      ["organization", policy.organization],
      ["organizationalUnit", policy.organizationalUnit],
      ["commonName", policy.commonName],
    ),
    issuer: nameIn(ca, "subject"),
    publicKeyDer,
    issuerKeyDer: spkiOf(ca),
    notBeforeMs: policy.notBeforeMs,
    notAfterMs: policy.notAfterMs,
    extensions: [
      extension(BASIC_CONSTRAINTS, true, sequence()),
      // digitalSignature, keyEncipherment
      extension(KEY_USAGE, true, bits("\xa0", 5)),
      extension(EXTENDED_KEY_USAGE, false, sequence(oid(SERVER_AUTH), oid(CLIENT_AUTH))),
      extension(
        ALTERNATIVE_NAMES,
        false,
        sequence(...policy.dnsNames.map((name) => context(DNS_NAME, false, name))),
      ),
    ],
  }, caKey);
  return {
    certPem: certPem + (options.chainPem ?? ""),
    notBeforeMs: policy.notBeforeMs,
    notAfterMs: policy.notAfterMs,
    keyId: keyId(publicKeyDer),
    issuerKeyDerBase64: Buffer.from(spkiOf(ca)).toString("base64"),
  };
}

/**
 * Reads a certificate without checking its signature.
 * @throws FleetError invalid when it is not a node certificate
 */
export function inspect(certPem: string): CertificateFacts {
  return factsOf(parseCertificates(certPem)[0]!);
}

function factsOf(certificate: X509Certificate): CertificateFacts {
  let parts: ReturnType<typeof nameParts>;
  try {
    parts = nameParts(nameIn(certificate, "subject"));
  } catch (error) {
    throw new FleetError("invalid", `the certificate cannot be read: ${messageOf(error)}`);
  }
  const { commonName: nodeId, organization: clusterId } = parts;
  const role = roleOfUnit(parts.organizationalUnit);
  if (!role || !nodeId || !clusterId) {
    throw new FleetError("invalid", "the certificate is not one of a cluster's node");
  }
  return {
    nodeId,
    role,
    clusterId,
    ...life(certificate),
    issuerDerBase64: Buffer.from(toDer(nameIn(certificate, "issuer"))).toString("base64"),
    issuerKeyDerBase64: "",
    keyId: keyId(spkiOf(certificate)),
  };
}

/**
 * Verifies a certificate and returns its details. The certificate must be valid at `nowMs`. A root
 * in `rootPem` must have signed it, directly or through intermediate CAs in `certPem`.
 * @throws FleetError unauthorized, or invalid when a certificate is unreadable
 */
export function verifyCertificate(
  certPem: string,
  rootPem: string,
  nowMs: number,
  /** How long after its expiry a certificate is still accepted. */
  graceMs = 0,
): CertificateFacts {
  const [leaf, ...others] = parseCertificates(certPem);
  const issuer = findIssuer(leaf!, parseCertificates(rootPem), others, nowMs);
  if (!issuer) {
    throw new FleetError("unauthorized", "the certificate was not signed by this cluster's root");
  }
  const facts = factsOf(leaf!);
  if (nowMs < facts.notBeforeMs || nowMs > facts.notAfterMs + graceMs) {
    throw new FleetError(
      "unauthorized",
      `the certificate is valid from ${new Date(facts.notBeforeMs).toISOString()} to ${
        new Date(facts.notAfterMs).toISOString()
      }, not now; check this machine's clock`,
    );
  }
  return { ...facts, issuerKeyDerBase64: Buffer.from(spkiOf(issuer)).toString("base64") };
}

/**
 * Finds the CA that signed `certificate`. The chain from `certificate` to a root may contain up to
 * `depth` intermediate CAs.
 */
function findIssuer(
  certificate: X509Certificate,
  roots: readonly X509Certificate[],
  others: readonly X509Certificate[],
  nowMs: number,
  depth = MAX_INTERMEDIATES,
): X509Certificate | undefined {
  const inForce = (ca: X509Certificate) => {
    const { notBeforeMs, notAfterMs } = life(ca);
    return notBeforeMs <= nowMs && nowMs <= notAfterMs;
  };
  const root = roots.find((ca) => signedBy(certificate, ca) && inForce(ca));
  if (root || depth === 0) return root;
  return others.find((ca, i) =>
    signedBy(certificate, ca) && inForce(ca) &&
    findIssuer(ca, roots, others.filter((_, k) => k !== i), nowMs, depth - 1) !== undefined
  );
}
