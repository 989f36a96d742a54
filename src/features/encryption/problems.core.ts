/** Lists the paths between nodes that must be encrypted and are not. */
import { FleetError } from "@/src/base/errors.ts";
import { checkDefaultTunnel } from "@/src/core/control/tunnel.ts";
import { isCut, isPublicPath, shareTunnel } from "@/src/model/networks/clear_paths.ts";
import { tunnelAddressOf } from "@/src/model/networks/tunnel_plan.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { Problem } from "@/src/model/problem.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { liveNodes, proxiedNetworks, publicEnds } from "./need.core.ts";

const TURN_ON = "fleet network wireguard on";
const UNTIL_BLOCKED =
  "five minutes after the nodes' upgrade; then fleet blocks this, unless WireGuard works";
const MAX_NAMED = 5;

export function* problems(view: View): Iterable<Problem> {
  const nodes = liveNodes(view);
  if (nodes.length < 2) return;
  // Once the tunnel carries traffic, the nodes outside it are the cause.
  const ends = clusterOf(view)?.Tunnel?.Carries
    ? nodes.filter((node) => tunnelAddressOf(node) === undefined)
    : publicEnds(view, nodes);
  for (const node of ends) {
    const others = nodes.filter((other) => other !== node && isPublicPath(view, node, other));
    if (others.length === 0) continue;
    const isClosed = others.some((other) => isCut(view, node, other, false));
    const traffic = `its containers' traffic with ${namesOf(others)} would cross a public network`;
    yield {
      ...problemOf(view, traffic, isClosed, UNTIL_BLOCKED),
      Subject: nodeName(node),
      Page: `#/node/${node.ID}`,
    };
  }
  if (ends.length > 0) return;
  for (const { network, proxy } of proxiedNetworks(view)) {
    const members = nodes.filter(({ ID }) => network.Gateways?.[ID] !== undefined);
    const [first, ...others] = members;
    if (!first || others.every((other) => shareTunnel(first, other))) continue;
    const isClosed = others.some((other) => isCut(view, first, other, true));
    const traffic = `HTTPS requests to ${proxy} would pass between ${namesOf(members)}`;
    yield {
      ...problemOf(view, traffic, isClosed, "WireGuard works"),
      Subject: `network ${network.Spec.Name}`,
    };
  }
}

/** @param until the end of the traffic in clear, if it is not blocked */
function problemOf(
  view: View,
  traffic: string,
  isClosed: boolean,
  until: string,
): Omit<Problem, "Subject"> {
  const common = { Kind: "path-unencrypted", WayOut: wayOut(view) };
  if (isClosed) {
    const Sentence = `${traffic} in clear, so fleet blocks this until WireGuard works`;
    return { ...common, Severity: "error", Title: "Traffic between machines is blocked", Sentence };
  }
  return {
    ...common,
    Severity: "warning",
    Title: "Traffic between machines is not encrypted",
    Sentence: `${traffic.replace("would ", "may still ")} in clear, until ${until}`,
  };
}

function wayOut(view: View): string {
  const cluster = clusterOf(view)!;
  const { Tunnel, TunnelOff } = cluster;
  if (TunnelOff) return TURN_ON;
  if (Tunnel) {
    return `open UDP port ${Tunnel.Port} between the nodes, and install wireguard-tools on each, ` +
      "with wireguard-go if its kernel lacks WireGuard; fleet network wireguard status shows what is missing";
  }
  try {
    checkDefaultTunnel(view, cluster);
    return TURN_ON;
  } catch (error) {
    if (error instanceof FleetError) return error.message;
    throw error;
  }
}

function namesOf(nodes: readonly Node[]): string {
  const names = nodes.map(nodeName).sort();
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  return names.slice(0, MAX_NAMED).join(", ") + more;
}
