import type { StoredFeature } from "../model/objects.ts";
import type { ServiceSpec } from "../model/services/service_spec.ts";
import type { View } from "../model/view.ts";
import type { Backend } from "./backend.ts";

/** What the proxies have not confirmed of the logins and allowed addresses of some services. */
export interface Unconfirmed {
  /** Names the nodes that were asked in vain until the time limit. */
  readonly failure?: string;
  /** Names the nodes that cannot be asked. */
  readonly warning?: string;
}

/** Begins before a change of services, and knows who could open their domains then. */
export interface AccessWatch {
  /** Waits until the proxies enforce the restrictions that have changed. */
  confirmChanged(): Promise<Unconfirmed>;
  /** Also checks the unchanged restrictions, which an earlier request may have left unconfirmed. */
  confirmAll(): Promise<Unconfirmed>;
}

interface KeptLogin {
  readonly spec: ServiceSpec;
  /** Sentences that tell the person what was added to the spec. */
  readonly notes: readonly string[];
}

/** What the features that run and protect domains offer to other routes. */
export interface ProxyFeature extends StoredFeature {
  /** Adds the login that a spec of `docker stack deploy` would drop. */
  withLastLogin?(view: View, spec: ServiceSpec): KeptLogin;
  watchAccess?(
    backend: Backend,
    serviceNames: readonly string[],
    signal: AbortSignal,
  ): Promise<AccessWatch>;
}

export async function withLastLogin(
  backend: Backend,
  spec: ServiceSpec,
  signal: AbortSignal,
): Promise<KeptLogin> {
  const { value } = await backend.read((view) => {
    const features: readonly ProxyFeature[] = view.features;
    return features.find((feature) => feature.withLastLogin)?.withLastLogin?.(view, spec);
  }, signal);
  return value ?? { spec, notes: [] };
}

export async function watchAccess(
  backend: Backend,
  serviceNames: readonly string[],
  signal: AbortSignal,
): Promise<AccessWatch> {
  const { value } = await backend.read((view): readonly ProxyFeature[] => view.features, signal);
  return await value.find((feature) => feature.watchAccess)!
    .watchAccess!(backend, serviceNames, signal);
}
