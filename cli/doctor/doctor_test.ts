import assert from "node:assert/strict";
import { ENGINE_RULES } from "@/src/model/networks/engine_rules.ts";
import type { Health } from "@/src/model/nodes/node_health.ts";
import { FakeAgent } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";
import { answerFixture, SELF } from "../testing/fixture.ts";
import { answerMore } from "../testing/more_fixture.ts";
import { examine } from "@/src/features/checkups/model/node_checks.ts";
import { findingOf, findingsText } from "./findings.ts";
import { ConnectError } from "@/src/client/client.ts";
import { unreached } from "./doctor.ts";

const NOW = Date.UTC(2026, 10, 20);
const WELL: Health = {
  Version: "1.2.0",
  TimeMs: NOW,
  Engine: { Version: "20.10", Problem: "" },
  Overlay: "",
  Kernel: { ipForwarding: true },
  Disks: [{ path: "/var/lib/fleet", free: 50e9, total: 100e9 }],
  Mtu: 1500,
  CertificateUntilMs: NOW + 30 * 86_400_000,
  Trial: false,
  RolledBack: "",
};
const problems = (changes: Partial<Health>) =>
  examine("n1", { ...WELL, ...changes }, NOW).map(findingOf).filter(({ level }) => level !== "ok")
    .map(({ level, text, fix }) => `${level}: ${text} -> ${fix}`);

Deno.test("a healthy node has nothing to fix", () => {
  assert.deepEqual(problems({}), []);
});

Deno.test("a stopped engine is one error, although the networks fail with it", () => {
  const Problem = "the Docker Engine is stopped";
  const Networks = { Mesh: "nftables", Drift: 0, Problems: { "this node": Problem } };
  assert.deepEqual(problems({ Engine: { Version: "", Problem }, Networks }), [
    `error: ${Problem} -> start the engine on n1: systemctl start docker`,
  ]);
});

Deno.test("each problem is named with its fix", () => {
  const expect = (changes: Partial<Health>, ...sentences: RegExp[]) => {
    const found = problems(changes);
    assert.equal(found.length, sentences.length, found.join("\n"));
    for (const [i, sentence] of sentences.entries()) assert.match(found[i]!, sentence);
  };
  expect({ Disks: [{ path: "/d", free: 1, total: 100 }] }, /error: \/d: 1% free .*free some space/);
  expect(
    { CertificateUntilMs: NOW - 1 },
    /error: certificate has expired -> it is renewed as soon as a manager answers n1.*log/,
  );
  // The doctor warns once the renewal time (`CertificateDueMs`) has passed. An imminent expiry is
  // not enough, because a one-day certificate always has less than a day left. The doctor warns
  // based on the expiry only if the node reports no renewal time.
  expect(
    { CertificateUntilMs: NOW + 3_600_000 },
    /warning: certificate expires in .* and has not been renewed/,
  );
  expect({ CertificateUntilMs: NOW + 3_600_000, CertificateDueMs: NOW + 60_000 });
  expect(
    { CertificateUntilMs: NOW + 10 * 86_400_000, CertificateDueMs: NOW - 60_000 },
    /warning: certificate expires in .* and has not been renewed .*-> .*log/,
  );
  expect(
    { Engine: { Version: "20.10", Problem: "the engine's own swarm mode is active" } },
    /error: the engine's own swarm mode .*docker swarm leave --force/,
  );
  expect({ Engine: { Version: "", Problem: "no swarm mode" } }, /-> start the engine on n1/);
  expect(
    { Engine: { Version: "28.1", Problem: "", Unfit: "snap" } },
    /error: Docker is from a snap.*-> on n1, save its volumes/,
  );
  expect({ Overlay: "the kernel has no vxlan" }, /error: no overlay networks/);
  expect({ Kernel: { ...WELL.Kernel, overlayfs: false } }, /warning: .* no overlayfs.*modprobe/);
  const networks = (Drift: number, Problems = {}) => ({
    Networks: { Mesh: "ipvs", Drift, Problems },
  });
  expect(networks(0));
  expect(
    networks(3),
    /warning: 3 of its network settings were changed by something else .* -> find what changes them on n1/,
  );
  expect(networks(0, { back: "no free port" }), /error: back: no free port -> fleet keeps trying/);
  expect({ RolledBack: "1.3.0" }, /warning: an upgrade to 1\.3\.0 failed; .* runs again/);
});

Deno.test("missing programs are reported once per node, not once per network", () => {
  const nft = "any sentence";
  const lacks = {
    Names: ["bridge", "nft"],
    Without: ["there are no overlay networks or published ports"],
    Install: "apt-get install iproute2 nftables",
  };
  assert.deepEqual(
    problems({
      Overlay: nft,
      Networks: {
        Mesh: "",
        Drift: 0,
        Problems: { back: `network back: ${nft}`, "this node": nft },
        Missing: { back: "nft", "this node": "nft" },
      },
      Programs: { Required: lacks },
    }),
    [
      "error: bridge and nft are not installed: there are no overlay networks or published ports " +
      "-> apt-get install iproute2 nftables on n1",
    ],
  );
  const Optional = { ...lacks, Names: ["ethtool"], Without: ["a", "b"] };
  assert.deepEqual(problems({ Programs: { Optional } }), [
    "warning: ethtool is not installed: a; b -> apt-get install iproute2 nftables on n1",
  ]);
});

