import assert from "node:assert/strict";
import { must } from "../../../src/adapters/lab_hosts/process.ts";
import { nftPatch, nftScript } from "../../../src/core/network/nftables/patch.ts";
import type { Table } from "../../../src/core/network/nftables/table.ts";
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
