import type { ObservedState } from "@/src/core/network/observed.ts";

/** The state of a machine without overlay networks. */
export const NOTHING_OBSERVED: ObservedState = {
  engineNetworks: [],
  foreignNames: new Set(),
  links: new Map(),
  foreignVxlans: [],
  addresses: new Map(),
  neighbours: new Map(),
  forwarding: new Map(),
  ruleset: "",
};
