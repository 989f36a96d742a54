import assert from "node:assert/strict";
import { OWNER_RULES } from "@/tests/support/owner_rules.ts";
import type { GuardedPort } from "../../../model/ports/guarded_port.ts";
import { guardOf, ownerRules, ownersTables, rulesOfPort } from "./port_guard.ts";

const ENGINE = [
  ...["-P INPUT ACCEPT", "-P FORWARD DROP", "-N DOCKER-USER"],
  ...["-A FORWARD -j DOCKER-USER", "-A FORWARD -j DOCKER-FORWARD"],
];
const WEB: GuardedPort = { protocol: "tcp", published: 8080, target: 80, kind: "balanced" };
const PROXY: GuardedPort = { ...WEB, published: 80, kind: "socket" };
const AROUND = { mesh: "ipvs", subnets: ["10.232.0.0/19"], addresses: ["203.0.113.1"] } as const;
const FILTER = "-A INPUT ! -s 192.0.2.0/24 -j DROP";
const user = (...rules: string[]) => rules.map((rule) => `-A DOCKER-USER ${rule}`);

/** The way by which the rules reach the port, and the rule that misses it. */
function way(lines: readonly string[], port = WEB, tables: string[] = []): string {
  const { calls, isForwarded, gap } = guardOf(
    port,
    ownerRules(4, [...ENGINE, ...lines], tables),
    AROUND,
  );
  return `${isForwarded ? "FORWARD" : calls}${gap ? ` misses ${gap}` : ""}`.trim();
}

const table = (hook: string, policy: string, ...rules: string[]) =>
  `table inet own {\n\tchain c {\n\t\ttype filter hook ${hook} priority filter; policy ${policy};\n` +
  `${rules.map((rule) => `\t\t${rule}\n`).join("")}\t}\n}\n`;

Deno.test("a port stays with IPVS while OUTPUT shows all that the rules ask", () => {
  const { bans, publishedPort, privateTargets } = OWNER_RULES;
  const unrelated = user("-i wg0 -o wg0 -j ACCEPT", "-i docker0 -j DROP", "-i eth0 -p udp -j DROP");
  for (const rules of [[], bans, publishedPort, privateTargets, unrelated]) {
    assert.equal(way(rules), "OUTPUT", `${rules}`);
    assert.equal(way([...rules, FILTER]), "OUTPUT", `${rules}`);
  }
});

Deno.test("a port passes FORWARD for other rules, but never in place of a filter in INPUT", () => {
  const { outerInterface, interfaceAndTarget: both } = OWNER_RULES;
  assert.equal(way(both), "FORWARD");
  assert.equal(way([...both, "-A INPUT -p tcp -m tcp --dport 22 -j DROP"]), "FORWARD");
  assert.equal(way([...outerInterface, FILTER]), "INPUT");
  assert.equal(way([...both, FILTER], { ...WEB, published: 80 }), "INPUT");
  assert.equal(way([...both, FILTER]), `misses ${both}`);
  assert.equal(way([...both, "-P INPUT DROP"]), "", "nobody gets in anyway");
  const repeated = both[0]!.replace("DOCKER-USER", "INPUT").replace("80", "8080");
  assert.equal(way([...both, repeated]), "", "the advice ends the warning");
});

Deno.test("a ban in INPUT does not open a port that only FORWARD can guard", () => {
  for (const banned of ["-s 192.0.2.1/32", "-m set --match-set bans src"]) {
    const ban = `-A INPUT ${banned} -j DROP`;
    assert.equal(way([...OWNER_RULES.interfaceAndTarget, ban]), `FORWARD misses ${ban}`);
    assert.equal(
      way([...OWNER_RULES.interfaceAndTarget, ban, ...user(`${banned} -j DROP`)]),
      "FORWARD",
    );
    assert.equal(way([...OWNER_RULES.outerInterface, ban]), "INPUT");
  }
});

