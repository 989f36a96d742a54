import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { desiredState } from "@/src/core/network/desired.ts";
import { nftScript } from "@/src/core/network/nftables/patch.ts";
import { nftRuleset } from "@/src/core/network/nftables/ruleset.ts";
import { EMPTY_PICTURE } from "@/src/core/network/picture.ts";

/**
 * A hub with the nodes 1 and 2 and the stranger 3, who also claims the address of node 1. Prints
 * the source ports of the frames that reach node 2.
 */
const SCRIPT = `mount -t tmpfs run /run
nft -f -
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0
for n in 1 2 3; do
  ip netns add n$n
  ip link add to$n up type veth peer name eth0 netns n$n
  ip addr add 10.9.$n.1/24 dev to$n
  ip -n n$n addr add 10.9.$n.2/24 dev eth0
  ip -n n$n link set eth0 up
  ip -n n$n route add default via 10.9.$n.1
done
ip -n n3 addr add 10.9.1.2/32 dev eth0
on() { n=$1; shift; nsenter --net=/run/netns/n$n "$@"; }
on 2 nft 'table ip t { set ports { type inet_service; flags dynamic; }
  chain c { type filter hook input priority 0; udp dport 4789 add @ports { udp sport }; }; }'
send() {
  on $1 python3 -c "import socket; s = socket.socket(2, 2); s.bind(('$2', $3)); s.sendto(b'x', ('10.9.2.2', 4789))"
  on $1 ping -c1 -W5 10.9.2.2 >/dev/null
}
send 3 10.9.3.2 1003
send 3 10.9.1.2 1002
send 1 10.9.1.2 1001
on 2 nft list set ip t ports`;

Deno.test("a hub forwards VXLAN between nodes, and from nobody else", async () => {
  const peers = [1, 2].map((n) => ({
    nodeId: `n${n}`,
    addr: `10.9.${n}.2`,
    gateway: `10.0.0.${n}`,
  }));
  const network = {
    name: "net",
    vni: 4096,
    port: 4789,
    subnet: "10.0.0.0/24",
    gateway: "10.0.0.9",
    internal: false,
    peers,
  };
  const stdin = nftScript(nftRuleset(desiredState(
    { ...EMPTY_PICTURE, networks: new Map([["net", network]]) },
    { nodeId: "hub", dataPathAddr: "10.9.1.1", dataPathMtu: 1500, apiPort: 2377 },
  )));
  const arrived = await must(["unshare", "--net", "--mount", "sh", "-ec", SCRIPT], { stdin });
  assert.match(arrived, /elements = \{ 1001 \}/);
});
