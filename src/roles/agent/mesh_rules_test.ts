import assert from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import type { DesiredState } from "../../core/network/desired.ts";
import { MeshRules, type RulesHost } from "./mesh_rules.ts";
import type { NftHost } from "./kernel_table.ts";
import { FakeNft } from "@/tests/support/fake_nft.ts";
import { stateOf } from "@/tests/support/many_apps.ts";
import { NOTHING_OBSERVED } from "@/tests/support/observed_state.ts";

Deno.test("an audit writes the bridge's rules only if someone has changed them", async () => {
  const kernel = new FakeNft();
  const rules = new MeshRules({ host: kernel as NftHost as RulesHost, logger: silentLogger });
  const desired = {
    networks: [{ ingress: true, subnet: "10.0.0.0/24", vxlan: "flx-4096" }],
    published: [{ source: "preserve", protocol: "tcp", target: 80 }],
  } as unknown as DesiredState;
  const audit = () => rules.after(desired, true, new AbortController().signal);
  await audit();
  await audit();
  assert.equal(kernel.scripts.length, 1);
  kernel.tables.clear();
  await audit();
  assert.match(kernel.listing("bridge"), /chain preserve/);
});

Deno.test("a kernel that refuses rules on bridges is reported, and the pass continues", async () => {
  const host: Partial<RulesHost> = {
    patchRuleset: () => Promise.reject(new Error("unsupported")),
    listRules: () => Promise.resolve(""),
  };
  const rules = new MeshRules({ host: host as RulesHost, logger: silentLogger });
  const desired = {
    networks: [{ ingress: true, subnet: "10.0.0.0/24", nodes: ["10.0.0.2"], vips: [] }],
    published: [],
  } as unknown as DesiredState;
  const audit = () => rules.after(desired, true, new AbortController().signal);
  await audit();
  assert.match(rules.problems.join(), /can reach each other.*unsupported/);
  host.patchRuleset = () => Promise.resolve();
  await audit();
  assert.deepEqual(rules.problems, []);
});

Deno.test("the tables share one patch, and each gets its whole script if the kernel refuses that", async () => {
  const written: string[] = [];
  let refuses = false;
  const write = async (script: string): Promise<string> => {
    const isWhole = script.startsWith("table");
    const families = new Set(script.match(/\b(ip6?|inet|bridge)(?= fleet)/g));
    if (refuses && !isWhole) throw new Error("no such element");
    written.push(`${isWhole ? "whole" : "patch"} ${[...families].join(" ")}`);
    return script;
  };
  const host: Partial<RulesHost> = {
    listRules: () => Promise.resolve(""),
    patchRuleset: async (script) => void await write(script),
    shortenMemory: async (script) => Boolean(await write(script)),
  };
  const rules = new MeshRules({ host: host as RulesHost, logger: silentLogger });
  const { signal } = new AbortController();
  const pass = async (n: number): Promise<string[]> => {
    const desired = stateOf([{ n, network: { subnet6: `fd00:${n}::/64` } }]);
    await rules.apply(desired, NOTHING_OBSERVED, { fresh: false }, signal);
    await rules.after(desired, false, signal);
    return written.splice(0);
  };
  const all = (how: string) => ["ip", "ip6", "inet", "bridge"].map((one) => `${how} ${one}`);
  assert.deepEqual(await pass(1), all("whole"));
  assert.deepEqual(await pass(1), []);
  assert.deepEqual(await pass(2), ["patch ip ip6 bridge", "patch inet"]);
  refuses = true;
  assert.deepEqual(await pass(3), all("whole"));
});

Deno.test("all tables come back after a flush, also if an app changes before the audit", async () => {
  const kernel = new FakeNft();
  const shortenMemory = (script: string) => kernel.patchRuleset(script).then(() => true);
  const host = { ...kernel, shortenMemory } as NftHost as RulesHost;
  const rules = new MeshRules({ host, logger: silentLogger });
  const { signal } = new AbortController();
  const pass = async (task: number, audit: boolean) => {
    const desired = stateOf([{ n: 1, tasks: [task], network: { subnet6: "fd00:1::/64" } }]);
    await rules.apply(desired, NOTHING_OBSERVED, { fresh: false, audit }, signal);
    await rules.after(desired, audit, signal);
  };
  await pass(10, false);
  kernel.tables.clear();
  await pass(11, false);
  await pass(11, true);
  assert.deepEqual(
    [...kernel.tables.keys()].sort().join(),
    "bridge fleet,inet fleet,ip fleet,ip6 fleet",
  );
});
