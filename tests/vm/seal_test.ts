/**
 * The seal of a clone with IPVS, which takes its packets from the host's own input. Network
 * namespaces stand in for tasks, and the original shows that each way exists.
 * `tests/lab/security/seal_test.ts` has real clones, with nftables.
 */
import assert from "node:assert/strict";
import { desiredState } from "@/src/core/network/desired.ts";
import type { Picture } from "@/src/core/network/picture.ts";
import type { EndpointAssignment, NetworkAssignment } from "@/src/model/calls/session.ts";
import { LISTEN, PORT, SEND } from "../support/message_probes.ts";
import { until } from "../support/until.ts";
import { enforce } from "./support/enforce.ts";
import { leanImage } from "./support/lean_image.ts";
import { PATIENCE_MS } from "./support/vm_cluster.ts";
import { withVms } from "./support/vm_lab.ts";
import { VM_PREFIX } from "./support/vm_network.ts";

/** The network `n` is `10.0.n.0/24`. Its gateway ends with 1, a task with 2, a virtual address with 5. */
const network = (name: string, n: number, more: Partial<NetworkAssignment> = {}) =>
  [name, {
    name,
    vni: n,
    port: 4789,
    subnet: `10.0.${n}.0/24`,
    gateway: `10.0.${n}.1`,
    internal: false,
    peers: [],
    ...more,
  }] as const;

const service = (name: string, vip: string, published: number) =>
  [name, {
    name,
    networks: [{ networkId: name, aliases: [], vip }],
    ports: (["tcp", "udp"] as const).map((protocol) => ({ protocol, published, target: PORT })),
  }] as const;

const task = (name: string, own: string, onMesh: string): EndpointAssignment => ({
  nodeId: "n1",
  serviceId: name,
  names: [],
  addresses: [{ networkId: name, address: own }, { networkId: "mesh", address: onMesh }],
  serving: true,
});

const PICTURE: Picture = {
  networks: new Map([
    network("mesh", 1, { ingress: true }),
    network("shop", 2),
    network("trial", 3, { internal: true, isSealed: true }),
  ]),
  services: new Map([service("shop", "10.0.2.5", 7001), service("trial", "10.0.3.5", 30_000)]),
  endpoints: new Map([
    ["shop", task("shop", "10.0.2.2", "10.0.1.2")],
    ["trial", {
      ...task("trial", "10.0.3.2", "10.0.1.3"),
      publishing: { ports: [], via: "trial" },
    }],
  ]),
};

/** As under an engine, the host's firewall sees the frames on bridges too. */
const SET_UP = `set -e
modprobe -a ip_vs ip_vs_rr br_netfilter
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.vs.conntrack=1
for n in 1 2 3; do
  ip link add fl-$n type bridge
  ip addr add 10.0.$n.1/24 dev fl-$n
  ip link set fl-$n address 02:42:0a:00:0$n:01 up
done
plug() {
  ip link add veth$2 type veth peer name eth$2 netns $1
  ip link set veth$2 master fl-$2 up
  ip link set veth$2 type bridge_slave hairpin on
  ip -n $1 addr add 10.0.$2.2/24 dev eth$2
  ip -n $1 link set eth$2 address 02:42:0a:00:0$2:02 up
}
start() {
  ip netns add $1
  plug $1 $2
  ip -n $1 route add default via 10.0.$2.1
  ip addr add 10.0.$2.5/32 dev fl-$2
  setsid ip netns exec $1 ${LISTEN} /srv/$1 >/dev/null 2>&1 &
}
start shop 2
start trial 3
plug shop 1
setsid ${LISTEN} /srv/host >/dev/null 2>&1 &`;

const byBothProtocols = (places: Readonly<Record<string, string>>): string[] =>
  Object.entries(places).flatMap(([way, at]) => [`tcp,${way},${at}`, `udp,${way},${at}`]);

/** Repeats `sendAndRead` until its text has the sender's message of each way. */
function untilHeard(sender: string, ways: readonly string[], sendAndRead: () => Promise<string>) {
  const lines = ways.map((way) => `${sender} ${way.split(",", 2).join(" ")}\n`);
  const isHeard = async () => {
    const text = await sendAndRead();
    return lines.every((line) => text.includes(line));
  };
  return until(`${lines} arrive`, isHeard, 90_000, 250);
}

Deno.test("a clone is sealed with IPVS", async (t) => {
  await using stack = new AsyncDisposableStack();
  const share = await Deno.makeTempDir({ prefix: `${VM_PREFIX}${Deno.pid}-` });
  stack.defer(() => Deno.remove(share));
  await withVms({ count: 1, share, memoryMb: 512, image: leanImage }, async (lab) => {
    const vm = lab.machines[0]!;
    const patient = { timeoutMs: PATIENCE_MS };
    await vm.must(SET_UP, patient);
    const facts = { nodeId: "n1", dataPathAddr: vm.address, dataPathMtu: 1500, apiPort: 2377 };
    await enforce(vm, "ipvs", desiredState(PICTURE, facts));
    await vm.until("[ $(cat /srv/* | grep -c listens) = 3 ]", PATIENCE_MS);

    const send = (app: string, ways: readonly string[]) =>
      vm.must(`ip netns exec ${app} ${SEND} ${app} ${ways.join(" ")}`, patient);
    /** The clone sends first, so its messages would be there once the original's are. */
    const checkNothingArrives = async (ofClone: string[], ofOriginal: string[]): Promise<void> => {
      const heard = () => vm.must("cat /srv/shop /srv/host");
      await untilHeard("shop", ofOriginal, async () => {
        await send("trial", ofClone);
        await send("shop", ofOriginal);
        return await heard();
      });
      assert.doesNotMatch(await heard(), /trial/);
    };
    const ownWays = byBothProtocols({ own: `10.0.3.5,${PORT}` });

    await t.step("its own virtual address and its published port lead to it", async () => {
      await untilHeard("trial", ownWays, async () => {
        await send("trial", ownWays);
        return await vm.must("cat /srv/trial");
      });
      const visits = byBothProtocols({ port: `${vm.address},30000` });
      await untilHeard("visitor", visits, async () => {
        await lab.network.must(`${SEND} visitor ${visits.join(" ")}`);
        return await vm.must("cat /srv/trial");
      });
    });

    await t.step("it reaches no other virtual address, no published port and no host", async () => {
      const ways = byBothProtocols({
        vip: `10.0.2.5,${PORT}`,
        published: `${vm.address},7001`,
        host: `${vm.address},${PORT}`,
        gateway: `10.0.2.1,${PORT}`,
      });
      const atOwnAddresses = byBothProtocols({
        "own-gateway": `10.0.3.1,${PORT}`,
        "published-at-gateway": "10.0.3.1,7001",
        "published-at-vip": "10.0.3.5,7001",
      });
      await checkNothingArrives([...ways, ...atOwnAddresses], ways);
    });

    await t.step("a virtual address that IPVS lacks does not lead to the host", async () => {
      await vm.must("ipvsadm -C");
      await checkNothingArrives(ownWays, byBothProtocols({ lost: `10.0.2.5,${PORT}` }));
    });
  });
});
