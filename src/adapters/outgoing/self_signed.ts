/**
 * Trust in a server's self-signed certificate that a person has installed. `openssl req -x509` marks
 * it as an authority's and names the server only in its subject. Deno's `fetch` refuses both, while
 * curl and git accept them.
 */
import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import type { ConnectionOptions } from "node:tls";

/** The machine's certificate authorities, in the places of the distributions. */
const BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/tls/certs/ca-bundle.crt",
  "/etc/ssl/ca-bundle.pem",
];
const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
/** The first field of a certificate of version 3. Deno cannot prove who has the key of an older one. */
const VERSION_3 = Buffer.from("a003020102", "hex");

/** The machine's bundles of certificates, in PEM. */
export async function machineBundles(chosen = Deno.env.get("SSL_CERT_FILE")): Promise<string[]> {
  const paths = chosen ? [chosen] : BUNDLES;
  return [...new Set(await Promise.all(paths.map((at) => Deno.readTextFile(at).catch(() => ""))))];
}

/**
 * Options for `node:tls` that accept only those certificates of the machine and of `more` that name
 * `host`, and none that they have signed. Undefined if there is no such certificate.
 */
export async function installedTrust(
  host: string,
  more: readonly string[] = [],
  nowMs = Date.now(),
): Promise<Pick<ConnectionOptions, "ca" | "checkServerIdentity"> | undefined> {
  const isUsed = (Deno.env.get("DENO_TLS_CA_STORE") ?? "system").includes("system");
  const bundles = [...isUsed ? await machineBundles() : [], ...more];
  const known = certificatesIn(bundles).filter((one) => isUsable(one, host, nowMs));
  if (known.length === 0) return undefined;
  return {
    ca: known.map(String),
    checkServerIdentity: (_, peer) =>
      known.some(({ raw }) => raw.equals(peer.raw))
        ? undefined
        : new Error(`the certificate of ${host} is not the installed one`),
  };
}

/**
 * Options for `node:tls` that accept only one of `authorities`, or a certificate that one of them
 * has signed itself. The signature is checked here, so that no chain of version 1 is relied on.
 */
export function issuedTrust(
  authorities: readonly string[],
): Pick<ConnectionOptions, "ca" | "checkServerIdentity"> {
  const known = certificatesIn(authorities);
  return {
    ca: known.map(String),
    checkServerIdentity(host, peer) {
      const shown = new X509Certificate(peer.raw);
      const isIssued = known.some(({ raw, ca, publicKey }) =>
        raw.equals(shown.raw) || (ca && shown.verify(publicKey))
      );
      if (isIssued && isUsable(shown, host, Date.now())) return undefined;
      return new Error(`the certificate of ${host} is not from an authority that is given for it`);
    },
  };
}

/** Whether the first certificate in a PEM text is of version 3. */
export function isVersion3(pem: string): boolean {
  return certificatesIn([pem]).slice(0, 1).every(hasVersion3);
}

const hasVersion3 = ({ raw }: X509Certificate): boolean => raw.subarray(0, 13).includes(VERSION_3);

/** Skips the certificates that cannot be read. */
function certificatesIn(texts: readonly string[]): X509Certificate[] {
  return texts.flatMap((text) => text.match(PEM) ?? []).flatMap((pem) => {
    try {
      return [new X509Certificate(pem)];
    } catch {
      return [];
    }
  });
}

function isUsable(certificate: X509Certificate, host: string, nowMs: number): boolean {
  const { subject, subjectAltName, validFrom, validTo } = certificate;
  const isNamed = !subjectAltName
    ? subject.toLowerCase().split("\n").includes(`cn=${host}`)
    : /^[\d.]+$|:/.test(host)
    ? certificate.checkIP(host) !== undefined
    : certificate.checkHost(host) !== undefined;
  return isNamed && hasVersion3(certificate) &&
    Date.parse(validFrom) <= nowMs && nowMs <= Date.parse(validTo);
}
