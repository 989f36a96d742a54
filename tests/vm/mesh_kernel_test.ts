/**
 * Tests the IPVS, nftables and ESP settings from `src/core/network` by loading them directly into
 * Debian's kernel, without an engine or agent. Network namespaces stand in for tasks, and external
 * requests come from the virtual machines' network. The test is fast, and covers both backends.
 */
import assert from "node:assert/strict";
import { deriveKey } from "@/src/adapters/network/esp_host.ts";
import type { MeshKind } from "@/src/core/network/balancing/balancer.ts";
import { type DesiredState, desiredState } from "@/src/core/network/desired.ts";
import { desiredEsp, planEsp } from "@/src/core/network/esp.ts";
import { ipvsLine, ipvsServices, parseIpvs, planIpvs } from "@/src/core/network/balancing/ipvs.ts";
import { nftScript } from "@/src/core/network/nftables/patch.ts";
import { nftRuleset } from "@/src/core/network/nftables/ruleset.ts";
import type { EndpointAssignment, NetworkAssignment } from "@/src/model/calls/session.ts";
import { thousandServices } from "../support/thousand_services.ts";
import { captureDuring } from "./support/cable_capture.ts";
import { enforce } from "./support/enforce.ts";
import { leanImage } from "./support/lean_image.ts";
import type { VirtualMachine } from "./support/virtual_machine.ts";
import { type VmLab, withVms } from "./support/vm_lab.ts";
import { VM_PREFIX } from "./support/vm_network.ts";
import { deletions, parseFlows } from "@/src/adapters/network/conntrack.ts";
import { staleFlows } from "@/src/core/network/balancing/stale_flows.ts";
import { nodePorts, planGuards } from "@/src/core/network/firewall/guard_plan.ts";
import { ownerRules } from "@/src/core/network/firewall/port_guard.ts";
import { EMPTY_PICTURE } from "@/src/core/network/picture.ts";
import { firewallSteps } from "./support/firewall_steps.ts";
import { dependentSteps } from "./support/vm_cluster.ts";

const TASKS = ["10.0.0.2", "10.0.0.3", "10.0.0.4"];
const INGRESS: NetworkAssignment = {
  name: "ingress",
  vni: 4096,
  port: 4789,
  subnet: "10.0.0.0/24",
  gateway: "10.0.0.9",
  internal: false,
  ingress: true,
  peers: [],
};

/**
 * Returns the first machine's desired state for a service that has a virtual address and several
 * published ports. `phase` maps a task's address to the task's state.
 */
function state(phase: (address: string) => "serving" | "draining" | "gone"): DesiredState {
  const endpoints = TASKS.filter((address) => phase(address) !== "gone").map((
    address,
  ): [string, EndpointAssignment] => [address, {
    nodeId: "n1",
    serviceId: "s",
    names: [],
    addresses: [{ networkId: "net", address }],
    serving: phase(address) === "serving",
    ...(phase(address) === "draining" ? { draining: true } : {}),
  }]);
  return desiredState({
    networks: new Map([["net", INGRESS]]),
    endpoints: new Map(endpoints),
    services: new Map([["s", {
      name: "web",
      networks: [{ networkId: "net", aliases: [], vip: "10.0.0.5" }],
      ports: [
        { protocol: "tcp", published: 8080, target: 80 },
        { protocol: "tcp", published: 8082, target: 80, source: "node-local" },
        { protocol: "udp", published: 9000, target: 9000 },
        { protocol: "sctp", published: 9100, target: 9101 },
        { protocol: "tcp", published: 61, target: 61, count: 20, source: "node-local" },
        { protocol: "udp", published: 20_000, target: 8_990, count: 20 },
      ],
    }]]),
  }, { nodeId: "n1", dataPathAddr: "10.88.0.1", dataPathMtu: 1500, apiPort: 2377 });
}

/**
 * Creates network namespaces for the tasks `t2` to `t4` and the client `t20`. Each task answers
 * with its name over HTTP, UDP and SCTP. Over HTTP, /cgi-bin/slow takes 3 s, and /cgi-bin/who
 * answers with the client's address.
 */
