import { cidrText, overlap, parseCidr } from "../../base/cidr.ts";
import type { OverlaySupport } from "../../model/node.ts";

/**
 * A range of external addresses that a node cannot reach, because the range overlaps the subnet of
 * a container network.
 */
export interface Hidden {
  /** Name of the container network. */
  readonly network: string;
  readonly subnet: string;
  readonly what: string;
}

/**
 * Lists the outside addresses that a node cannot reach because its overlay networks shadow them.
 * `subnets` maps each network's name to its subnet.
 */
export function hiddenFrom(
  subnets: Readonly<Record<string, string>>,
  { Resolvers = [], Subnets = [], Routes = [] }: OverlaySupport,
): Hidden[] {
  const outside = [
    ...Resolvers.map((address) => [`${address}/32`, `its name server ${address}`] as const),
    ...Subnets.map((text) => [text, `${withoutHostLength(text)}, which it is on itself`] as const),
    ...Routes.map((text) => [text, `${text}, which it reaches through a router`] as const),
  ];
  return Object.entries(subnets).sort().flatMap(([network, subnet]) => {
    const range = parseCidr(subnet);
    if (!range) return [];
    return outside.flatMap(([text, what]) => {
      const other = parseCidr(text);
      return other && overlap(range, other) ? [{ network, subnet: cidrText(range), what }] : [];
    });
  });
}

const withoutHostLength = (text: string) => text.replace(/\/32$/, "");
