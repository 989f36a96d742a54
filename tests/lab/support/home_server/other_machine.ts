/** A machine at the far end of a cable of its own, such as the LAN's router. */
export interface OtherMachine {
  /** Its network namespace, and the host's end of the cable. */
  readonly name: string;
  readonly address: string;
}

export const ROUTER: OtherMachine = { name: "router", address: "198.51.100.1" };
export const VPN_PROVIDER: OtherMachine = { name: "provider", address: "198.51.100.2" };

/**
 * A script that makes the machine inside a host, and defines `there` to run commands on it. The
 * host gets a route and no second address, with which `fleet init` would need a flag.
 */
export function plugIn({ name, address }: OtherMachine): string {
  return `there() { nsenter --net=/run/netns/${name} "$@"; }
ip netns add ${name}
ip link add ${name} up type veth peer name eth0 netns ${name}
ip route add ${address} dev ${name}
there sh -ec 'ip address add ${address} dev eth0; ip link set eth0 up; ip link set lo up
  ip route add default dev eth0'`;
}

/** A dnsmasq command that knows only the given names, and forwards nothing. */
export function nameServer(addresses: Readonly<Record<string, string>>): string {
  const records = Object.entries(addresses).map(([name, address]) =>
    `--host-record=${name},${address} --local=/${name}/`
  );
  const alone = "--conf-file=/dev/null --pid-file= --no-resolv --no-hosts --user=root --group=root";
  return `dnsmasq ${alone} ${records.join(" ")}`;
}
