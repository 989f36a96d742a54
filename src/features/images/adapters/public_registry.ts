import { inCidr } from "../../../base/cidr.ts";
import { FleetError } from "../../../base/errors.ts";
import { HUB, repositoryOf } from "../../../model/registry_login.ts";
import type { PullLogin } from "../../../model/registry_login.ts";
import { engineGet } from "../../../adapters/docker/engine.ts";
import type { EngineApi } from "../../../adapters/docker/engine.ts";
import { Upstream } from "./upstream.ts";
import type { FetchedManifest } from "./upstream.ts";

/** The engine's settings for registries. */
interface RegistryConfig {
  readonly InsecureRegistryCIDRs?: readonly string[] | null;
  readonly IndexConfigs?: Readonly<
    Record<string, { Secure?: boolean; Mirrors?: readonly string[] | null }>
  >;
}

const upstream = new Upstream();

/**
 * Opens an image's registry, using this node's engine settings for that registry.
 * @throws FleetError unavailable if the cluster cannot fetch the image; each engine must then pull
 * it directly
 */
export async function openPublic(
  engine: EngineApi,
  image: string,
  login: PullLogin | undefined,
  signal: AbortSignal,
): Promise<{
  manifest(digest: string): Promise<FetchedManifest>;
  blob(digest: string): AsyncIterable<Uint8Array>;
}> {
  const { registry, name } = repositoryOf(image);
  const info = await engineGet<{ RegistryConfig?: RegistryConfig }>(engine, "/info", signal);
  const { IndexConfigs = {}, InsecureRegistryCIDRs } = info.RegistryConfig ?? {};
  if (registry === HUB && IndexConfigs[HUB]?.Mirrors?.length) {
    throw new FleetError("unavailable", "the engine has a mirror for Docker Hub");
  }
  if (login?.identitytoken) {
    throw new FleetError("unavailable", `${registry} has a login that only engines can use`);
  }
  const host = registry.replace(/:\d+$/, "");
  const isInsecure = IndexConfigs[registry]?.Secure === false ||
    (InsecureRegistryCIDRs ?? []).some((cidr) => inCidr(host, cidr));
  const { username, password } = login ?? {};
  const repository = {
    registry,
    name,
    isInsecure,
    ...(username && password ? { login: { username, password } } : {}),
  };
  return {
    manifest: (digest) => upstream.manifest(repository, digest, signal),
    blob: (digest) => upstream.blob(repository, digest, signal),
  };
}
