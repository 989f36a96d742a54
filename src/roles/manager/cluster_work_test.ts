import assert from "node:assert/strict";
import { link } from "@/tests/sim/control/link.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { Group } from "../../base/group.ts";
import { silentLogger } from "../../base/log.ts";
import { SeededRandom } from "../../base/random.ts";
import type { FromDispatcher } from "../../model/calls/session.ts";
import { volumesFingerprint } from "../../model/data/volume.ts";
import { startClusterWork } from "./cluster_work.ts";
import type { Writer } from "./writer.ts";
import { leadVolumes } from "@/src/features/volumes/leader_volumes.leader.ts";
import { OWN_LEVELS } from "../../model/upgrade/format.ts";

Deno.test("a heartbeat whose fingerprint differs from the stored volumes makes the leader ask the node", async () => {
  const clock = new ManualClock();
  const random = new SeededRandom(1);
  const cluster = new TestCluster();
  const group = new Group();
  const description = { Hostname: "a", Volumes: {}, Levels: OWN_LEVELS };
  cluster.addNode("a", { Description: description });
  const write = (run: Parameters<TestCluster["write"]>[0]) =>
    Promise.resolve().then(() => cluster.write(run));
  const server = startClusterWork(group, {
    store: cluster.store,
    writer: { write } as Writer,
    clock,
    random,
    logger: silentLogger,
    managers: () => [],
    caDigest: () => "",
    caIssuer: () => ({ Subject: "ca", PublicKey: "key" }),
  }, {
    nodeId: "leader",
    lead: leadVolumes,
    perform: () => assert.fail("the node lists no volumes"),
  });
  const { agent, manager } = link(clock, random, "a", () => true);
  let questions = 0;
  agent.onMessage = (message) => {
    if ((message as FromDispatcher).type === "question") questions++;
  };
  const { peer, signal } = manager;
  void server.serveSession(manager, { route: "", peer, remoteAddress: "", signal });
  await agent.send({ type: "hello", description });
  await clock.advance(1_000);
  const questionsAfter = async (names: string[]) => {
    questions = 0;
    await agent.send({ type: "heartbeat", volumes: volumesFingerprint(names) });
    await clock.advance(6_000);
    return questions;
  };
  assert.equal(await questionsAfter([]), 0);
  assert.equal(await questionsAfter(["data"]), 1);
  await group.stop();
});
