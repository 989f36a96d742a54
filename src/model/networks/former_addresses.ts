/**
 * The addresses that services had before they were removed. A service of the same name gets its
 * address again, because programs such as nginx resolve a name only once.
 */
import { clusterOf, type View } from "../view.ts";
import type { FormerAddress, Network } from "./network.ts";

/** Beyond this many services, a network forgets the one that has left first. */
const MAX_FORMER = 128;

export const formerAddressOf = (network: Network | undefined, name = ""): string | undefined =>
  network?.Former?.find(({ Service }) => Service === name)?.Addr;

export function withFormerAddress(network: Network, former: FormerAddress): Network {
  const others = (network.Former ?? [])
    .filter(({ Service, Addr }) => Service !== former.Service && Addr !== former.Addr);
  return { ...network, Former: [...others, former].slice(-MAX_FORMER) };
}

/** The subnet and the former addresses of the last removed network with this name. */
export const removedNetwork = (view: View, name = "") =>
  clusterOf(view)?.RemovedNetworks?.findLast(({ Name }) => Name === name);
