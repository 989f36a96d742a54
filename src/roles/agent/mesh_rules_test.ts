import assert from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import type { DesiredState } from "../../core/network/desired.ts";
import { MeshRules } from "./mesh_rules.ts";
import type { RulesHost } from "./mesh_rules.ts";

Deno.test("an audit writes the bridge's rules only if someone has changed them", async () => {
  const kernel = { rules: "", writes: 0 };
  const host: Partial<RulesHost> = {
    patchRuleset(script) {
      kernel.rules = script;
      kernel.writes++;
      return Promise.resolve();
    },
    listBridgeRules: () => Promise.resolve(kernel.rules),
  };
  const rules = new MeshRules({ host: host as RulesHost, logger: silentLogger });
  const desired = {
    networks: [{ ingress: true, subnet: "10.0.0.0/24", vxlan: "flx-4096" }],
    published: [{ source: "preserve", protocol: "tcp", target: 80 }],
  } as unknown as DesiredState;
  const audit = () => rules.after(desired, true, new AbortController().signal);
  await audit();
  await audit();
  assert.equal(kernel.writes, 1);
  kernel.rules = "";
  await audit();
  assert.match(kernel.rules, /chain preserve/);
});

Deno.test("a kernel that refuses rules on bridges is reported, and the pass continues", async () => {
  const host: Partial<RulesHost> = { patchRuleset: () => Promise.reject(new Error("unsupported")) };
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
