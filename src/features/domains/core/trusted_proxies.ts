import { FleetError } from "@/src/base/errors.ts";
import { isAddressOrSubnet } from "@/src/model/networks/address_lists.ts";

const MAX_PROXIES = 100;
/** The most trusted proxies in a row through which a client's address is followed. */
const MAX_HOPS = 4;

/** HAProxy's condition for a request whose last proxy claims that the browser uses HTTPS. */
export const CLAIMS_HTTPS = "{ req.hdr(x-forwarded-proto,-1) -m str -i https wss }";

/** Returns the addresses and subnets without duplicates. @throws FleetError invalid */
export function checkedProxies(proxies: readonly string[]): string[] {
  if (proxies.length > MAX_PROXIES) {
    throw new FleetError("invalid", `more than ${MAX_PROXIES} trusted proxies: name their subnets`);
  }
  for (const proxy of proxies) {
    if (!isAddressOrSubnet(proxy)) {
      throw new FleetError(
        "invalid",
        `"${proxy}" is not the address of a proxy: write it as 192.168.1.2 or 10.8.0.0/24`,
      );
    }
    if (proxy.endsWith("/0")) {
      throw new FleetError(
        "invalid",
        `with ${proxy}, every visitor could claim any address: name only your proxies`,
      );
    }
  }
  return [...new Set(proxies)];
}

/**
 * A frontend's rules that tell tasks the client and its scheme. The client is the last address in
 * `X-Forwarded-For` that is not a trusted proxy, because the client itself can write earlier ones.
 * @param judge rules that see the request before its headers are replaced, with the client in
 * `txn.fleet_client`, and the number of addresses that trusted proxies have added in `txn.fleet_hops`
 */
export function forwardingRules(
  scheme: string,
  trusted: readonly string[],
  judge: readonly string[] = [],
): string[] {
  const headers = (client: string, proto: string) => [
    `  http-request set-header X-Forwarded-For %[${client}]`,
    `  http-request set-header X-Real-IP %[${client}]`,
    `  http-request set-header X-Forwarded-Proto ${proto}`,
  ];
  const begin = [
    "  http-request set-var(txn.fleet_client) src",
    "  http-request set-var(txn.fleet_hops) int(0)",
  ];
  if (trusted.length === 0) {
    return [...judge.length > 0 ? begin : [], ...judge, ...headers("src", scheme)];
  }
  const hops = Array.from({ length: MAX_HOPS }, (_, i) => `req.hdr_ip(x-forwarded-for,-${i + 1})`);
  return [
    ...trusted.map((proxy) => `  acl fleet-trusted var(txn.fleet_client) -m ip ${proxy}`),
    ...begin,
    `  http-request set-var(txn.fleet_scheme) str(${scheme})`,
    `  http-request set-var(txn.fleet_scheme) str(https) if fleet-trusted ${CLAIMS_HTTPS}`,
    // An entry that is no address ends the chain.
    ...hops.flatMap((hop, i) => {
      const isFound = hops.slice(0, i + 1).map((each) => `{ ${each} -m found }`).join(" ");
      return [
        `  http-request set-var(txn.fleet_hops) int(${i + 1}) if fleet-trusted ${isFound}`,
        `  http-request set-var(txn.fleet_client) ${hop} if fleet-trusted ${isFound}`,
      ];
    }),
    ...judge,
    ...headers("var(txn.fleet_client)", "%[var(txn.fleet_scheme)]"),
  ];
}