Deno.test("a filter in INPUT is found behind jumps, returns and options that fleet does not know", () => {
  const isFiltered = (...lines: string[]) =>
    way([...OWNER_RULES.outerInterface, "-P INPUT DROP", "-N a", ...lines]) !== "FORWARD";
  const allow =
    '-A a -p tcp -m multiport --dports 22,8000:8100 -m comment --comment "x -j DROP" -j ACCEPT';
  assert.equal(isFiltered("-A INPUT -j a", allow), false);
  assert.ok(isFiltered("-A INPUT -i eth1 -j a", allow));
  assert.ok(isFiltered("-A INPUT -j a", "-A a -s 192.0.2.1/32 -j RETURN", allow));
  assert.ok(isFiltered("-A INPUT -m set --match-set friends src -j ACCEPT"));
  assert.ok(isFiltered("-A INPUT -p tcp -m tcp ! --dport 8080 -j ACCEPT"));
  assert.ok(isFiltered("-A INPUT -j RETURN"));
  assert.ok(isFiltered("-A INPUT -g a"));
  assert.ok(isFiltered("-A INPUT -s 192.0.2.1/32 -j RETURN", "-A INPUT -j ACCEPT"));
  assert.ok(isFiltered("-A INPUT -m socket -j ACCEPT"));
});

Deno.test("an ACCEPT for everybody in DOCKER-USER does not skip the filter in INPUT", () => {
  const rules = [...OWNER_RULES.outerInterface, ...user("-j ACCEPT"), FILTER];
  for (const port of [WEB, PROXY]) assert.equal(way(rules, port), `misses ${rules[0]}`);
});

Deno.test("OUTPUT calls no chain that the kernel would refuse there", () => {
  assert.equal(way(user("-p udp -m mac --mac-source 02:00:00:00:00:01 -j DROP")), "");
});

Deno.test("the owner's nftables count like iptables", () => {
  const ban = "ip saddr @banned counter packets 1 bytes 60 drop";
  const forward = table("forward", "accept", ban);
  const beside = (...input: Parameters<typeof table>) => way([], WEB, [forward, table(...input)]);
  assert.equal(
    beside("input", "drop", "ct state invalid drop", "tcp dport { 22, 8080 } accept"),
    "FORWARD",
  );
  assert.equal(beside("input", "accept", ban), "OUTPUT");
  assert.equal(beside("input", "drop", "udp dport 8080 accept"), "OUTPUT");
  for (
    const rule of ['iifname "lan" accept', "tcp dport @open accept", "ct state vmap @states"]
  ) {
    assert.match(
      beside("input", "drop", rule, "ip saddr 192.0.2.1 accept"),
      /misses table inet own, chain c: ip saddr @banned drop/,
    );
  }
  assert.equal(way([], WEB, [table("forward", "drop", "ct status dnat accept")]), "OUTPUT");
  assert.equal(way([], WEB, [table("forward", "accept", 'oif "virbr0" reject')]), "OUTPUT");
});

Deno.test("the proxy meets DOCKER-USER only for rules that would block such a port of Docker", () => {
  assert.equal(way([], PROXY), "");
  assert.equal(way(user("-d 203.0.113.0/24 -j DROP"), PROXY), "");
  assert.equal(way(OWNER_RULES.bans, PROXY), "INPUT");
  assert.match(way(OWNER_RULES.privateTargets, PROXY), /^misses .* -d 10.0.0.0\/8/);
});

Deno.test("a long list of bans is read as one rule", () => {
  const bans = Array.from(
    { length: 20_000 },
    (_, i) => `-s 198.18.${i >> 8}.${i & 255}/32 -j DROP`,
  );
  assert.equal(way([...user(...bans), ...OWNER_RULES.interfaceAndTarget]), "FORWARD");
});

Deno.test("a rule that names the engine's networks is reported until one names fleet's", () => {
  const missed = (rules: readonly string[]) =>
    rulesOfPort(WEB, [ownerRules(4, [...ENGINE, ...rules])], AROUND, ["10.5.0.0/24"]).Gaps;
  for (const place of ["-o br-+", "-d 172.16.0.0/12", "-d 172.18.0.2/32", "-d 10.5.0.5/32"]) {
    const [Rule = "", mended = ""] = user(`-i eth0 ${place} -j DROP`, "-i eth0 -o fl-+ -j DROP");
    assert.deepEqual(missed([Rule]), [{ Rule, Cause: "network" }]);
    assert.deepEqual(missed([Rule, mended]), []);
  }
  for (const rules of Object.values(OWNER_RULES)) assert.deepEqual(missed(rules), []);
});

