import assert from "node:assert/strict";
import { firewallOf, forwardingRules, lostRules, planForwarding } from "./engine_rules.ts";

const BRIDGES = [{ name: "docker0", masquerades: true }, { name: "fl-7", masquerades: false }];
const NAT = ["-A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE"];
const ENGINE_20 = ["docker0", "fl-7"].map((one) => `-A FORWARD -i ${one} ! -o ${one} -j ACCEPT`);
const ENGINE_28 = [
  "-A FORWARD -j DOCKER-FORWARD",
  "-A DOCKER-FORWARD -i docker0 -j ACCEPT",
  "-A DOCKER-FORWARD -i fl-7 -j ACCEPT",
];

Deno.test("each flush shows, also after the engine has written the rules of a new network", () => {
  for (const filter of [ENGINE_20, ENGINE_28]) {
    assert.equal(lostRules(BRIDGES, { filter, nat: NAT }), undefined);
    assert.deepEqual(lostRules(BRIDGES, { filter, nat: [] }), {
      forwarding: false,
      masquerading: ["docker0"],
    });
    for (const gone of filter.keys()) {
      assert.deepEqual(lostRules(BRIDGES, { filter: filter.toSpliced(gone, 1), nat: NAT }), {
        forwarding: true,
        masquerading: [],
      });
    }
  }
  const nat = [NAT[0]!.replace("MASQUERADE", "SNAT --to-source 192.0.2.1")];
  assert.equal(lostRules(BRIDGES, { filter: ENGINE_28, nat }), undefined);
});

Deno.test("fleet forwards its own packets after the owner's rules, and none to other bridges", () => {
  assert.deepEqual(forwardingRules(["-P FORWARD ACCEPT"], []), []);
  const flushed = ["-P FORWARD DROP", "-N DOCKER-USER"];
  const wanted = forwardingRules(flushed, ["docker0"]);
  assert.match(
    wanted.join("\n"),
    /^.* -j DOCKER-USER\n[^]*-o docker0 -j RETURN\n.*-i fl-\+ -j ACCEPT$/,
  );
  const calls = planForwarding(wanted, flushed);
  assert.deepEqual(calls, ["-N FLEET-FORWARD", ...wanted, "-A FORWARD -j FLEET-FORWARD"]);
  assert.deepEqual(planForwarding(wanted, [...flushed, ...calls]), []);
  assert.equal(planForwarding(wanted, [...flushed, "-N FLEET-FORWARD"])[0], "-F FLEET-FORWARD");
  assert.deepEqual(planForwarding([], calls), [
    "-D FORWARD -j FLEET-FORWARD",
    "-F FLEET-FORWARD",
    "-X FLEET-FORWARD",
  ]);
  assert.deepEqual(planForwarding([], flushed), []);
});

Deno.test("an engine that is told to write no rules lacks none", () => {
  assert.equal(firewallOf(["dockerd"], {}), "iptables");
  assert.equal(firewallOf(["dockerd"], { iptables: false }), undefined);
  assert.equal(firewallOf(["dockerd", "--iptables=false"], {}), undefined);
  assert.equal(firewallOf(["dockerd", "--firewall-backend", "nftables"], {}), "nftables");
  assert.equal(firewallOf(["dockerd"], { "firewall-backend": "nftables" }), "nftables");
});
