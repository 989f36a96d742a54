import { isMachineIPv4 } from "@/src/base/cidr.ts";
import { FleetError, withCause } from "@/src/base/errors.ts";
import type { Handlers } from "@/src/core/control/feature.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { View } from "@/src/model/view.ts";
import { MAX_ADDRESSES, type Member, type Sight } from "../model/floating.ts";
import { chooseMembers, isOnLan } from "./members.ts";

interface Wanted {
  /** The address. */
  name: string;
  /** The ids of the nodes that may hold it; empty for all. */
  nodes: readonly string[];
}

interface Methods {
  /** Adds an address, or replaces its list of nodes. */
  "floating.add": { args: Wanted; result: null };
  "floating.remove": { args: { name: string }; result: null };
  /** Chooses the members anew, and stores what they have told the leader. */
  "floating.seen": { args: { name: string; members: readonly Member[] }; result: null };
}

declare module "@/src/core/control/methods.ts" {
  interface ControlMethods extends Methods {}
}

const IN_A_CLOUD = "use the provider's floating address or load balancer";
const invalid = (sentence: string) => new FleetError("invalid", sentence);

/** Returns the nodes that would watch the address. @throws FleetError if it cannot float */
export function checkWanted(view: View, { name, nodes }: Wanted): Node[] {
  if (!isMachineIPv4(name)) {
    throw invalid(
      `${
        JSON.stringify(name)
      } cannot float: give a free IPv4 address of the nodes' LAN, such as 192.168.1.250`,
    );
  }
  const known = view.get("floating", name);
  if (!known && view.count("floating") >= MAX_ADDRESSES) {
    throw invalid(`a cluster has at most ${MAX_ADDRESSES} floating addresses: remove one first`);
  }
  const all = [...view.all("node")];
  for (const node of all) {
    if (node.Status.Addr === name || node.Description?.Overlay?.Addr === name) {
      throw invalid(`${name} is the address of node ${nodeName(node)}: choose a free one`);
    }
    if (nodes.includes(node.ID) && !isOnLan(node, name)) {
      throw invalid(`node ${nodeName(node)} is not on the LAN of ${name}: leave it out`);
    }
  }
  const members = chooseMembers(view, {
    ID: name,
    ...allowing(nodes),
    Members: known?.Members ?? [],
  });
  if (members.length > 0) return members;
  throw invalid(
    `no node is on a LAN where a machine can have ${name}: choose a free address in the nodes' subnet, or in a cloud ${IN_A_CLOUD}`,
  );
}

/** @throws FleetError if what the nodes see on their LAN rules a new address out */
export function checkSights(
  address: string,
  sights: readonly (Sight & { node: string })[],
  force: boolean,
): void {
  for (const { node, Cloud } of force ? [] : sights) {
    if (!Cloud) continue;
    throw invalid(
      `node ${node} runs at ${Cloud}, and clouds ignore a machine that announces an address: ${IN_A_CLOUD}, or add --force if this is a real LAN`,
    );
  }
  const mac = sights.find(({ Stranger }) => Stranger)?.Stranger;
  if (mac) {
    throw new FleetError(
      "conflict",
      `the device ${mac} answers for ${address}: choose a free address outside the router's DHCP range`,
    );
  }
  if (sights.some(({ Problem }) => !Problem)) return;
  throw invalid(
    withCause(
      `no node can hold ${address}`,
      sights.map(({ node, Problem }) => `${node}: ${Problem}`).join("; "),
    ),
  );
}

const allowing = (nodes: readonly string[]) =>
  nodes.length > 0 ? { Nodes: [...new Set(nodes)] } : {};

const withReports = (nodes: readonly Node[], reports: readonly Member[]): Member[] =>
  nodes.map(({ ID }) => reports.find(({ NodeID }) => NodeID === ID) ?? { NodeID: ID });

export const methods: Handlers<keyof Methods> = {
  "floating.add"({ tx }, wanted) {
    const known = tx.get("floating", wanted.name);
    const Members = withReports(checkWanted(tx, wanted), known?.Members ?? []);
    const fields = { ID: wanted.name, ...allowing(wanted.nodes), Members };
    if (known) {
      const { Nodes: _, ...rest } = known;
      tx.update("floating", { ...rest, ...fields });
    } else tx.create("floating", fields);
    return null;
  },
  "floating.remove"({ tx }, { name }) {
    if (!tx.get("floating", name)) {
      throw new FleetError("not-found", `${name} is not a floating address: see fleet floating ls`);
    }
    tx.remove("floating", name);
    return null;
  },
  "floating.seen"({ tx }, { name, members }) {
    const known = tx.get("floating", name);
    if (known) {
      tx.update("floating", { ...known, Members: withReports(chooseMembers(tx, known), members) });
    }
    return null;
  },
};
