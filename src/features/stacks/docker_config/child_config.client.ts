/**
 * Prepares `config.json` for a Docker client or Compose that fleet runs as a child process. These
 * programs choose their proxies by the address of their engine, but fleet gives them the agent's
 * address, so they would choose the wrong entry. The right entry is passed in a file, because
 * arguments would show a proxy's password to all users of the machine.
 */
import { filterValues } from "@/src/base/records.ts";
import {
  configFolder,
  type Connection,
  type Environment,
  proxyEntry,
  readDockerConfig,
  sectionOf,
} from "./docker_config.client.ts";

/** Disposing of it removes the private copy. */
export interface ChildConfig extends AsyncDisposable {
  /** The environment variables for the child process. */
  readonly variables: Readonly<Record<string, string>>;
}

/**
 * Returns the variables that point the child to the right proxies. If `proxies` has entries for
 * single engines, a private copy of the settings gets the right entry as its `default`. Otherwise
 * no copy and no variables are needed.
 */
export async function childConfig(
  context: Connection & { readonly env: Environment },
): Promise<ChildConfig> {
  const { env } = context;
  const config = await readDockerConfig(env) ?? {};
  const hosts = Object.keys(sectionOf(config, "proxies"));
  if (hosts.every((host) => host === "default")) {
    return { variables: {}, [Symbol.asyncDispose]: () => Promise.resolve() };
  }
  const proxies = { default: await proxyEntry(env, config, context) };
  const others = filterValues(config, (_, key) => key.toLowerCase() !== "proxies");
  const original = await Deno.realPath(configFolder(env));
  const folder = await Deno.makeTempDir({ prefix: "fleet-" });
  const remove = (): Promise<void> => Deno.remove(folder, { recursive: true });
  try {
    const text = JSON.stringify({ ...others, proxies });
    await Deno.writeTextFile(`${folder}/config.json`, text, { mode: 0o600 });
    // The folder also has plugins, certificates and the state of buildx.
    for await (const { name } of Deno.readDir(original)) {
      if (name !== "config.json") await Deno.symlink(`${original}/${name}`, `${folder}/${name}`);
    }
  } catch (error) {
    await remove();
    throw error;
  }
  return { variables: { DOCKER_CONFIG: folder }, [Symbol.asyncDispose]: remove };
}
