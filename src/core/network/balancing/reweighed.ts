import type { DesiredState } from "../desired.ts";
import type { Picture } from "../picture.ts";
import type { RealServer } from "./balancer.ts";

/**
 * The same state, with the weights that its tasks have in a newer picture. It adds no task, because
 * the kernel may lack the way to it. So a server stays as it is if none of its tasks serves.
 */
export function reweighed(desired: DesiredState, { endpoints }: Picture): DesiredState {
  const serving = new Set(
    [...endpoints.values()].filter(({ serving }) => serving)
      .flatMap(({ addresses }) => addresses.map(({ address }) => address)),
  );
  // The address of a draining task may belong to another service by now.
  const serves = ({ address, weight }: RealServer): boolean =>
    serving.has(address) && (weight > 0 || desired.avoided?.has(address) === true);
  const reweigh = <Server extends { readonly reals: readonly RealServer[] }>(server: Server) => {
    const reals = server.reals.map((real) => ({ ...real, weight: serves(real) ? 1 : 0 }));
    return server.reals.some(serves) ? { ...server, reals } : server;
  };
  return {
    ...desired,
    balancers: desired.balancers.map(reweigh),
    published: desired.published.map(reweigh),
  };
}
