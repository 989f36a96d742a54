import { deepStrictEqual, doesNotMatch, match, strictEqual } from "node:assert/strict";
import { type App, RARE_APPS, tablesOf } from "@/tests/support/many_apps.ts";
import { nftListings, nftPatch, nftRepeat, nftScript } from "./patch.ts";
import { baseChain, chain, lookUp, tableOf, verdictMap } from "./table.ts";

const table = (ports: Record<number, string>) =>
  tableOf("ip", [baseChain(
    "in",
    "filter hook input priority 0",
    lookUp(
      "tcp dport vmap",
      verdictMap(
        "ports",
        "inet_service",
        "goto",
        Object.entries(ports).map(([port, action]) => [port, chain(`p${port}`, [action])]),
      ),
    ),
  )]);

Deno.test("a patch has only the elements and chains that differ", () => {
  const before = table({ 1: "accept", 2: "accept", 3: "drop" });
  deepStrictEqual(nftPatch(before, table({ 1: "accept", 2: "drop", 4: "drop" })).split("\n"), [
    "flush chain ip fleet p2",
    "flush chain ip fleet p3",
    "delete element ip fleet ports { 3 }",
    "delete chain ip fleet p3",
    "add chain ip fleet p4",
    "add rule ip fleet p2 drop",
    "add rule ip fleet p4 drop",
    "add element ip fleet ports { 4 : goto p4 }",
    "",
  ]);
});

Deno.test("equal rules need no script, and from or to an empty ruleset the script is complete", () => {
  const [some, none] = [table({ 1: "accept" }), tableOf("ip", [])];
  strictEqual(nftPatch(some, some) + nftPatch(none, none), "");
  strictEqual(nftPatch(none, some), nftScript(some));
  strictEqual(nftPatch(some, none), "table ip fleet\ndelete table ip fleet\n");
});

Deno.test("the listings for an audit show all sets but the bridge's remembered connections", () => {
  const listings = (apps: readonly App[]) => nftListings(tablesOf(apps, "nftables").at(-1)!);
  deepStrictEqual(listings([{ n: 1 }]), [["list", "table", "bridge", "fleet"]]);
  match(listings(RARE_APPS).join(" "), /^--terse,list,table,.* list,set,bridge,fleet,known-ips/);
  doesNotMatch(listings(RARE_APPS).join(" "), /entries| list,table/);
});

/** The numbers of the apps whose addresses, devices, ports, marks or names a script has. */
function appsIn(script: string): number[] {
  const found = (pattern: RegExp, radix = 10) =>
    [...script.matchAll(pattern)].map(([, n]) => parseInt(n!, radix));
  const numbers = [
    ...found(/\b10[.-][01][.-](\d+)[.-]/g),
    ...found(/(?:\bfl-5|\bveth[mo]|\bapp|\bnet|\bfd00:)(\d+)/g),
    ...found(/(?:02:42:0a:00:|0x710[01])(\w\w)/g, 16),
    ...found(/\b([234]\d\d)00\b/g).map((n) => n - 200),
  ];
  // The mesh's own network has the number 0, and ends with 255.
  return [...new Set(numbers)].filter((n) => n !== 0 && n !== 255);
}

const asApp = (n: number, { tasks, network, port }: App): App => ({
  n,
  ...tasks && { tasks },
  ...port && { port },
  ...network && { network: { ...network, subnet6: `fd00:${n}::/64` } },
});

for (const mesh of ["nftables", "ipvs"] as const) {
  Deno.test(`${mesh}: the patches in an app's life name none of 100 other apps`, () => {
    const plain = Array.from({ length: 100 - RARE_APPS.length }, (_, i) => ({ n: 2 * i + 1 }));
    const others = [...plain, ...RARE_APPS];
    const n = 100;
    const life: readonly (readonly App[])[] = [
      [{ n, tasks: [] }],
      [{ n, tasks: [99] }],
      [{ n }],
      [{ n, tasks: [11], port: { protocol: "udp", target: 81 } }],
      [{ n, port: { addresses: ["127.0.0.1"] }, network: { subnet6: "fd00:100::/64" } }],
      ...RARE_APPS.map((rare) => [asApp(n, rare)]),
      [],
    ];
    let before = tablesOf(others, mesh);
    strictEqual(appsIn(before.map(nftScript).join("")).length, 100);
    for (const own of life) {
      const after = tablesOf([...others, ...own], mesh);
      const patch = after.map((one, i) => nftPatch(before[i]!, one)).join("");
      deepStrictEqual(appsIn(patch), [n], patch);
      const repeated = after.map((one, i) => nftRepeat(before[i]!, one)).join("");
      deepStrictEqual(appsIn(patch + repeated), [n], repeated);
      before = after;
    }
  });
}
