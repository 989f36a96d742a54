import { maybeJson } from "@/src/base/parse_json.ts";
import { helpersLogin, registryNamed } from "@/src/features/images/model/logins.ts";
import {
  asSettings,
  readDockerConfig,
  sectionOf,
  type Settings,
  textOf,
} from "@/src/features/stacks/docker_config/docker_config.client.ts";
import {
  loginKey,
  type PullLogin,
  registryAuthHeader,
  registryOf,
} from "@/src/model/images/registry_login.ts";
import type { CliEnvironment } from "./environment.ts";

/**
 * The X-Registry-Auth header for `image`, with the login that `docker login` stored for the
 * registry. If no login is stored, the header holds empty credentials.
 */
export async function registryAuth(env: CliEnvironment, image: string): Promise<string> {
  const registry = registryNamed(registryOf(image));
  const config = await readDockerConfig(env);
  const given = asSettings(maybeJson(env.variable("DOCKER_AUTH_CONFIG") ?? ""));
  const login = storedLogin(given, registry) ?? await helperLogin(env, config, registry) ??
    storedLogin(config, registry);
  return registryAuthHeader(registry, login ?? {});
}

/** The keys of `section` for a registry, the usual one first. Others have a scheme or a path. */
function keysFor(section: Settings, registry: string): string[] {
  const keys = Object.keys(section).filter((key) => key !== "" && registryNamed(key) === registry);
  const usual = loginKey(registry);
  return keys.includes(usual) ? [usual, ...keys.filter((key) => key !== usual)] : keys;
}

async function helperLogin(
  env: CliEnvironment,
  config: Settings | undefined,
  registry: string,
): Promise<PullLogin | undefined> {
  const helpers = sectionOf(config, "credHelpers");
  const [own] = keysFor(helpers, registry);
  // An empty name keeps a registry out of `credsStore`.
  const helper = own === undefined ? textOf(config, "credsStore") : textOf(helpers, own);
  if (!helper) return undefined;
  // `auths` lists the addresses under which the helper has its logins.
  const addresses = [loginKey(registry), ...keysFor(sectionOf(config, "auths"), registry)];
  for (const address of new Set(addresses)) {
    const login = helpersLogin(
      await env.runHelper(`docker-credential-${helper}`, ["get"], address),
    );
    if (login) return login;
  }
  return undefined;
}

function storedLogin(config: Settings | undefined, registry: string): PullLogin | undefined {
  const auths = sectionOf(config, "auths");
  return keysFor(auths, registry).map((key) => loginIn(asSettings(auths[key]))).find(Boolean);
}

function loginIn(entry: Settings): PullLogin | undefined {
  const identitytoken = textOf(entry, "identitytoken");
  if (identitytoken) return { identitytoken };
  const registrytoken = textOf(entry, "registrytoken");
  if (registrytoken) return { registrytoken };
  const pair = decoded(textOf(entry, "auth") ?? "");
  const at = pair.indexOf(":");
  if (at > 0) return { username: pair.slice(0, at), password: pair.slice(at + 1) };
  const username = textOf(entry, "username");
  return username ? { username, password: textOf(entry, "password") ?? "" } : undefined;
}

/** Empty for a text that is not base64. */
function decoded(base64: string): string {
  try {
    return new TextDecoder().decode(Uint8Array.fromBase64(base64));
  } catch {
    return "";
  }
}
