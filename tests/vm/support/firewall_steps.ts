/** The owner's firewall rules in front of IPVS, whose packets pass INPUT and OUTPUT, not FORWARD. */
import assert from "node:assert/strict";
import { FRIEND, loading, OWNER_RULES, STRANGER, visit } from "../../support/owner_rules.ts";
import { until } from "../../support/until.ts";
import type { Step } from "./vm_cluster.ts";
import type { VmLab } from "./vm_lab.ts";

/** A client that only INPUT blocks, as ufw would. Docker's ports ignore that chain. */
const THIRD = "203.0.113.11";
const IN_INPUT = `INPUT -s ${THIRD} -j DROP`;
const IN_FORWARD = `FORWARD -s ${STRANGER} -j DROP`;
const IN_NFTABLES = `nft 'table inet own { chain f { type filter hook forward priority 0;
  ip saddr ${STRANGER} tcp dport 80 drop; }; }'`;

interface Subject {
  /** Ports of the first machine with the target 80. IPVS has the first one. */
  readonly ports: readonly number[];
  /** Resolves when fleet has seen the present rules. */
  audit(): Promise<void>;
}

export async function firewallSteps(step: Step, lab: VmLab, subject: Subject): Promise<void> {
  const { network } = lab;
  const machine = lab.machines[0]!;
  const { ports } = subject;
  const open = async (client: string, seconds: number): Promise<number[]> => {
    const ask = (port: number) =>
      network.must(visit(client, `${machine.address}:${port}`, seconds));
    const answers = await Promise.all(ports.map(ask));
    return ports.filter((_, i) => answers[i] !== "");
  };
  const onlyFriendGetsIn = async (name: string): Promise<void> => {
    assert.deepEqual(await open(FRIEND, 60), ports, name);
    assert.deepEqual(await open(STRANGER, 2), [], name);
  };
  const change = async (script: string): Promise<void> => {
    await machine.must(script);
    await subject.audit();
  };

  await step("ipvs: a first ban in DOCKER-USER acts at once", async () => {
    for (const client of [STRANGER, FRIEND, THIRD]) {
      await network.must(`ip addr add ${client} dev lo`);
    }
    await change(`ip route add 203.0.113.0/24 via ${network.gateway}`);
    await until(
      "open ports",
      async () => (await open(STRANGER, 20)).length === ports.length,
      300_000,
    );
    await machine.must(loading(OWNER_RULES.bans));
    await onlyFriendGetsIn("bans");
  });

  await step("ipvs: each kind of rule for Docker's ports guards fleet's too", async () => {
    for (const [name, rules] of Object.entries(OWNER_RULES)) {
      await change(loading(rules));
      await onlyFriendGetsIn(name);
    }
    await change(`iptables -I ${IN_FORWARD}; ${loading([])}`);
    await onlyFriendGetsIn("FORWARD");
    await change(`iptables -D ${IN_FORWARD}; ${IN_NFTABLES}`);
    await onlyFriendGetsIn("nftables");
  });

  await step("ipvs: a rule in INPUT keeps blocking beside them", async () => {
    await machine.must(`nft delete table inet own; iptables -A ${IN_INPUT}`);
    for (const rules of [OWNER_RULES.bans, [`-A DOCKER-USER -s ${STRANGER} -i eth0 -j DROP`]]) {
      await change(loading(rules));
      await onlyFriendGetsIn(`${rules}`);
      assert.ok(!(await open(THIRD, 2)).includes(ports[0]!), `${rules}`);
    }
    await change(`iptables -D ${IN_INPUT}; ${loading([])}`);
    assert.deepEqual(await open(THIRD, 60), ports);
  });
}
