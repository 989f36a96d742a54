/**
 * Deployers may join the networks that belong to no stack, such as that of a proxy. A limited
 * account finds none of them in lists, but Docker's client must find one by its name to deploy.
 */
import type { Person } from "../../model/access/person.ts";
import type { Network } from "../../model/networks/network.ts";
import { stackOf } from "../../core/access/uses.ts";
import type { Backend } from "../backend.ts";

export type FindNetwork = (name: string) => Promise<Network | undefined>;

/** @param backend reads the whole store */
export function commonNetworkFinder(backend: Backend, person: Person | undefined): FindNetwork {
  return async (name) => {
    const isLimitedDeployer = person?.hideOthers && person.role === "deployer";
    if (!isLimitedDeployer || !backend.localState().manager) return undefined;
    const { value: network } = await backend.read((view) => view.byName("network", name));
    if (!network || stackOf(network.Spec.Labels) !== "") return undefined;
    return { ...network, Spec: { ...network.Spec, Labels: {} } };
  };
}
