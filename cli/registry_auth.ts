import { helpersLogin } from "../src/features/images/model/logins.ts";
import { loginKey, registryAuthHeader, registryOf } from "../src/model/registry_login.ts";
import type { PullLogin } from "../src/model/registry_login.ts";
import type { CliEnvironment } from "./environment.ts";

interface DockerConfig {
  readonly psFormat?: string;
  readonly auths?: Readonly<Record<string, { auth?: string; identitytoken?: string }>>;
  readonly credsStore?: string;
  readonly credHelpers?: Readonly<Record<string, string>>;
}

/**
 * The X-Registry-Auth header for `image`, with the login that `docker login` stored for the
 * registry. If no login is stored, the header holds empty credentials.
 */
export async function registryAuth(env: CliEnvironment, image: string): Promise<string> {
  const registry = registryOf(image);
  const key = loginKey(registry);
  const config = await readDockerConfig(env);
  const helper = config.credHelpers?.[registry] ?? config.credsStore;
  const asked = helper && await env.runHelper(`docker-credential-${helper}`, ["get"], key);
  const login = (asked && helpersLogin(asked)) || fromFile(config, key);
  return registryAuthHeader(registry, login);
}

/** The settings of Docker's client. */
export async function readDockerConfig(env: CliEnvironment): Promise<DockerConfig> {
  const home = env.variable("HOME") ?? "";
  const folder = env.variable("DOCKER_CONFIG") ?? `${home}/.docker`;
  try {
    const text = new TextDecoder().decode(await env.readFile(`${folder}/config.json`));
    return JSON.parse(text) as DockerConfig;
  } catch {
    // Ignore a missing or unreadable file: public images need no login.
    return {};
  }
}

function fromFile(config: DockerConfig, key: string): PullLogin {
  const entry = config.auths?.[key] ?? config.auths?.[`https://${key}`];
  if (entry?.identitytoken) return { identitytoken: entry.identitytoken };
  if (!entry?.auth) return {};
  const text = new TextDecoder().decode(
    Uint8Array.from(atob(entry.auth), (character) => character.charCodeAt(0)),
  );
  const at = text.indexOf(":");
  return { username: text.slice(0, at), password: text.slice(at + 1) };
}
