/**
 * Logins for image registries: the form that the cluster stores, the header that engines take, and
 * the registry that an image's name refers to.
 */
import { type Infer, obj, opt, str } from "../json.ts";
import { withoutDigest } from "./image_digest.ts";

/**
 * The default registry. Docker's clients and engines store its login under the key
 * {@link HUB_LOGIN}.
 */
export const HUB = "docker.io";
const HUB_LOGIN = "https://index.docker.io/v1/";

/** The cluster's login for a registry. The API never returns the password. */
export const RegistryLogin = obj({
  /** `host[:port]`, or `docker.io`. */
  Server: str,
  Username: opt(str),
  Password: opt(str),
  /**
   * Names a credential helper to use instead of a password. For the value `NAME`, the managers run
   * the program `docker-credential-NAME`.
   */
  Helper: opt(str),
  CreatedAt: str,
});
export type RegistryLogin = Infer<typeof RegistryLogin>;

/** The registry in an image reference; Docker Hub when it names none. */
export function registryOf(image: string): string {
  const [first = "", ...rest] = image.split("/");
  const isHost = rest.length > 0 && (/[.:]/.test(first) || first === "localhost");
  return isHost ? first : HUB;
}

/** An image's registry and its repository in that registry, without the tag or digest. */
export function repositoryOf(image: string): { readonly registry: string; readonly name: string } {
  const registry = registryOf(image);
  const whole = withoutDigest(image);
  const path = whole.startsWith(`${registry}/`) ? whole.slice(registry.length + 1) : whole;
  const name = path.replace(/:[^/:]+$/, "");
  return { registry, name: registry === HUB && !name.includes("/") ? `library/${name}` : name };
}

/**
 * Returns the key under which Docker's config file and credential helpers store a registry's login.
 */
export const loginKey = (registry: string): string => registry === HUB ? HUB_LOGIN : registry;

/** The login in the form that engines need for a pull. */
export interface PullLogin {
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  readonly identitytoken?: string | undefined;
  /** Goes to the registry as it is. Only engines use it. */
  readonly registrytoken?: string | undefined;
}

/** The X-Registry-Auth header for a login. */
export function registryAuthHeader(registry: string, login: PullLogin): string {
  const text = JSON.stringify({ ...login, serveraddress: loginKey(registry) });
  return new TextEncoder().encode(text).toBase64({ alphabet: "base64url" });
}

/** The login in an X-Registry-Auth header; undefined if there is none. */
export function loginInHeader(header: string | undefined): PullLogin | undefined {
  try {
    const bytes = Uint8Array.fromBase64((header ?? "").replaceAll("-", "+").replaceAll("_", "/"));
    const login = JSON.parse(new TextDecoder().decode(bytes)) as PullLogin;
    return login.username || login.identitytoken ? login : undefined;
  } catch {
    return undefined;
  }
}
