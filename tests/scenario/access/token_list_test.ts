/** Tests filtering the join token list, end to end from the CLI to the real API route. */
import assert from "node:assert/strict";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { runFleet } from "@/cli/testing/fake_environment.ts";
import { world } from "./accounts_world.ts";

Deno.test("join tokens are filtered by id, role and node label", async () => {
  const { root, as } = await world();
  const create = async (body: unknown) => (await root("POST", "/fleet/tokens/create", body)).ID;
  const worker = await create({ Uses: 1, NodeLabels: { zone: "a" } });
  const manager = await create({ Uses: 1, Role: "manager", NodeLabels: { zone: "b" } });
  await using agent = new FakeAgent(({ path, query }) =>
    root("GET", `${path}?${new URLSearchParams(query)}`)
  );
  const listed = async (...filters: string[]) => {
    const args = ["token", "ls", "-q", ...filters.flatMap((one) => ["--filter", one])];
    return (await runFleet(args, { host: agent.host })).out.split("\n").filter(Boolean);
  };
  assert.deepEqual(await listed(), [worker, manager]);
  assert.deepEqual(await listed("role=manager"), [manager]);
  assert.deepEqual(await listed(`id=${worker}`), [worker]);
  assert.deepEqual(await listed("node.label=zone=a"), [worker]);
  assert.deepEqual(await listed("node.label=zone", "role=worker"), [worker]);
  const { status, text } = await as("administrator")("GET", '/fleet/tokens?filters={"name":["x"]}');
  assert.equal(status, 400);
  assert.match(text, /invalid filter 'name'/);
});
