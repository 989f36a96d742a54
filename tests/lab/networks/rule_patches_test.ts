import assert from "node:assert/strict";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { nftPatch, nftScript } from "@/src/core/network/nftables/patch.ts";
import type { Table } from "@/src/core/network/nftables/table.ts";
import { silentLogger } from "@/src/base/log.ts";
import { KernelTable, type NftHost } from "@/src/roles/agent/kernel_table.ts";
import { type App, RARE_APPS, tablesOf } from "../../support/many_apps.ts";

const ENTRY = "1.2.3.4 . 5 . 10.0.203.10 : 02:42:0a:00:00:03";
const plain = (...numbers: number[]): App[] => numbers.map((n) => ({ n }));

/** Subnets come and go beside and inside each other, and each feature gets and loses its users. */
const STATES: readonly (readonly App[])[] = [
  [{ n: 2, tasks: [] }],
  plain(1, 2, 3),
  [...plain(1, 3, 4), ...RARE_APPS],
  [{ n: 2, tasks: [10, 11], port: { target: 81 } }, ...plain(3), ...RARE_APPS.slice(2)],
  [{ n: 2, network: { subnet: "10.1.0.0/22" } }, ...plain(3, 4), ...RARE_APPS.slice(0, 2)],
  [
    { n: 2, port: { published: 40_210, protocol: "udp", count: 99, addresses: ["192.168.1.1"] } },
    ...RARE_APPS,
  ],
  [...plain(2, 3), { n: 4, tasks: [] }],
  [],
];

const applying = (script: string): string => `nft -f - <<'END'\n${script}END\n`;
const whole = (tables: readonly Table[]): string => applying(tables.map(nftScript).join(""));
const inNamespace = (stdin: string): Promise<string> =>
  must(["unshare", "--net", "sh", "-e"], { stdin });

/** The sets and chains of a listing, sorted, because the kernel lists them by age. */
function partsOf(listing: string): string[] {
  return listing.split(/^(?=table )/m).flatMap((table) =>
    [...table.matchAll(/^\t\w[^]*?^\t\}$/gm)].map(([part]) => `${table.split("{")[0]}${part}`)
  ).sort();
}

for (const [mesh, address] of [["nftables", "192.168.1.1"], ["ipvs", "fd00::1"]] as const) {
  Deno.test(`${mesh}: a patch leaves the kernel with the same rules as the whole script`, async () => {
    const states = STATES.map((apps) => tablesOf(apps, mesh, address));
    const listed = async (scripts: readonly string[]) =>
      (await inNamespace(scripts.map((one) => `${one}nft list ruleset; echo ==\n`).join("")))
        .split("==\n").map(partsOf);
    const patches = states.map((tables, i) =>
      i === 0
        ? whole(tables)
        : applying(tables.map((one, j) => nftPatch(states[i - 1]![j]!, one)).join(""))
    );
    const expected = await listed(states.map((tables) => `nft flush ruleset\n${whole(tables)}`));
    assert(expected[0]!.length > 10);
    assert.deepEqual(await listed(patches), expected);
  });
}

Deno.test("the bridge keeps its remembered connections, and nothing else of earlier rules", async () => {
  const [first, second, third] = [1, 2, 3].map((n) => tablesOf([{ n }, ...RARE_APPS], "nftables"));
  const listing = await inNamespace([
    whole(first!),
    `nft add element bridge fleet entries '{ ${ENTRY} }'\n`,
    whole(second!),
    applying(third!.map((one, i) => nftPatch(second![i]!, one)).join("")),
    "nft list ruleset",
  ].join(""));
  assert.match(listing, /1\.2\.3\.4 \. 5 \. 10\.0\.203\.10/);
  assert.doesNotMatch(listing, /fl-500[12]|veth[mo][12]x|10\.[01]\.[12]\./);
});

/** Runs `body` with the real `nft` in a name space of its own. */
async function withKernel(body: (host: NftHost, scripts: string[]) => Promise<void>) {
  const holder = new Deno.Command("unshare", {
    args: ["--net", "sh", "-c", "echo; exec cat"],
    stdin: "piped",
    stdout: "piped",
  }).spawn();
  const output = holder.stdout.getReader();
  await output.read();
  const nft = ["nsenter", "-t", `${holder.pid}`, "-n", "nft"];
  const scripts: string[] = [];
  const list = (what: readonly string[]) => must([...nft, ...what]).catch(() => "");
  try {
    await body({
      patchRuleset: async (stdin) =>
        void scripts.push(await must([...nft, "-f", "-"], { stdin }) + stdin),
      listRules: async (listings) => (await Promise.all(listings.map(list))).join(""),
    }, scripts);
  } finally {
    await holder.stdin.close();
    await output.cancel();
    await holder.status;
  }
}

const { signal } = new AbortController();

for (const mesh of ["nftables", "ipvs"] as const) {
  Deno.test(`${mesh}: an audit accepts fleet's own patches, and writes no whole table`, () =>
    withKernel(async (host, scripts) => {
      for (const family of ["ip", "bridge"]) {
        const kernel = new KernelTable({ host, logger: silentLogger });
        scripts.length = 0;
        for (const apps of STATES.slice(0, -1)) {
          await kernel.write(tablesOf(apps, mesh).find((one) => one.family === family)!, signal);
          await host.patchRuleset(`add element bridge fleet entries { ${ENTRY} }`, signal).catch(
            () => {},
          );
          assert(await kernel.isIntact(signal), `${family}: ${JSON.stringify(apps)}`);
        }
        assert.equal(scripts.filter((one) => one.startsWith("table")).length, 1);
      }
    }));
}

Deno.test("an audit undoes what another program has changed since a patch", () =>
  withKernel(async (host) => {
    const [before, after] = [plain(1, 2), plain(1, 3)].map((apps) =>
      tablesOf(apps, "nftables")[0]!
    );
    const kernel = new KernelTable({ host, logger: silentLogger });
    const listed = async () => partsOf(await host.listRules([["list", "ruleset"]], signal));
    await kernel.write(after!, signal);
    const expected = await listed();
    for (
      const change of [
        "flush ruleset",
        "flush table ip fleet",
        "add table ip fleet { flags dormant; }",
        nftScript(before!),
        "flush chain ip fleet from-fl-5001",
        "flush chain ip fleet from-fl-5003",
        "insert rule ip fleet isolate accept",
        'delete element ip fleet from { "fl-5001" }',
        'delete element ip fleet from { "fl-5003" }',
        "add element ip fleet gateways { 1.2.3.4 }",
        "add chain ip fleet foreign",
      ]
    ) {
      kernel.forget();
      await kernel.write(before!, signal);
      await kernel.write(after!, signal);
      await host.patchRuleset(change, signal);
      await kernel.isIntact(signal);
      await kernel.write(after!, signal);
      assert.deepEqual(await listed(), expected, change);
    }
  }));