const TASKS_SCRIPT = `set -e
modprobe -a ip_vs ip_vs_rr sctp
for setting in conntrack expire_nodest_conn expire_quiescent_template conn_reuse_mode; do
  echo 1 >/proc/sys/net/ipv4/vs/$setting
done
ip link add fl-4096 type bridge
ip addr add 10.0.0.9/24 dev fl-4096
ip addr add 10.0.0.5/32 dev fl-4096
ip link set fl-4096 address 02:42:0a:00:00:09 up
sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.fl-4096.route_localnet=1
for n in 2 3 4 20; do
  ip netns add t$n
  ip link add veth$n type veth peer name eth0 netns t$n
  ip link set veth$n master fl-4096 up
  ip -n t$n addr add 10.0.0.$n/24 dev eth0
  ip -n t$n link set eth0 address 02:42:0a:00:00:$(printf %02x $n) up
  ip -n t$n link set lo up
  ip -n t$n route add default via 10.0.0.9
  mkdir -p /srv/t$n/cgi-bin
  echo t$n >/srv/t$n/index.html
  printf '#!/bin/sh\\nsleep 3\\nprintf "Content-Type: text/plain\\\\r\\\\n\\\\r\\\\nt'$n'\\\\n"\\n' >/srv/t$n/cgi-bin/slow
  printf '#!/bin/sh\\nprintf "Content-Type: text/plain\\\\r\\\\n\\\\r\\\\n$REMOTE_ADDR\\\\n"\\n' >/srv/t$n/cgi-bin/who
  chmod +x /srv/t$n/cgi-bin/slow /srv/t$n/cgi-bin/who
  ip netns exec t$n busybox httpd -p 80 -h /srv/t$n
  ip netns exec t$n busybox httpd -p 81 -h /srv/t$n
  ip netns exec t$n setsid perl -e 'socket(S,2,1,132); bind(S,pack("S n x12",2,9101)); listen(S,9); while(accept(C,S)){send(C,"t'$n'",0); recv(C,$b,9,0); close C}' >/dev/null 2>&1 &
  ip netns exec t$n setsid perl -e 'socket(S,2,2,17); bind(S,pack("S n x12",2,9000)); while(defined($p=recv(S,$b,99,0))){send(S,"t'$n'",0,$p)}' >/dev/null 2>&1 &
done`;

const NODE = "10,88,0,1";
/** Sends one datagram from the port `from`, and prints the answer. */
const udpClient = (port = 9000, from = 0, seconds = 5): string =>
  `perl -e 'socket(S,2,2,17); bind(S,pack("S n x12",2,${from})); send(S,"x",0,pack("S n C4 x8",2,${port},${NODE})); vec($r,fileno(S),1)=1; select($r,undef,undef,${seconds}) and recv(S,$b,99,0); print "$b\\n"'`;

/**
 * Opens an SCTP association, prints the first message, and acknowledges that message. Run this
 * command on a virtual machine, because the host's kernel may not support SCTP.
 */
const sctpClient = (node = NODE) =>
  `perl -e 'alarm 10; socket(S,2,1,132) or die; connect(S,pack("S n C4 x8",2,9100,${node})) or die "$!"; recv(S,$b,9,0); print "$b\\n"; send(S,"x",0)'`;

const times = (count: number, command: string) =>
  `i=0; while [ $i -lt ${count} ]; do ${command}; i=$((i + 1)); done`;
const answers = (text: string) => text.trim().split("\n").sort();
const counted = (text: string) => [...new Set(answers(text))];

