import assert from "node:assert/strict";
import { bridgePatterns, planCalls, planMesh, planNames } from "./own_rules.ts";

const IN = "-o fl-9 -m conntrack --ctstate DNAT -j";
const BACK = "-i fl-9 -m conntrack --ctstate RELATED,ESTABLISHED --ctdir REPLY -j";
const OURS = [`${IN} ACCEPT`, `${BACK} ACCEPT`];
const inChain = (name: string, ...rules: string[]) => rules.map((rule) => `-A ${name} ${rule}`);
const BAN = "-s 192.0.2.7/32 -j DROP";

Deno.test("the mesh is admitted behind the owner's rules, before its rules of 0.4.0 go", () => {
  const filter = [
    ...inChain("FORWARD", BAN, "-j DOCKER-USER", "-j DOCKER-FORWARD", "-j ufw-reject-forward"),
    ...inChain("DOCKER-USER", ...OURS, "-o fl-9 -j ACCEPT", "-j RETURN"),
  ];
  assert.deepEqual(planMesh(filter, ["fl-9"]), [
    `-I FORWARD 3 ${OURS[0]}`,
    `-I FORWARD 4 ${OURS[1]}`,
    ...OURS.map((rule) => `-D DOCKER-USER ${rule}`),
  ]);
});

Deno.test("the mesh's rules stay in their place, and move back to it", () => {
  const plan = (...rules: string[]) => planMesh(inChain("FORWARD", ...rules), ["fl-9"]);
  assert.deepEqual(plan("-j DOCKER-USER", ...OURS, "-j DOCKER-FORWARD"), []);
  const moved = (...places: number[]) =>
    OURS.flatMap((rule, i) => [`-D FORWARD ${rule}`, `-I FORWARD ${places[i]} ${rule}`]);
  assert.deepEqual(plan("-j DOCKER-USER", "-j DOCKER-FORWARD", ...OURS), moved(2, 3));
  assert.deepEqual(plan(...OURS, "-j DOCKER-USER", "-j DOCKER-FORWARD"), moved(3, 3));
  assert.deepEqual(plan(...OURS), OURS.map((rule) => `-D FORWARD ${rule}`), "without an engine");
});

Deno.test("on an older engine, a rule that guards only older networks guards the mesh too", () => {
  const early = ["-j DOCKER-USER", "-j DOCKER-ISOLATION-STAGE-1", "-o fl-9 -j DOCKER"];
  assert.deepEqual(planMesh(inChain("FORWARD", ...early, BAN, "-o docker0 -j DOCKER"), ["fl-9"]), [
    `-I FORWARD 5 ${OURS[0]}`,
    `-I FORWARD 6 ${OURS[1]}`,
    `-I DOCKER-ISOLATION-STAGE-1 1 ${IN} RETURN`,
    `-I DOCKER-ISOLATION-STAGE-1 2 ${BACK} RETURN`,
  ]);
});

Deno.test("queries for names get rules only while INPUT filters, and not from the tunnel", () => {
  const patterns = bridgePatterns(["fl-4096", "fl-4097"]);
  assert.deepEqual(planNames(["-P INPUT ACCEPT"], patterns), []);
  const added = planNames(["-P INPUT DROP"], patterns).map((line) => line.replace("-I", "-A"));
  assert.equal(added.length, 2);
  const old = added.map((line) => line.replace("fl-4+", "fl-+"));
  assert.deepEqual(planNames(["-P INPUT DROP", ...old], patterns), [
    ...added.map((line) => line.replace("-A", "-I")),
    ...old.map((line) => line.replace("-A", "-D")),
  ]);
  assert.deepEqual(planNames([...added, ...inChain("INPUT", BAN)], patterns), []);
  assert.deepEqual(planNames(added, patterns), added.map((line) => line.replace("-A", "-D")));
});

Deno.test("virtual addresses of IPVS pass INPUT and OUTPUT while the node has networks", () => {
  const added = planCalls([], [], [], true).map((line) => line.replace(/-I (\S+) 1/, "-A $1"));
  assert.match(`${added}`, /^-A INPUT .*0x71000000.*ACCEPT,-A OUTPUT .*0x71000000.*ACCEPT$/);
  assert.deepEqual(planCalls(added, [], [], true), []);
  assert.deepEqual(planNames(added, ["fl-4+"]), [], "they are no filter of the owner");
  assert.deepEqual(planCalls(added, [], [], false), added.map((line) => line.replace("-A", "-D")));
});
