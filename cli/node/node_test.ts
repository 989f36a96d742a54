import assert from "node:assert/strict";
import type { ApiNode } from "@/src/client/api_types.ts";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";
import { answerFixture, NODES, SELF, TASKS } from "../testing/fixture.ts";
import { proxySpec } from "@/src/features/domains/core/domains.ts";
import { hostNameNotes } from "@/src/model/networks/host_name_notes.ts";

Deno.test("demote changes no node when one name is ambiguous", async () => {
  await using agent = new FakeAgent((request) =>
    request.path === "/nodes/h2"
      ? refusal(400, "node h2 is ambiguous (2 matches found)")
      : answerFixture(request)
  );
  const { code, err } = await runFleet(["node", "demote", "h1", "h2"], { host: agent.host });
  assert.equal(code, 1);
  assert.match(err, /node h2 is ambiguous \(2 matches found\)\nNothing was changed\.\n$/);
  assert.deepEqual(agent.writes, []);
});

Deno.test("node ls has the certificates' state in every format", async () => {
  await using agent = new FakeAgent(answerFixture);
  for (const format of ["json", "yaml", "{{json .}}", "{{.TLSStatus}}"]) {
    const { out } = await runFleet(["node", "ls", "--format", format], { host: agent.host });
    assert.match(out, /Ready/, format);
    assert.doesNotMatch(out, /Unknown/, format);
  }
});

Deno.test("recover shows the names that users gave to nodes", async () => {
  const nodes = NODES.map((node) =>
    node.Description.Hostname === "h2" ? { ...node, Spec: { ...node.Spec, Name: "kitchen" } } : node
  );
  await using agent = new FakeAgent((request) =>
    request.path === "/nodes" ? nodes : answerFixture(request)
  );
  const { out } = await runFleet(["recover", "--dry-run"], { host: agent.host });
  assert.match(out, /^ {3}kitchen: unreachable/m);
});

Deno.test("the API's messages name fleet's commands", async () => {
  const sentence =
    'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect this node to swarm and try again.';
  await using agent = new FakeAgent(() => refusal(503, sentence));
  const { err } = await runFleet(["node", "ls"], { host: agent.host });
  assert.equal(
    err,
    `Error response from daemon: ${sentence.replaceAll("docker swarm", "fleet")}\n`,
  );
});

Deno.test("node ls and doctor report machines with another host name, with the fix", () => {
  const node = (ID: string, Hostname: string, ReportedHostname?: string, State = "ready") =>
    ({ ID, Spec: {}, Description: { Hostname }, Status: { State }, ReportedHostname }) as ApiNode;
  const notes = hostNameNotes([
    node("a", "h1", "kitchen"),
    node("b", "pi"),
    node("c", "pi-2", "pi"),
    node("d", "old", undefined, "down"),
    node("e", "old-2", "old"),
    node("f", "x", "$(reboot)"),
  ]);
  assert.deepEqual(notes.map(({ node, fix }) => [node, fix]), [
    ["h1", "fleet node rename h1 kitchen"],
    ["pi-2", undefined],
    ["old-2", "if it is the same machine: fleet node rm d && fleet node rename old-2 old"],
    ["x", "fleet node rename x '$(reboot)'"],
  ]);
});

Deno.test("a drain does not wait for the proxy, which stays until the node is stopped", async () => {
  const { TaskTemplate: Spec } = proxySpec("host");
  const proxy = { ...TASKS[0]!, Spec, Status: { State: "running" }, DesiredState: "running" };
  await using agent = new FakeAgent((request) =>
    request.path === "/tasks" ? [proxy] : answerFixture(request)
  );
  const args = ["node", "drain", "--wait", "--timeout", "1m", "h1"];
  const { code, out, err } = await runFleet(args, { host: agent.host });
  assert.equal(code, 0, err);
  assert.match(out, /^h1\nh1 is drained/);
});

Deno.test("node ls marks this node without asking the engine, or else from Docker's info", async () => {
  for (const isFleet of [true, false]) {
    await using agent = new FakeAgent((request) => {
      if (request.path === "/fleet/info") return isFleet ? { NodeID: SELF } : refusal(404, "none");
      if (request.path === "/info" && isFleet) return refusal(500, "the engine does not answer");
      return answerFixture(request);
    });
    const { out } = await runFleet(["node", "ls"], { host: agent.host });
    assert(out.includes(`${SELF} *`), out);
  }
});