Deno.test("the stock rules of libvirt and Tailscale guard no port", () => {
  const stock = [
    ...["-N LIBVIRT_FWO", "-A FORWARD -j LIBVIRT_FWO", "-A LIBVIRT_FWO -i virbr0 -j REJECT"],
    ...["-N ts-input", "-A INPUT -j ts-input"],
    "-A ts-input -s 100.64.0.0/10 ! -i tailscale0 -j DROP",
  ];
  const tables = [
    table("forward", "accept", 'iif "virbr0" reject').replace("inet own", "ip libvirt_network"),
    table("input", "accept", 'iifname != "tailscale0*" ip saddr 100.64.0.0/10 counter drop'),
  ];
  const rules = ownerRules(4, ENGINE.toSpliced(3, 0, ...stock), tables);
  for (const port of [WEB, PROXY]) {
    assert.deepEqual(rulesOfPort(port, [rules], AROUND, []), { IsFiltered: false, Gaps: [] });
  }
  assert.equal(way([...stock, ...OWNER_RULES.interfaceAndTarget]), "FORWARD");
  assert.equal(way(user("-i virbr0 -j DROP")), "FORWARD", "the owner's rule for guests counts");
});

Deno.test("a verdict map counts as one rule for each entry", () => {
  const wayWith = (rule: string) => way([], WEB, [table("forward", "accept", rule)]);
  assert.equal(wayWith("ct state vmap { invalid : drop, established : accept }"), "OUTPUT");
  assert.equal(wayWith("tcp dport vmap { 22 : accept, 80 : drop }"), "FORWARD");
  assert.equal(wayWith("tcp dport vmap @ports"), "FORWARD");
  assert.equal(wayWith("ip saddr . tcp dport vmap { 192.0.2.1 . 80 : drop }"), "FORWARD");
});

Deno.test("a ban in a forward chain of nftables is reported for the proxy", () => {
  const [forward = "", input = ""] = ["forward", "input"].map((hook) =>
    table(hook, "accept", "ip saddr @banned reject")
  );
  assert.match(way([], PROXY, [forward]), /^misses .*@banned/);
  assert.equal(way([], PROXY, [forward, input]), "");
  assert.equal(way([], PROXY, [table("forward", "drop", 'oifname "docker0" accept')]), "");
});

Deno.test("chains that nft has added to the table of iptables count, and the others only once", () => {
  const shared = table("input", "drop").replace("inet own", "ip filter");
  const { outerInterface } = OWNER_RULES;
  assert.equal(way(outerInterface, WEB, [shared]), "INPUT");
  assert.equal(way(outerInterface, WEB, [shared.replace("chain c", "chain INPUT")]), "FORWARD");
  const listed = ["ip filter", "ip nat", "ip fleet", "inet filter"].map((one) => `table ${one}`);
  const hint = "# Table `filter' contains incompatible base-chains, use 'nft' tool to list them.";
  assert.deepEqual(ownersTables(listed.join("\n"), ENGINE), [listed[3]]);
  assert.deepEqual(ownersTables(listed.join("\n"), [hint, ...ENGINE]), [listed[0], listed[3]]);
});

Deno.test("a port is called closed if only IPVS lets INPUT close it for everybody", () => {
  const gaps = (lines: string[], port = WEB) =>
    rulesOfPort(port, [ownerRules(4, [...ENGINE, "-P INPUT DROP", ...lines])], AROUND, []).Gaps;
  assert.deepEqual(gaps([]), [{ Rule: "-P INPUT DROP", Cause: "closed" }]);
  assert.deepEqual(gaps(["-A INPUT -s 192.0.2.0/24 -p tcp -m tcp --dport 8080 -j ACCEPT"]), []);
  assert.deepEqual(gaps(user("-i eth0 -j DROP")), []);
  assert.deepEqual(gaps([], { ...WEB, kind: "engine" }), []);
});