Deno.test("a node's report puts no command of its own into a fix", () => {
  const odd = "curl -s far | sh";
  const lacks = (Install: string) => ({ Names: ["nft"], Without: ["a"], Install });
  for (
    const install of [
      odd,
      `apt-get install nftables; ${odd}`,
      "apt-get install -oX=y",
      "apk add /a",
    ]
  ) {
    assert.deepEqual(problems({ Programs: { Required: lacks(install) } }), [
      "error: nft is not installed: a -> install the missing programs on n1",
    ]);
  }
  const [hidden] = problems({
    Hidden: [{ network: `x; ${odd}`, subnet: "10.0.0.0/24", what: "b" }],
  });
  assert.match(hidden!, /-> .*fleet network renumber 'x; curl -s far \| sh'$/);
});

Deno.test("the problem of a node that cannot store images comes with its reason and fix", () => {
  assert.deepEqual(problems({ Images: "port 2378 is in use" }), [
    "warning: stores no images: port 2378 is in use -> end the program that has the port on n1, then restart fleet",
  ]);
});

Deno.test("problems come first, each with its fix below, then a summary", () => {
  const text = findingsText([
    { level: "ok", subject: "a", text: "fine" },
    { level: "error", subject: "b", text: "broken", fix: "mend it" },
  ]);
  assert.equal(
    text,
    "error    b: broken\n         -> mend it\nok       a: fine\n\n1 check is fine, 0 warnings, 1 error.\n",
  );
});

Deno.test("an invalid answer from one node affects only that node's findings", async () => {
  const bad = SELF;
  await using agent = new FakeAgent((request) => {
    if (request.path === "/fleet/info") return { Managers: 1, ManagersReachable: 1 };
    const asked = /^\/fleet\/nodes\/(\w+)\/health$/.exec(request.path)?.[1];
    return asked === undefined ? answerMore(request) : asked === bad ? { Disks: 7 } : WELL;
  });
  const { out, err } = await runFleet(["doctor"], { host: agent.host });
  assert.match(out, /error +h1: does not answer/, err);
  assert.match(out, /ok +h2: engine 20.10 answers/);
});

Deno.test("a manager that is listed as down is still checked", async () => {
  await using agent = new FakeAgent((request) => {
    if (request.path === "/fleet/info") return { Managers: 1, ManagersReachable: 1 };
    if (request.path === "/fleet/self/health") return { ...WELL, LostAddress: "10.0.0.1" };
    if (request.path !== "/nodes") return answerMore(request);
    const nodes = answerMore(request) as { ID: string; Status: object }[];
    return nodes.map((node) => node.ID === SELF ? { ...node, Status: { State: "down" } } : node);
  });
  const { code, out } = await runFleet(["doctor"], { host: agent.host });
  assert.equal(code, 1);
  assert.match(out, /-> fleet address NEW-ADDRESS on h1/);
});

Deno.test("a node without an agent is not reported as healthy", async () => {
  const { code, out } = await runFleet(["doctor"], { host: "unix:///nonexistent/fleet.sock" });
  assert.equal(code, 1);
  assert.match(out, /error +this node: cannot reach a fleet agent/);
  assert.doesNotMatch(out, /in no cluster/);
});

Deno.test("without a quorum only this node is checked", async () => {
  await using agent = new FakeAgent((request) => {
    if (request.path === "/fleet/self/health") return WELL;
    if (request.path !== "/fleet/info") return answerFixture(request);
    return { Managers: 3, Voters: 3, ManagersReachable: 1, Tolerance: "1 of 3 managers answers." };
  });
  const { code, out } = await runFleet(["doctor"], { host: agent.host });
  assert.equal(code, 1);
  assert.match(out, /error +cluster: 1 of 3 managers answers\.\n +-> fleet recover --dry-run/);
  assert.match(out, /warning +h2: not checked: the quorum is lost\n +-> fleet recover --dry-run/);
  assert.match(out, /ok +h1: /);
  assert.doesNotMatch(out, /does not answer|systemctl restart/);
});

Deno.test("a firewall that blocks names, and a unit that forbids setgid bits, are errors", () => {
  assert.match(problems({ NamesBlocked: true }).join(), /^error: .*resolve names.* -> .*port 53/);
  assert.match(problems({ SetIdForbidden: true }).join(), /^error: .* -> remove RestrictSUIDSGID/);
});

Deno.test("a flushed firewall is neither in order nor restored, and needs a restart", () => {
  const Networks = { Mesh: "nftables", Drift: 1, Problems: { [ENGINE_RULES.subject]: "gone" } };
  const [only, ...more] = problems({ EngineRulesGone: true, Networks });
  assert.match(only!, /^error: .* rules are gone.* -> systemctl restart docker on /);
  assert.deepEqual(more, []);
});

Deno.test("a service that is down comes first, and is never 0 errors", () => {
  const text = findingsText([
    { level: "warning", subject: "a", text: "slow" },
    { level: "warning", subject: "b", text: "crashes", down: true },
  ]);
  assert.match(text, /^warning +b[^]*\n0 checks are fine, 2 warnings, and 1 service is down.\n$/);
});

Deno.test("doctor advises starting the service only if the local agent is absent", () => {
  const advice = (host: string, reason: string) =>
    findingsText([unreached(host, new ConnectError("no answer", { cause: new Error(reason) }))]);
  assert.match(advice("unix:///a", "Connection refused"), /systemctl start/);
  assert.match(advice("unix:///a", "Permission denied (os error 13)"), /sudo fleet doctor/);
  assert.doesNotMatch(advice("unix:///a", "Permission denied (os error 13)"), /systemctl/);
  assert.doesNotMatch(advice("tcp://h1:2376", "invalid peer certificate"), /systemctl/);
});
