import assert from "node:assert/strict";
import { emptyCluster } from "../../tests/support/stack_recorder.ts";
import { FakeAgent, refusal } from "../testing/fake_agent.ts";
import { runFleet } from "../testing/fake_environment.ts";

const FILE = `services: {web: {image: x}}
networks: {default: {ipam: {config: [{subnet: 10.214.3.0/24}]}}}`;
const OVERLAP = "subnet 10.214.3.0/24 overlaps with 10.214.3.0/24 of node h1 itself";

/** The managers refuse the subnet `refusals` times. The node now has the addresses `Own`. */
async function deploy(refusals: number, Own: readonly string[]) {
  let tries = 0;
  await using agent = new FakeAgent((request) => {
    if (request.path === "/fleet/self/health") return { DataPath: { Own } };
    const isRefused = request.path === "/networks/create" && ++tries <= refusals;
    return isRefused ? refusal(400, OVERLAP) : emptyCluster(request);
  });
  const args = ["stack", "deploy", "-d", "--resolve-image", "never", "-c", "-", "shop"];
  return { ...await runFleet(args, { host: agent.host, stdin: FILE }), tries };
}

Deno.test("after docker compose down, a deployment waits for the node's next report", async () => {
  const { code, err, tries } = await deploy(30, ["192.168.1.5"]);
  assert.deepEqual([code, tries], [0, 31], err);
});

Deno.test("a subnet that the node is still on is refused at once", async () => {
  const { code, err, tries } = await deploy(Infinity, ["10.214.3.1"]);
  assert.deepEqual([code, tries], [1, 1]);
  assert.match(err, /overlaps with/);
});

Deno.test("a subnet that another node keeps is refused in the end", async () => {
  const { code, err } = await deploy(Infinity, ["192.168.1.5"]);
  assert.equal(code, 1);
  assert.match(err, /overlaps with/);
});
