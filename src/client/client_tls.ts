import { FleetError, messageOf } from "../base/errors.ts";
import { usualPortError } from "./wrong_port.ts";

/**
 * Credentials for an agent on TCP: a client certificate with its key, or a token. `ca` is the CA
 * that the client trusts. Certificates and keys are PEM texts.
 */
export type ClientTls =
  | { readonly ca: string; readonly cert: string; readonly key: string; readonly token?: undefined }
  /** Without `ca`, the client trusts public CAs and those that are installed on the machine. */
  | { readonly ca?: string; readonly token: string };

export function tlsOptions(tls: ClientTls) {
  if (tls.token === undefined) return { caCerts: [tls.ca], cert: tls.cert, key: tls.key };
  return tls.ca === undefined ? {} : { caCerts: [tls.ca] };
}

/** The variables and files that credentials come from. */
interface TlsEnvironment {
  variable(name: string): string | undefined;
  readFile(path: string, use: "other"): Promise<Uint8Array>;
}

const FILES = { ca: "ca.pem", cert: "cert.pem", key: "key.pem" } as const;

/**
 * Reads the credentials for a TCP host; returns undefined for other hosts. The files `ca.pem`,
 * `cert.pem` and `key.pem` are read from the folder `certPath`, which defaults to FLEET_CERT_PATH
 * and then to DOCKER_CERT_PATH. With a token, only `ca.pem` is read, and the folder is optional.
 * @throws FleetError invalid when a file cannot be read, or when there is neither folder nor token
 */
export async function clientTls(
  host: string | undefined,
  env: TlsEnvironment,
  certPath?: string,
  token = env.variable("FLEET_TOKEN"),
): Promise<(() => ClientTls) | undefined> {
  if (host === undefined || !/^(tcp|https):/.test(host)) return undefined;
  const folder = certPath || env.variable("FLEET_CERT_PATH") || env.variable("DOCKER_CERT_PATH");
  if (!folder && token) return () => ({ token });
  if (!folder) {
    throw usualPortError(host) ?? new FleetError(
      "invalid",
      `${host} needs TLS: set FLEET_CERT_PATH to a folder with ca.pem, cert.pem and key.pem, or FLEET_TOKEN to a token`,
    );
  }
  const read = async (name: string) => {
    try {
      return new TextDecoder().decode(await env.readFile(`${folder}/${name}`, "other"));
    } catch (error) {
      throw new FleetError("invalid", `cannot read ${folder}/${name}: ${messageOf(error)}`);
    }
  };
  if (token) {
    const ca = await read(FILES.ca);
    return () => ({ ca, token });
  }
  const tls = {
    ca: await read(FILES.ca),
    cert: await read(FILES.cert),
    key: await read(FILES.key),
  };
  return () => tls;
}
