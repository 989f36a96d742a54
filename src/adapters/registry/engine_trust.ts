/**
 * Trusts a registry as the engine does: by its setting `insecure-registries`, and by the files in
 * `certs.d`. Nothing is cached, because the engine also reads these files at each pull.
 */
import { isIP } from "node:net";
import { abortable } from "../../base/abortable.ts";
import { inRange } from "../../base/address_range.ts";
import { FleetError, messageOf } from "../../base/errors.ts";
import { IMAGE_REGISTRY } from "../../model/images/cluster_image.ts";
import {
  fetchDirectly,
  fetchOutside,
  isCertificateRefused,
  type OutsideRequest,
} from "../outgoing/fetch_outside.ts";
import { issuedTrust, isVersion3 } from "../outgoing/self_signed.ts";
import { addressesOf } from "./local_targets.ts";

export const CERTS_FOLDER = "/etc/docker/certs.d";
const LOOPBACK_RANGES = ["127.0.0.0/8", "::1/128"];
const LOOKUP_MS = 3_000;
const ANY_CERTIFICATE = { rejectUnauthorized: false };

/** The engine's settings for registries. */
export interface RegistryConfig {
  readonly InsecureRegistryCIDRs?: readonly string[] | null;
  readonly IndexConfigs?: Readonly<
    Record<string, { Secure?: boolean; Mirrors?: readonly string[] | null }>
  >;
}

/** Where the addresses of a name come from. */
interface Names {
  readonly resolve: (host: string) => Promise<readonly string[]>;
  readonly hostsFile: () => Promise<string>;
}

const OF_MACHINE: Names = {
  resolve: addressesOf,
  hostsFile: () => Deno.readTextFile("/etc/hosts").catch(() => ""),
};

/** Whether the engine accepts any certificate of the registry, and plain HTTP. */
export async function isInsecureRegistry(
  config: RegistryConfig,
  registry: string,
  signal: AbortSignal,
  names: Names = OF_MACHINE,
): Promise<boolean> {
  const listed = config.IndexConfigs?.[registry];
  if (listed) return listed.Secure === false;
  const ranges = config.InsecureRegistryCIDRs ?? [];
  const host = registry.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");
  if (host === "localhost") return isInRanges(["127.0.0.1"], ranges);
  if (isIP(host)) return isInRanges([host], ranges);
  // The node's own registry trusts root, and a name can lead there.
  if (IMAGE_REGISTRY.endsWith(`:${registry.split(":")[1]}`)) return false;
  if (isInRanges(addressesInHostsFile(await names.hostsFile(), host), ranges)) return true;
  // Every engine lists the loopback. A forged answer of DNS must not switch off the verification.
  const chosen = ranges.filter((range) => !LOOPBACK_RANGES.includes(range));
  if (chosen.length === 0) return false;
  const limit = AbortSignal.any([signal, AbortSignal.timeout(LOOKUP_MS)]);
  return isInRanges(await abortable(names.resolve(host), limit).catch(() => []), chosen);
}

function isInRanges(addresses: readonly string[], ranges: readonly string[]): boolean {
  return addresses.some((address) => ranges.some((range) => inRange(address, range)));
}

function addressesInHostsFile(text: string, host: string): string[] {
  return text.split("\n").flatMap((line) => {
    const [address = "", ...names] = line.replace(/#.*/, "").trim().split(/\s+/);
    return names.includes(host) ? [address] : [];
  });
}

/** A client certificate and its key, in PEM. */
type Identity = NonNullable<OutsideRequest["identity"]>;

/** One way to connect to a registry. It also serves for its token server and its redirects. */
export interface Access {
  readonly home: URL;
  readonly isInsecure: boolean;
  readonly authorities: readonly string[];
  readonly identity?: Identity;
}

/**
 * The ways to try, in order: HTTPS with each client certificate, and then HTTP if that is allowed.
 * @param folder the registry's own folder in `certs.d`
 * @throws FleetError unavailable
 */
export async function waysToConnect(
  host: string,
  folder: string,
  isInsecure: boolean,
): Promise<Access[]> {
  if (!URL.canParse(`https://${host}`)) {
    throw new FleetError("unavailable", `${host} is no address of a registry`);
  }
  const { authorities, identities } = await readCertificates(folder);
  const https: Access = { home: new URL(`https://${host}`), isInsecure, authorities };
  const secure = identities.map((identity) => ({ ...https, identity }));
  const http: Access = { ...https, home: new URL(`http://${host}`) };
  return [...(secure.length > 0 ? secure : [https]), ...(isInsecure ? [http] : [])];
}

/** `NAME.crt` is an authority, and `NAME.cert` with `NAME.key` is a client certificate. */
async function readCertificates(
  folder: string,
): Promise<{ authorities: string[]; identities: Identity[] }> {
  // The folder is usually missing, because most registries have certificates from public CAs.
  const entries = await Array.fromAsync(Deno.readDir(folder)).catch(() => []);
  const read = (name: string) => Deno.readTextFile(`${folder}/${name}`).catch(() => "");
  const authorities: string[] = [];
  const identities: Identity[] = [];
  for (const name of entries.map((entry) => entry.name).sort()) {
    if (name.endsWith(".crt")) authorities.push(await read(name));
    if (!name.endsWith(".cert")) continue;
    const cert = await read(name);
    const key = await read(name.replace(/cert$/, "key"));
    if (cert && key) identities.push({ cert, key });
  }
  return { authorities, identities };
}

/** Sends one request, and follows no redirect. */
export async function fetchAsEngine(
  url: URL,
  request: OutsideRequest,
  access: Access,
): Promise<Response> {
  const { identity, ...anonymous } = access;
  const init: OutsideRequest = { ...request, redirect: "manual" };
  if (!identity || isVersion3(identity.cert)) return await fetchWithClient(url, init, access);
  // `fetch` cannot show a certificate of version 1, which openssl makes without an extension.
  const isAtRegistry = url.protocol === "https:" && url.hostname === access.home.hostname;
  if (!isAtRegistry) return await fetchWithClient(url, init, anonymous);
  const trust = access.isInsecure ? ANY_CERTIFICATE : issuedTrust(access.authorities);
  return await fetchOverOwnTls(url, init, { ...trust, ...identity });
}

async function fetchWithClient(
  url: URL,
  request: OutsideRequest,
  { isInsecure, authorities, identity }: Access,
): Promise<Response> {
  // An answer's body outlives its client.
  using client = authorities.length > 0 || identity
    ? Deno.createHttpClient({ caCerts: [...authorities], ...identity })
    : undefined;
  const init = { ...request, ...(client && { client }) };
  if (!isInsecure) {
    return await fetchOutside(url, { ...init, authorities, ...(identity && { identity }) });
  }
  try {
    // `fetch` comes first, because only it uses the machine's proxy.
    return await fetch(url, init);
  } catch (error) {
    if (!isCertificateRefused(error)) throw error;
    return await fetchOverOwnTls(url, request, { ...ANY_CERTIFICATE, ...identity });
  }
}

/**
 * Fails with a plain error, as `fetch` does, so that the next way is tried. A server that refuses a
 * client certificate only closes the connection.
 */
async function fetchOverOwnTls(...request: Parameters<typeof fetchDirectly>): Promise<Response> {
  try {
    return await fetchDirectly(...request);
  } catch (error) {
    throw new Error(messageOf(error));
  }
}
