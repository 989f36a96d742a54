import assert from "node:assert/strict";
import { inNetworkNamespace } from "../support/in_namespace.ts";

const PEER = "02:42:0a:00:00:63";
/** Commands in the order in which they run, and whether each must lead to an audit. */
const STEPS: readonly (readonly [command: string, matters: boolean])[] = [
  ["true", false],
  ["ip -j -d link show; nft list ruleset; iptables -S; bridge fdb show", false],
  ["ip neigh add 10.9.0.2 lladdr 02:00:00:00:00:02 dev fl-9; ip neigh flush dev fl-9", false],
  [`nft 'add element ip fleet peers { ${PEER} }'`, true],
  [`ip neigh del 10.0.0.99 dev flx-9`, true],
  ["true", false],
  [`bridge fdb del ${PEER} dev flx-9 self`, true],
  ["ip addr flush dev fl-9", true],
  ["ip link set flx-9 down", true],
  ["ip link del flx-9", true],
  ["iptables -F DOCKER-USER", true],
  ["nft flush ruleset", true],
  ["ip xfrm policy flush", true],
  // So many harmless notifications that the socket overflows: one that matters may be lost.
  [
    "for i in $(seq 2000); do echo neigh add 10.9.$((i / 200)).$((i % 200 + 3)) lladdr 02:00:00:00:00:03 dev fl-9; done | ip -force -batch -; true",
    true,
  ],
  ["true", false],
];

const SET_UP = `
ip link add fl-9 type bridge
ip addr add 10.9.0.1/16 dev fl-9
ip link add flx-9 type vxlan id 9 dstport 4789 nolearning
ip link set flx-9 addrgenmode none up
ip neigh add 10.0.0.99 lladdr ${PEER} dev flx-9 nud permanent
bridge fdb add ${PEER} dev flx-9 dst 192.0.2.1 self permanent
nft 'add table ip fleet; add set ip fleet peers { type ether_addr; }'
iptables -N DOCKER-USER
iptables -A DOCKER-USER -j RETURN
ip xfrm policy add src 192.0.2.1 dst 192.0.2.2 dir out
`;

const PROGRAM = `
const { KernelChanges } = await import(Deno.args[0]);
const run = async (script) => {
  const { success, stderr } = await new Deno.Command("sh", { args: ["-ec", script] }).output();
  if (!success) throw new Error(script + ": " + new TextDecoder().decode(stderr));
};
const sockets = () => Deno.readTextFileSync("/proc/net/netlink").split("\\n")
  .filter((line) => /^\\S+ +\\d+ +[1-9]\\d* +0*[1-9a-f]/.test(line)).length;
await run(${JSON.stringify(SET_UP)});
const changes = KernelChanges.watch();
const seen = [];
for (const [command] of ${JSON.stringify(STEPS)}) {
  await run(command);
  seen.push([command, changes.hasChanged()]);
}
const open = sockets();
changes.close();
console.log(JSON.stringify({ seen, sockets: [open, sockets()] }));
`;

Deno.test("the kernel reports what an audit would repair, and not what happens all the time", async () => {
  assert.deepEqual(await inNetworkNamespace(PROGRAM, "src/adapters/network/kernel_changes.ts"), {
    seen: STEPS,
    sockets: [3, 0],
  });
});
