import type { StoredFeature } from "../model/objects.ts";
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

/** What the feature that runs the proxy offers to other routes. */
export interface ProxyFeature extends StoredFeature {
  watchAccess?(
    backend: Backend,
    serviceNames: readonly string[],
    signal: AbortSignal,
  ): Promise<AccessWatch>;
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
