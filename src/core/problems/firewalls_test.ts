import assert from "node:assert/strict";
import type { PortRules } from "../../model/ports/guarded_port.ts";
import type { Node } from "../../model/nodes/node.ts";
import { firewallProblems } from "./firewalls.ts";

const port = { protocol: "tcp", published: 8080, target: 80, kind: "balanced" } as const;
const Rule = "-A DOCKER-USER -s 192.0.2.7/32 -j DROP";
const GUARDED = { Blocker: Rule, IsFiltered: true, Gaps: [] };
const BARE = { IsFiltered: false, Gaps: [] };

function said(
  second: PortRules[],
  { isEverywhere = true, guards = ["h2"], showsRules = true, Labels = {} } = {},
) {
  const answers = [[GUARDED], second].map((rules, i) => (
    { node: { ID: `h${i + 1}`, Spec: { Name: `h${i + 1}`, Labels } } as Node, rules }
  ));
  return firewallProblems([{ service: "web", port, isEverywhere, guards }], answers, showsRules)
    .map(({ Subject, Sentence }) => `${Subject}: ${Sentence}`).join("\n");
}

Deno.test("a node is named if it offers a port that only another node guards", () => {
  assert.match(said([BARE]), /^h2: .*192.0.2.7.* on h1 guards: 8080\/tcp \(web\)$/);
  assert.equal(said([GUARDED]), "");
  assert.equal(said([BARE], { guards: ["h1"] }), "", "the rule of the app's machine holds on h2");
  assert.equal(said([]), "", "it gave no answer");
  assert.equal(said([BARE], { isEverywhere: false }), "");
  assert.equal(said([BARE], { Labels: { "fleet.mesh": "local" } }), "");
});

Deno.test("a person without the right learns of the ports, but not the rules' text", () => {
  const text = said([{ ...BARE, Gaps: [{ Rule, Cause: "ipvs" }] }], { showsRules: false });
  assert.equal(text.match(/a firewall rule .*8080/g)?.length, 2);
  assert.doesNotMatch(text, /192.0.2.7/);
});
