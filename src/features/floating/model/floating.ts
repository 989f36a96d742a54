import { bool, type Infer, list, obj, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";
import { callTable } from "@/src/model/calls/node_call.ts";

export const MAX_ADDRESSES = 8;
/** At most this many nodes watch an address, whatever the size of the cluster. */
export const MAX_MEMBERS = 8;

const sightFields = {
  Holds: opt(bool),
  /** The MAC address of a device that answers for the address, and is not a node. */
  Stranger: opt(str),
  /** Why the node cannot hold the address. */
  Problem: opt(str),
};

/** What one node says about an address. `Cloud` names its provider, and is only set in a check. */
export const Sight = obj({ ...sightFields, Cloud: opt(str) });
export type Sight = Infer<typeof Sight>;

const Member = obj({ NodeID: str, ...sightFields });
export type Member = Infer<typeof Member>;

/** A floating address. Its id is the address. */
export const Floating = obj({
  ...metaFields,
  /** The ids of the nodes that a person has allowed; absent for all nodes. */
  Nodes: opt(list(str)),
  /** The nodes that the leader has chosen to watch the address, with their last reports. */
  Members: list(Member),
});
export type Floating = Infer<typeof Floating>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    floating: Floating;
  }
}

export interface ListedNode {
  readonly ID: string;
  readonly Name: string;
}

/** A row of `GET /fleet/floating`. */
export interface ListedFloating {
  readonly Address: string;
  /** More than one only while nodes do not hear each other. */
  readonly Holders: readonly ListedNode[];
  /** The nodes that are ready to take the address over. */
  readonly Standby: readonly ListedNode[];
  /** Why the address does not work, and what helps. */
  readonly Problem?: string;
}

const sight = { jsonBytes: 1_024, args: obj({ address: str }), answer: Sight };

export const FLOATING_CALLS = callTable({
  "floating": { ...sight, timeoutMs: 2_000 },
  "floating-check": { ...sight, timeoutMs: 10_000 },
});