async function contract(t: Deno.TestContext, lab: VmLab, mesh: MeshKind): Promise<void> {
  const machine = lab.machines[0]!;
  const all = state(() => "serving");
  await t.step(`${mesh}: every address answers, wherever it is asked from`, async () => {
    await enforce(machine, mesh, all);
    const outside = await lab.network.must(
      times(6, "curl -sS -m 5 http://10.88.0.1:8080/index.html"),
    );
    assert.deepEqual(counted(outside), ["t2", "t3", "t4"], "from outside");
    for (const target of ["127.0.0.1:8080", "10.88.0.1:8080", "10.0.0.5"]) {
      const said = await machine.must(times(6, `curl -sS -m 5 http://${target}/index.html`));
      assert.deepEqual(counted(said), ["t2", "t3", "t4"], target);
    }
    for (const target of ["10.0.0.5", "10.88.0.1:8080"]) {
      const said = await machine.must(
        times(6, `ip netns exec t20 curl -sS -m 5 http://${target}/index.html`),
      );
      assert.deepEqual(counted(said), ["t2", "t3", "t4"], `${target} from a container`);
    }
    const who = (port: number) =>
      lab.network.must(times(3, `curl -sS -m 5 http://10.88.0.1:${port}/cgi-bin/who`));
    // busybox shows IPv4 addresses in IPv6 form.
    const mapped = (address: string) => [`[::ffff:${address}]`];
    assert.deepEqual(counted(await who(8080)), mapped("10.0.0.9"), "masqueraded");
    assert.deepEqual(counted(await who(8082)), mapped(lab.network.gateway), "node-local");
    assert.deepEqual(counted(await who(80)), mapped(lab.network.gateway), "a range");
    const shifted = await lab.network.must(times(3, udpClient(20_010)));
    assert.deepEqual(counted(shifted), ["t2", "t3", "t4"], "a range with other targets");
    const udp = await lab.network.must(
      times(6, udpClient()),
    );
    assert.deepEqual(counted(udp), ["t2", "t3", "t4"], "UDP");
    const sctp = await lab.machines[1]!.must(`modprobe sctp; ${times(6, sctpClient())}`);
    assert.deepEqual(counted(sctp), ["t2", "t3", "t4"], "SCTP");
    for (
      const near of [sctpClient(), sctpClient("127,0,0,1"), `ip netns exec t20 ${sctpClient()}`]
    ) {
      assert.deepEqual(counted(await machine.must(times(6, near))), ["t2", "t3", "t4"], near);
    }
  });

  await t.step(`${mesh}: only the node reaches a task, and only at declared ports`, async () => {
    const ask = (port: number, seconds = 2) =>
      `curl -sS -m ${seconds} http://10.0.0.2:${port}/index.html`;
    assert.equal(await machine.must(ask(80, 10)), "t2\n");
    assert.equal(await machine.must(`ip netns exec t2 ${ask(81, 10)}`), "t2\n");
    const direct = `ip netns exec t20 ${ask(80)}`;
    const route = (verb: string) => `ip -n t20 route ${verb} 10.0.0.2 via 10.0.0.9`;
    for (const script of [ask(81), direct, `${route("add")}; ${direct}; ${route("del")}`]) {
      assert.equal((await machine.run(script)).stdout, "", script);
    }
  });

  await t.step(`${mesh}: a task that drains keeps its connections and gets no more`, async () => {
    const slow = lab.network.must(
      times(3, "curl -sS -m 10 http://10.88.0.1:8080/cgi-bin/slow &").replace("&;", "&") + "; wait",
    );
    await machine.until("[ $(pgrep -fc 'sleep 3') -ge 3 ]", 10_000);
    await enforce(machine, mesh, state((address) => address === TASKS[0] ? "draining" : "serving"));
    const fresh = await lab.network.must(
      times(6, "curl -sS -m 5 http://10.88.0.1:8080/index.html"),
    );
    assert.deepEqual(counted(fresh), ["t3", "t4"]);
    assert.deepEqual(answers(await slow), ["t2", "t3", "t4"]);
    await enforce(machine, mesh, state((address) => address === TASKS[0] ? "gone" : "serving"));
  });

  await t.step(
    `${mesh}: a port without tasks refuses connections, and settings of others are unchanged`,
    async () => {
      await machine.must("ipvsadm -A -t 192.0.2.1:80 -s wlc; ipvsadm -A -f 7 -s rr");
      await enforce(machine, mesh, state(() => "gone"));
      const refused = await lab.network.run("curl -sS -m 3 http://10.88.0.1:8080/");
      assert.match(refused.stderr, /refused|Couldn't connect/);
      assert.equal(
        await machine.must("ipvsadm -Sn"),
        "-A -t 192.0.2.1:80 -s wlc\n-A -f 7 -s rr\n",
      );
      await machine.must("ipvsadm -D -t 192.0.2.1:80; ipvsadm -D -f 7");
    },
  );
}

/** The lab tests have this case for nftables. */
async function steadyClient(t: Deno.TestContext, lab: VmLab): Promise<void> {
  await t.step("ipvs: a UDP client that began without a task reaches the next one", async () => {
    const machine = lab.machines[0]!;
    const ask = (seconds: number) => lab.network.must(udpClient(9000, 5100, seconds));
    assert.equal(await ask(0.2), "\n");
    const all = state(() => "serving");
    await enforce(machine, "ipvs", all);
    await ask(0.2);
    const listed = await machine.must("conntrack -L -f ipv4 -p udp --sport 5100");
    const stale = staleFlows(all, parseFlows(listed, new Set([machine.address])));
    assert.equal(stale.length, 1, listed);
    await machine.must(`conntrack ${deletions(stale)[0]!.join(" ")}`);
    assert.match(await ask(5), /^t\d/);
  });
}

async function ownersFirewall(t: Deno.TestContext, lab: VmLab): Promise<void> {
  const machine = lab.machines[0]!;
  const all = state(() => "serving");
  const ports = { ...nodePorts(all, EMPTY_PICTURE, "ipvs"), addresses: [machine.address] };
  const plan = async (commands: readonly string[] = []) => {
    const script = commands.map((line) => `iptables ${line} && `).join("");
    const listed = await machine.must(`${script}iptables -S && { nft list table inet own || :; }`);
    const filter = listed.split("\n");
    return planGuards(ports, ownerRules(4, filter, [listed]), filter);
  };
  await machine.must("iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER");
  await firewallSteps(dependentSteps(t), lab, {
    ports: [8080, 8082],
    async audit() {
      const { commands, forwarded } = await plan((await plan()).commands);
      assert.deepEqual(commands, [], "iptables prints the rules as fleet writes them");
      await enforce(machine, "ipvs", { ...all, forwarded: new Set(forwarded) });
    },
  });
  await t.step(
    "ipvs: a firewall that denies by default leaves virtual addresses open",
    async () => {
      const deny = (verb: string) =>
        `for chain in INPUT OUTPUT; do iptables ${verb} $chain -m conntrack --ctstate NEW -j DROP; done`;
      await machine.must(deny("-A"));
      const { stdout } = await machine.run("ip netns exec t20 curl -s -m 20 http://10.0.0.5/");
      await machine.must(deny("-D"));
      assert.match(stdout, /^t\d/);
    },
  );
}

/** Measures IPVS with the same thousand services that `tests/bench/mesh.ts` uses for nftables. */
async function thousand(t: Deno.TestContext, machine: VirtualMachine): Promise<void> {
  await t.step(
    "ipvs: a thousand services with ten tasks each are applied completely, and so is a change of one task",
    async () => {
      const put = async (state: DesiredState) => {
        const had = parseIpvs(await machine.must("ipvsadm -Sn"));
        const lines = planIpvs(ipvsServices(state), had).map(ipvsLine);
        // Measure the time inside the virtual machine, because the connection to it is slow.
        const times = await machine.must(
          `cat >/run/lines <<'END'\n${
            lines.join("\n")
          }\nEND\ncut -d' ' -f1 /proc/uptime; ipvsadm -R </run/lines; cut -d' ' -f1 /proc/uptime`,
        );
        const [began = 0, ended = 0] = times.trim().split("\n").map(Number);
        console.log(`    ${lines.length} lines in ${Math.round((ended - began) * 1000)} ms`);
        assert.deepEqual(
          planIpvs(ipvsServices(state), parseIpvs(await machine.must("ipvsadm -Sn"))),
          [],
        );
      };
      await put(thousandServices());
      await put(thousandServices(4_711));
      await machine.must("ipvsadm -C");
    },
  );
}

/**
 * The desired state of machine `index` (1 or 2), which shares an encrypted network with the other
 * machine. `ids` are the ids of the keys, oldest first.
 */
function sealed(index: number, ids: readonly number[]): DesiredState {
  const other = 3 - index;
  return desiredState({
    networks: new Map([["net", {
      name: "sealed",
      vni: 4097,
      port: 4790,
      subnet: "10.0.7.0/24",
      gateway: `10.0.7.${index}`,
      internal: false,
      encryption: {
        keys: ids.map((id) => ({ id, key: new Uint8Array(32).fill(id).toBase64() })),
        primary: ids.at(-2)!,
      },
      peers: [{ nodeId: "other", addr: `10.88.0.${other}`, gateway: `10.0.7.${other}` }],
    }]]),
    endpoints: new Map(),
    services: new Map(),
  }, { nodeId: `n${index}`, dataPathAddr: `10.88.0.${index}`, dataPathMtu: 1500, apiPort: 2377 });
}

const link = (index: number, mtu: number) => {
  const [other, mac] = [3 - index, (n: number) => `02:42:0a:00:07:0${n}`];
  return `set -e
modprobe -a vxlan esp4 xfrm_user gcm
ip link add fl-4097 type bridge
ip addr add 10.0.7.${index}/24 dev fl-4097
ip link set fl-4097 mtu ${mtu} address ${mac(index)} up
ip link add flx-4097 type vxlan id 4097 dstport 4790 local 10.88.0.${index} nolearning proxy
ip link set flx-4097 mtu ${mtu} master fl-4097 up
ip neigh replace 10.0.7.${other} lladdr ${mac(other)} dev fl-4097 nud permanent
bridge fdb replace ${mac(other)} dev flx-4097 dst 10.88.0.${other} self permanent`;
};

async function encryption(t: Deno.TestContext, lab: VmLab): Promise<void> {
  const esp = (index: number, ids: readonly number[]) =>
    desiredEsp(sealed(index, ids).networks, deriveKey);
  const batch = (index: number, lines: readonly string[]) =>
    lab.machines[index - 1]!.must(`ip -batch - <<'END'\n${lines.join("\n")}\nEND`);
  const [vm1, vm2] = lab.machines as [VirtualMachine, VirtualMachine];
  for (const index of [1, 2]) {
    const desired = sealed(index, [1, 2, 3]);
    const machine = lab.machines[index - 1]!;
    await machine.must("modprobe -a esp4 xfrm_user gcm");
    await batch(index, planEsp(esp(index, [1, 2, 3]), { associations: [], policies: [] }));
    await machine.must(`nft -f - <<'END'\n${nftScript(nftRuleset(desired))}\nEND`);
    await machine.must(link(index, desired.networks[0]!.mtu));
  }
  const sniffed = (run: () => Promise<void>) =>
    captureDuring(lab.network, { host: vm2.address, port: 4790, text: "MARKEDTEXT" }, run);

  await t.step("encrypted: the link carries only ESP, and nothing of the text", async () => {
    await vm2.must(
      "mkdir -p /srv/sealed && yes MARKEDTEXT 2>/dev/null | head -c 300000 >/srv/sealed/file; busybox httpd -p 10.0.7.2:80 -h /srv/sealed",
    );
    const seen = await sniffed(async () => {
      assert.equal(await vm1.must("curl -sS -m 20 http://10.0.7.2/file | wc -c"), "300000\n");
    });
    assert(seen.esp > 50, `${seen.esp} packets of ESP`);
    assert.deepEqual([seen.clear, seen.text], [0, 0]);
  });

  await t.step("encrypted: a rotation loses no packet, one node after the other", async () => {
    const ping = vm1.must("busybox ping -c 50 -i 0.1 -W 2 10.0.7.2 | tail -n 2");
    await batch(1, planEsp(esp(1, [2, 3, 4]), esp(1, [1, 2, 3])));
    // The other machine does not know the new key yet, but the two must still reach each other.
    await vm1.must("busybox ping -c 5 -i 0.1 -W 2 10.0.7.2");
    await batch(2, planEsp(esp(2, [2, 3, 4]), esp(2, [1, 2, 3])));
    assert.match(await ping, /50 packets transmitted, 50 packets received, 0% packet loss/);
  });

  await t.step("encrypted: without the kernel's policies nothing leaves at all", async () => {
    const seen = await sniffed(async () => {
      await vm1.must("ip xfrm policy flush; ip xfrm state flush");
      assert.notEqual((await vm1.run("busybox ping -c 3 -i 0.2 -W 1 10.0.7.2")).code, 0);
    });
    assert.deepEqual([seen.clear, seen.text], [0, 0]);
    await batch(1, planEsp(esp(1, [2, 3, 4]), { associations: [], policies: [] }));
    await vm1.must("busybox ping -c 3 -i 0.2 -W 2 10.0.7.2");
  });

  await t.step("encrypted: unencrypted packets are dropped", async () => {
    await vm2.must("ip xfrm policy flush; ip xfrm state flush; nft delete chain ip fleet sealed");
    const seen = await sniffed(async () => {
      assert.notEqual((await vm2.run("busybox ping -c 3 -i 0.2 -W 1 10.0.7.1")).code, 0);
    });
    assert(seen.clear >= 3, "the packets were sent");
  });
}

Deno.test("the kernel applies the settings of the mesh and of encrypted networks", async (t) => {
  const folder = await Deno.makeTempDir({ prefix: `${VM_PREFIX}${Deno.pid}-` });
  try {
    await withVms({ count: 2, share: folder, memoryMb: 512, image: leanImage }, async (lab) => {
      const [vm1] = lab.machines as [VirtualMachine];
      await vm1.must(TASKS_SCRIPT);
      await contract(t, lab, "ipvs");
      await steadyClient(t, lab);
      await ownersFirewall(t, lab);
      await thousand(t, vm1);
      await contract(t, lab, "nftables");
      await encryption(t, lab);
    });
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
