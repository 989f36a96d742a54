/** Filters for the networks that a task joins, and for the ports of the web proxy. */
import {
  isEncrypted,
  type Network,
  type NetworkSpec,
  subnetOf,
} from "../../model/networks/network.ts";
import type { NetworkAttachment, Task } from "../../model/tasks/task.ts";
import type { View } from "../../model/view.ts";
import { nodeName } from "../../model/nodes/node.ts";
import { isExternal } from "../../model/networks/node_networks.ts";
import { webPortsTaken } from "../../model/domains/web_ports.ts";
import { renumberCommand } from "../../model/networks/renumbering.ts";
import { shareCommand, sharingObstacle } from "../../model/networks/shared_networks.ts";
import type { Filter } from "./filter.ts";
import { hasUnknownPorts, openingAdvice, wouldOpenPorts } from "../../model/ports/exposure.ts";
import type { Service } from "../../model/services/service.ts";
import { withCause } from "../../base/errors.ts";

export function networkFilters(view: View, task: Task): Filter[] {
  const filters: Filter[] = [];
  if (task.NetworksAttachments?.some((one) => isOnOverlay(view, one))) filters.push(overlay);
  for (const { OnNode } of task.NetworksAttachments ?? []) {
    if (!OnNode) continue;
    filters.push(isExternal(OnNode) ? localNetworkFilter(view, OnNode) : parentFilter(OnNode));
  }
  for (const { NetworkID, IsShared } of task.NetworksAttachments ?? []) {
    const network = IsShared && view.get("network", NetworkID);
    if (network) filters.push(sharedNetworkFilter(network));
  }
  const encrypted = (task.NetworksAttachments ?? []).flatMap(({ NetworkID }) => {
    const network = view.get("network", NetworkID);
    return network && isEncrypted(network) ? [network.Spec.Name ?? network.ID] : [];
  });
  if (encrypted.length > 0) filters.push(encryption(encrypted[0]!));
  const service = view.get("service", task.ServiceID ?? "");
  if (service && hasUnknownPorts(view, service)) filters.push(exposureFilter(view, service));
  return filters;
}

/** Refuses public nodes that could not close the ports of a service that was not put there. */
function exposureFilter(view: View, service: Service): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => !wouldOpenPorts(view, service, node),
    refusal: ({ node }) => ({
      what: `public ${node.ID}`,
      cause: "constraints",
      say: () =>
        `the internet would reach its ports on ${nodeName(node)}: to allow that, ${
          openingAdvice(service, node)
        }`,
    }),
  };
}

/** A task in a plan has no addresses yet, so the network's driver tells. */
function isOnOverlay(view: View, { NetworkID, Addresses, OnNode }: NetworkAttachment): boolean {
  if (OnNode) return false;
  if (Addresses?.length) return true;
  return view.get("network", NetworkID)?.Spec.Driver?.Name === "overlay";
}

/** Refuses nodes that report a problem with overlay networking. */
export const overlay: Filter = {
  dynamic: false,
  passes: ({ node }) => node.Description?.Overlay?.Problem === undefined,
  refusal: ({ node }) => {
    const why = node.Description?.Overlay?.Problem ?? "";
    return {
      what: `overlay ${why}`,
      cause: "network",
      say: ({ nodes }) => withCause(`no overlay networks on ${nodes}`, why),
    };
  },
};

/** Refuses all nodes but the one whose engine has the network, as from `docker network create`. */
function localNetworkFilter(view: View, network: NetworkSpec): Filter {
  const { name = "", node: ownerId = "" } = network.Driver?.Options ?? {};
  const owner = view.get("node", ownerId);
  const where = owner ? nodeName(owner) : "a node that was removed";
  const isBridge = !owner?.Description?.Overlay?.EngineLans?.includes(name);
  return {
    dynamic: false,
    passes: ({ node }) => node.ID === ownerId,
    refusal: () => ({
      what: `network ${name}`,
      cause: "network",
      ...(isBridge && { command: shareCommand(name) }),
      say: ({ nodes, count }) =>
        `${nodes} ${
          count === 1 ? "lacks" : "lack"
        } the network ${name}, which is local to ${where}`,
    }),
  };
}

/** Refuses nodes that have a local network with a shared network's name, or use its addresses. */
function sharedNetworkFilter(network: Network): Filter {
  const { Name } = network.Spec;
  return {
    dynamic: false,
    passes: ({ node }) => sharingObstacle(network, node) === undefined,
    refusal: ({ node }) => {
      const isLocal = sharingObstacle(network, node)?.kind === "local-network";
      const what = isLocal ? "a local network of that name" : `addresses of ${subnetOf(network)}`;
      return {
        what: `${Name} ${what}`,
        cause: "network",
        command: isLocal ? shareCommand(Name) : renumberCommand(Name),
        say: ({ nodes, count }) =>
          `network ${Name} cannot be on ${nodes}, which ${count === 1 ? "has" : "have"} ${what}`,
      };
    },
  };
}

/** Refuses nodes without the parent interface of a macvlan or ipvlan network. */
function parentFilter(network: NetworkSpec): Filter {
  const { parent = "" } = network.Driver?.Options ?? {};
  const what = `the interface ${parent} of network ${network.Name}`;
  // The engine creates a VLAN such as eth0.10 by itself.
  const isParent = (one: string): boolean => one === parent || one === parent.split(".")[0];
  return {
    dynamic: false,
    passes: ({ node }) =>
      !parent || (node.Description?.Overlay?.Interfaces?.some(isParent) ?? true),
    refusal: () => ({
      what,
      say: ({ nodes, count }) => `${nodes} ${count === 1 ? "lacks" : "lack"} ${what}`,
    }),
  };
}

/**
 * Refuses nodes that cannot encrypt overlay traffic. A task there could not reach the tasks on
 * other nodes over an encrypted network.
 */
function encryption(network: string): Filter {
  return {
    dynamic: false,
    passes: ({ node }) => node.Description?.Overlay?.EncryptionProblem === undefined,
    refusal: ({ node }) => {
      const why = node.Description?.Overlay?.EncryptionProblem ?? "";
      return {
        what: `encryption ${why}`,
        cause: "network",
        say: ({ nodes }) => withCause(`encrypted network ${network} cannot be on ${nodes}`, why),
      };
    },
  };
}

/** A proxy that only labels for Traefik have started would take the ports at that Traefik's restart. */
export const webPorts: Filter = {
  dynamic: false,
  passes: ({ node }) => node.Description?.WebPortUser === undefined,
  refusal: ({ node }) => ({
    what: `web ${node.ID}`,
    say: () => `${webPortsTaken(node)}: remove it, or keep the proxy away with a constraint`,
  }),
};
