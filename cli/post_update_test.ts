import assert from "node:assert/strict";
import { FakeAgent, refusal } from "./testing/fake_agent.ts";
import { runFleet } from "./testing/fake_environment.ts";

const SPEC = {
  Name: "web",
  Role: "worker",
  Availability: "active",
  Mode: { Replicated: { Replicas: 1 } },
  TaskTemplate: { ContainerSpec: { Image: "busybox" } },
  EncryptionConfig: { AutoLockManagers: true },
};
const COMMANDS = [
  "update --task-history-limit 2",
  "join-token -q --rotate worker",
  "unlock-key -q --rotate",
  "ca --rotate -d",
  "node update --label-add a=b n1",
  "service scale -d web=2",
];

/**
 * An agent that simulates a concurrent writer: just before each of the first `times` updates, the
 * object gets a new version and the spec `laterSpec`.
 */
function overtaken(times: number, laterSpec: object) {
  const object = { ID: "x", Version: { Index: 1 }, Spec: SPEC as object };
  return new FakeAgent(({ method, query }) => {
    if (method === "GET") return { ...object, JoinTokens: { Worker: "t" }, UnlockKey: "k" };
    if (object.Version.Index <= times) {
      object.Version.Index++;
      object.Spec = laterSpec;
    }
    return Number(query["version"]) === object.Version.Index
      ? {}
      : refusal(500, "rpc error: code = Unknown desc = update out of sequence");
  });
}

const versions = (agent: FakeAgent) => agent.writes.map(({ query }) => query["version"]).join();

Deno.test("an update is repeated if the object has changed but its spec has not", async () => {
  for (const command of COMMANDS) {
    await using agent = overtaken(2, SPEC);
    const { code, err } = await runFleet(command.split(" "), { host: agent.host });
    assert.equal(code, 0, `${command}: ${err}`);
    assert.equal(versions(agent), "1,2,3", command);
  }
});

Deno.test("an update never overwrites another client's change of the spec", async () => {
  for (const command of COMMANDS) {
    await using agent = overtaken(1, { ...SPEC, Labels: { other: "client" } });
    const { err } = await runFleet(command.split(" "), { host: agent.host });
    assert.match(err, /update out of sequence/, command);
    assert.equal(versions(agent), "1", command);
  }
});

Deno.test("an update is sent at most five times", async () => {
  await using agent = overtaken(Infinity, SPEC);
  const { code } = await runFleet(COMMANDS[0]!.split(" "), { host: agent.host });
  assert.equal(code, 1);
  assert.equal(versions(agent), "1,2,3,4,5");
});
