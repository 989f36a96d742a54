/**
 * Reads `config.json`, the settings of Docker's client, as Docker Compose does. The command line
 * takes the proxies and the logins for registries from this file.
 */
import { maybeJson } from "@/src/base/parse_json.ts";
import { type Proxies, PROXY_KINDS } from "./proxies.model.ts";
import type { FileEnvironment } from "../read/client/file_context.ts";

export type Environment = Pick<FileEnvironment, "variable" | "readFile">;
export type Settings = Readonly<Record<string, unknown>>;

export const LOCAL_ENGINE = "unix:///var/run/docker.sock";

/** The value itself if it is a JSON object, and else empty settings. */
export const asSettings = (value: unknown): Settings =>
  typeof value === "object" && value !== null && !Array.isArray(value) ? value as Settings : {};

/** The value under `key`. As in Docker, the case of the file's keys is ignored. */
const valueOf = (settings: Settings | undefined, key: string): unknown =>
  Object.entries(settings ?? {}).findLast(([name]) => name.toLowerCase() === key.toLowerCase())
    ?.[1];

/** The object under `key`. It is empty if the key is missing. */
export const sectionOf = (settings: Settings | undefined, key: string): Settings =>
  asSettings(valueOf(settings, key));

/** The text under `key`. Undefined if the key is missing or the text is empty. */
export function textOf(settings: Settings | undefined, key: string): string | undefined {
  const value = valueOf(settings, key);
  return typeof value === "string" && value !== "" ? value : undefined;
}

export const configFolder = (env: Environment): string =>
  env.variable("DOCKER_CONFIG") || `${env.variable("HOME") ?? ""}/.docker`;

const readText = (env: Environment, path: string): Promise<string | undefined> =>
  env.readFile(path, "other").then((bytes) => new TextDecoder().decode(bytes), () => undefined);

/** Undefined if the file is missing or broken. As in Docker, a broken file is only a warning. */
export async function readDockerConfig(
  env: Environment,
  warn: (line: string) => void = () => {},
): Promise<Settings | undefined> {
  const path = `${configFolder(env)}/config.json`;
  const text = await readText(env, path);
  if (text === undefined) return undefined;
  const config = text.trim() === "" ? {} : maybeJson(text);
  if (config !== undefined) return asSettings(config);
  warn(`${path} is not valid JSON, so its logins and proxies are ignored: correct it`);
  return undefined;
}

/**
 * The address of the engine that the person has chosen for Docker's client, by a variable or a
 * context. Undefined if the client uses its default.
 */
async function chosenEngine(env: Environment, config: Settings): Promise<string | undefined> {
  const host = env.variable("DOCKER_HOST");
  if (host) return host;
  const context = env.variable("DOCKER_CONTEXT") || textOf(config, "currentContext");
  if (!context || context === "default") return undefined;
  // Docker names a context's folder after the hash of its name.
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(context));
  const path = `${configFolder(env)}/contexts/meta/${new Uint8Array(digest).toHex()}/meta.json`;
  const meta = asSettings(maybeJson(await readText(env, path) ?? ""));
  return textOf(sectionOf(sectionOf(meta, "Endpoints"), "docker"), "Host");
}

/** How the command line reaches the cluster. */
export interface Connection {
  readonly client: { readonly host: string };
  /** The SSH destination, if the connection is a tunnel. */
  readonly via?: string;
}

/**
 * Chooses one entry of `proxies`, whose keys are addresses of engines. The entry for the address of
 * fleet's agent wins, then that for the engine that Docker Compose would use, then `default`.
 * Entries are not merged: a setting that the chosen entry lacks stays unset.
 */
export async function proxyEntry(
  env: Environment,
  config: Settings,
  { client, via }: Connection,
): Promise<Settings> {
  const entries = sectionOf(config, "proxies");
  const agent = via === undefined ? client.host : `ssh://${via}`;
  const local = agent.startsWith("unix://") ? LOCAL_ENGINE : undefined;
  const engine = await chosenEngine(env, config) ?? local;
  const key = [agent, engine].find((host) => host && Object.hasOwn(entries, host));
  return asSettings(entries[key ?? "default"]);
}

/** The variables for an entry of `proxies`, each in lower and in upper case. */
export function proxyVariables(entry: Settings): Proxies {
  return Object.fromEntries(PROXY_KINDS.flatMap((kind) => {
    const value = textOf(entry, `${kind}Proxy`);
    return value ? [[`${kind}_proxy`, value], [`${kind.toUpperCase()}_PROXY`, value]] : [];
  }));
}
