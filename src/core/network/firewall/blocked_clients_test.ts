import assert from "node:assert/strict";
import { intersection, parseAddressSet } from "../../../base/address_set.ts";
import { FRIEND, OWNER_RULES, STRANGER } from "@/tests/support/owner_rules.ts";
import { blockedClients, type JudgedPort, routesOf } from "./blocked_clients.ts";
import { ownerRules } from "./port_guard.ts";

const ENGINE = [
  ...["-P INPUT ACCEPT", "-P FORWARD DROP", "-N DOCKER-USER"],
  ...["-A FORWARD -j DOCKER-USER", "-A FORWARD -j DOCKER-FORWARD"],
];
const PLAIN: JudgedPort = {
  protocol: "tcp",
  published: 8080,
  target: 80,
  kind: "engine",
  hasTask: true,
};
const BALANCED: JudgedPort = { ...PLAIN, kind: "balanced" };
const OWN = "203.0.113.1";
const AROUND = { mesh: "ipvs", subnets: ["10.232.0.0/19"], addresses: [OWN] } as const;
const LAN = "192.168.1.7";
const TAILSCALE = "100.70.0.2";
const IPV6 = "2001:db8::9";
const ROUTES = routesOf(4, [
  { dst: "default", dev: "eth0" },
  { dst: "default", dev: "wg0", table: "51820" },
  { dst: "192.168.1.0/24", dev: "eth1" },
  { dst: TAILSCALE, dev: "tailscale0", table: "52" },
]);
const user = (...rules: string[]): string[] => rules.map((rule) => `-A DOCKER-USER ${rule}`);

interface Machine {
  readonly port?: JudgedPort;
  readonly tables?: string[];
  readonly top?: string[];
}

function report(lines: readonly string[], { port = PLAIN, tables = [], top = [] }: Machine = {}) {
  const families = [
    ownerRules(4, [...ENGINE.toSpliced(3, 0, ...top), ...lines], tables),
    ownerRules(6, ENGINE, tables),
  ];
  return blockedClients([port], families, AROUND, ROUTES)[0];
}

/** The clients that other nodes must refuse, with `?` for those in doubt. */
function refused(lines: readonly string[], machine?: Machine): string[] {
  const { Clients = [], Doubtful } = report(lines, machine) ?? {};
  const has = (texts: readonly string[], client: string): boolean =>
    intersection(parseAddressSet(texts)!, parseAddressSet([client])!).length > 0;
  return [STRANGER, FRIEND, LAN, TAILSCALE, IPV6, OWN].flatMap((client) => {
    if (has(Clients, client)) return client;
    return has(Doubtful?.Clients ?? [], client) ? `${client}?` : [];
  });
}

const table = (hook: string, policy: string, ...rules: string[]): string =>
  `table inet own {\n\tchain c {\n\t\ttype filter hook ${hook} priority filter; policy ${policy};\n` +
  `${rules.map((rule) => `\t\t${rule}\n`).join("")}\t}\n}\n`;

Deno.test("each kind of rule for Docker blocks the stranger, and not the friend", () => {
  for (const [name, rules] of Object.entries(OWNER_RULES)) {
    const clients = refused(rules).filter((one) => one.startsWith("203."));
    assert.deepEqual(clients, [STRANGER], name);
  }
  assert.equal(report([]), undefined);
  assert.equal(report(user("-p udp -j DROP", "-p tcp -m tcp --dport 81 -j DROP")), undefined);
});

Deno.test("an interface stands for the clients that its routes lead to", () => {
  assert.deepEqual(refused(user("-i eth0 -j DROP")), [STRANGER, FRIEND]);
  assert.deepEqual(refused(user("! -i eth1 -j DROP")), [STRANGER, FRIEND, TAILSCALE]);
  const top = [
    ...["-N ts-forward", "-A FORWARD -j ts-forward"],
    "-A ts-forward -m mark --mark 0x40000/0xff0000 -j ACCEPT",
  ];
  assert.deepEqual(refused(user("-j DROP"), { top }), [STRANGER, FRIEND, LAN]);
});

Deno.test("every entry of a list counts, and a RETURN leaves only its own chain", () => {
  const bans = user(`-s ${STRANGER}/32 -j DROP`, `-s ${LAN}/32 -j DROP`);
  assert.deepEqual(refused(bans), [STRANGER, LAN]);
  const admitted = [FRIEND, LAN].map((client) => `-A inner -s ${client}/32 -j RETURN`);
  const nested = ["-N inner", ...user("-j inner", `-s ${LAN}/32 -j DROP`), ...admitted];
  assert.deepEqual(refused([...nested, "-A inner -j DROP"]), [STRANGER, LAN, TAILSCALE]);
});

Deno.test("ufw counts only where it closes the port on its own machine", () => {
  const ufw = [
    "-P INPUT DROP",
    "-A INPUT -m conntrack --ctstate INVALID -j DROP",
    "-A INPUT -p tcp -m tcp ! --tcp-flags FIN,SYN,RST,ACK SYN -j DROP",
    "-A INPUT -s 192.168.1.0/24 -p tcp -m tcp --dport 8080 -j ACCEPT",
  ];
  assert.deepEqual(refused(ufw, { port: BALANCED }), [STRANGER, FRIEND, TAILSCALE]);
  assert.deepEqual(refused(ufw), [], "the engine's port passes INPUT");
  assert.deepEqual(refused(ufw, { port: { ...BALANCED, hasTask: false } }), []);
});

Deno.test("rules of nftables count, for both families", () => {
  const forward = table("forward", "accept", `ip saddr != { ${FRIEND}, 192.168.0.0/16 } log drop`);
  assert.deepEqual(refused([], { tables: [forward] }), [STRANGER, TAILSCALE]);
  const firewalld = [
    table("forward", "accept", "ct status dnat accept", "reject with icmpx admin-prohibited"),
    table("input", "accept", `ip saddr ${FRIEND} tcp dport 8080 accept`, "reject"),
  ];
  assert.deepEqual(refused([], { tables: firewalld }), [IPV6]);
  assert.deepEqual(refused([], { tables: firewalld, port: BALANCED }), [
    STRANGER,
    LAN,
    TAILSCALE,
    IPV6,
  ]);
});

Deno.test("an unread condition puts the clients in doubt that it can decide about", () => {
  const listed = "-m set --match-set listed src";
  const lan = "-s 192.168.0.0/16 -j RETURN";
  const bans = user(lan, `${listed} -j DROP`);
  assert.deepEqual(refused(bans), [`${STRANGER}?`, `${FRIEND}?`, `${TAILSCALE}?`]);
  assert.deepEqual(refused(user(lan, `${listed} -j RETURN`, "-j DROP")), refused(bans));
  const fingerprint = (lines: string[]) => report(lines)?.Doubtful?.Fingerprint;
  assert.equal(fingerprint([...user(`-s ${STRANGER}/32 -j DROP`), ...bans]), fingerprint(bans));
  assert.notEqual(fingerprint(user(`${listed} -j RETURN`, "-j DROP")), fingerprint(bans));
});

Deno.test("a long list of bans is cut, and the networks stay", () => {
  const bans = Array.from({ length: 2_000 }, (_, i) => `-s 11.${i >> 8}.${i & 255}.1/32 -j DROP`);
  const lines = user(...bans, "-i eth1 -j DROP");
  assert.equal(report(lines)?.Clients.length, 500);
  assert.deepEqual(refused(lines), [LAN]);
});
