import { FleetError } from "../../base/errors.ts";
import { IMAGE_REGISTRY } from "../../model/images/cluster_image.ts";
import { HUB, type PullLogin, repositoryOf } from "../../model/images/registry_login.ts";
import { type EngineApi, engineGet } from "../docker/engine.ts";
import { isInsecureRegistry, type RegistryConfig } from "./engine_trust.ts";
import { Upstream } from "./upstream.ts";
import type { RemoteRepository } from "../../model/images/remote_image.ts";

const upstream = new Upstream();

/**
 * Opens an image's registry, using this node's engine settings for that registry. With `hasMirror`,
 * the engine pulls from another address.
 * @throws FleetError unavailable if only an engine can ask the registry
 */
export async function openPublic(
  engine: EngineApi,
  image: string,
  login: PullLogin | undefined,
  signal: AbortSignal,
): Promise<RemoteRepository & { readonly hasMirror: boolean }> {
  const { registry, name } = repositoryOf(image);
  const info = await engineGet<{ RegistryConfig?: RegistryConfig }>(engine, "/info", signal);
  const config = info.RegistryConfig ?? {};
  if (login?.identitytoken) {
    throw new FleetError("unavailable", `${registry} has a login that only engines can use`);
  }
  const address = registry.replace(/^localhost(?=:|$)/, "127.0.0.1");
  if (address === IMAGE_REGISTRY) {
    throw new FleetError("unavailable", `${registry} is the cluster's registry: write ${address}`);
  }
  const isInsecure = await isInsecureRegistry(config, registry, signal);
  const { username, password } = login ?? {};
  const repository = {
    registry,
    name,
    isInsecure,
    ...(username && password ? { login: { username, password } } : {}),
  };
  return {
    hasMirror: registry === HUB && Boolean(config.IndexConfigs?.[HUB]?.Mirrors?.length),
    head: (tag) => upstream.head(repository, tag, signal),
    tags: (keeps) => upstream.tags(repository, keeps, signal),
    config: (digest) => upstream.config(repository, digest, signal),
    manifest: (digest) => upstream.manifest(repository, digest, signal),
    blob: (digest) => upstream.blob(repository, digest, signal),
  };
}
