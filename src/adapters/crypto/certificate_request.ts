import { Buffer } from "node:buffer";
import { createPublicKey, type KeyObject, sign, verify } from "node:crypto";
import { FleetError, withCause } from "../../base/errors.ts";
import {
  type Asn1,
  bits,
  child,
  context,
  fromBinary,
  fromDer,
  integer,
  sequence,
  toBinary,
  toDer,
} from "./der.ts";
import { pem, unpemAll } from "./pem.ts";
import {
  keyId,
  nameIn,
  newKey,
  parseCertificates,
  parsePrivateKey,
  signatureAlgorithm,
  spkiOf,
} from "./x509.ts";

const LABEL = "CERTIFICATE REQUEST";
/** Maximum size of a signing request. A request with a P-256 key is about 350 bytes long. */
const MAX_CSR_LENGTH = 8_192;

/**
 * Creates a P-256 key and a PKCS#10 request for it. The subject is empty, because the signer only
 * takes the key from the request.
 */
export function createKeyAndCsr(): { keyPem: string; csrPem: string } {
  const { key, keyPem, publicKeyDer } = newKey();
  return { keyPem, csrPem: signedRequest(sequence(), publicKeyDer, key) };
}

/**
 * Creates a signing request with the subject and key of the CA in `caPem`. An external CA can use
 * the request to cross-sign the certificate in `caPem`.
 * @throws FleetError invalid
 */
export function createCaCsr(caPem: string, caKeyPem: string): string {
  const ca = parseCertificates(caPem)[0]!;
  return signedRequest(
    nameIn(ca, "subject"),
    spkiOf(ca),
    parsePrivateKey(caKeyPem, "the CA's key"),
  );
}

/** Returns a PKCS#10 request in PEM, signed with `key`. */
export function signedRequest(
  subject: Asn1,
  publicKeyDer: Uint8Array,
  key: KeyObject,
  attributes: Asn1[] = [],
): string {
  const { identifier, digest } = signatureAlgorithm(key);
  const info = sequence(
    integer("\x00"),
    subject,
    fromDer(publicKeyDer),
    context(0, true, attributes),
  );
  const signature = sign(digest, toDer(info), key);
  return pem(LABEL, toDer(sequence(info, identifier, bits(toBinary(signature)))));
}

/**
 * Returns the id of the public key in a signing request. The id has the same format as a
 * certificate's `keyId`.
 * @throws FleetError invalid
 */
export function requestKeyId(csrPem: string): string {
  return keyId(parseCsr(csrPem));
}

/**
 * Returns the public key (SubjectPublicKeyInfo) of a request after checking the request's own
 * signature, which proves that the sender has the private key. Subject, names and extensions of the
 * request are ignored.
 * @throws FleetError invalid
 */
export function parseCsr(csrPem: string): Uint8Array {
  try {
    if (csrPem.length > MAX_CSR_LENGTH) {
      throw new Error(`it is longer than ${MAX_CSR_LENGTH} bytes`);
    }
    const der = unpemAll(LABEL, csrPem)[0];
    if (!der) throw new Error("it is not a PEM block of that kind");
    const csr = fromDer(der);
    const info = child(csr, 0);
    const spki = toDer(child(info, 2));
    const key = createPublicKey({ key: Buffer.from(spki), format: "der", type: "spki" });
    if (key.asymmetricKeyType !== "ec" || key.asymmetricKeyDetails?.namedCurve !== "prime256v1") {
      throw new Error("its key is not on P-256");
    }
    const signature = fromBinary(child(csr, 2).value as string).subarray(1);
    const { identifier, digest } = signatureAlgorithm(key);
    if (!verify(digest, toDer(info), key, signature)) throw new Error("its signature is wrong");
    // The signature does not cover the request's outer structure. To check that structure, rebuild
    // the only valid encoding from the parts, and compare it with the input.
    const whole = toDer(sequence(info, identifier, bits(toBinary(signature))));
    if (toBinary(whole) !== toBinary(der)) throw new Error("its structure is wrong");
    return spki;
  } catch (error) {
    throw new FleetError("invalid", withCause("invalid certificate request", error));
  }
}
