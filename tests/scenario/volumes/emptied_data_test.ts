/** What people are told, and what a failover does, after a copy has found that data was emptied. */
import assert from "node:assert/strict";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { statusOf } from "../../support/status.ts";
import { problems } from "@/src/features/volumes/core/problems.ts";
import { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import { failoverPlan } from "@/src/features/volumes/standby/core/failover_plans.ts";
import { Failovers } from "@/src/features/volumes/standby/leader/failovers.ts";
import type { CopyLosses } from "@/src/model/data/data_loss.ts";
import { isProblem } from "@/src/model/problem.ts";
import { Cluster, SHOP } from "./standby_cluster.ts";

const GOOD_AT = "2026-05-01T04:00:00.000Z";
const LOSSES: CopyLosses = [{ Name: "s_db", Kind: "emptied", GoodAt: GOOD_AT }];
const EMPTIED = "volume s_db was emptied after the copy of 2026-05-01 04:00 UTC";
const RESTORE = `fleet volume restore --node n2 s_db@${GOOD_AT}`;
const statesWith = (Lost: CopyLosses) => ({ Copies: [{ Name: "s_db", At: GOOD_AT }], Lost });

async function emptiedShop(): Promise<Cluster> {
  const cluster = await (await new Cluster().up(SHOP)).withStandby();
  const copy = cluster.store.get("volume", "s_db")!.Copies![0]!;
  cluster.perform("volume.copied", {
    name: "/srv/files",
    copy,
    others: { s_db: 1 },
    losses: LOSSES,
  });
  return cluster;
}

const lossProblems = ({ store, nowMs }: Cluster): string[] =>
  [...problems(store, nowMs)].filter(isProblem).filter(({ Kind }) => Kind === "copy-loss")
    .flatMap(({ Sentence, WayOut }) => [Sentence, WayOut]);

const PROBLEM = [
  `${EMPTIED}; n2 keeps that copy`,
  `bring it back with ${RESTORE}, or accept the present data with fleet volume prune s_db@${GOOD_AT}`,
];

Deno.test("emptied data is a problem that names the last good copy, until its node ends it", async () => {
  const cluster = await emptiedShop();
  assert.deepEqual(lossProblems(cluster), PROBLEM);
  cluster.perform("volume.copies-checked", { nodeId: "n2", states: statesWith([]) });
  assert.deepEqual(lossProblems(cluster), []);
});

Deno.test("emptied data fails over by itself, and the problem stays until a person ends it", async () => {
  const cluster = await emptiedShop();
  const [app] = statusOf(cluster.store, cluster.nowMs).Apps;
  assert.equal(app!.IfMachineDies[0]!.Kind, "fails-over");
  assert.partialDeepStrictEqual(cluster.state()["Failover"], { Kind: "automatic" });
  await cluster.cutPower();
  assert.equal(cluster.nodes({ db: "" }), "n2");
  await cluster.prepare();
  assert.deepEqual(lossProblems(cluster), PROBLEM);
  cluster.perform("volume.loss-accepted", { name: "s_db", nodeId: "n3", goodAt: GOOD_AT });
  assert.deepEqual(lossProblems(cluster), PROBLEM);
  cluster.perform("volume.loss-accepted", { name: "s_db", nodeId: "n2", goodAt: GOOD_AT });
  assert.deepEqual(lossProblems(cluster), []);
});

Deno.test("the problem outlasts a move that uses up the copy, and the move back", async () => {
  const cluster = await emptiedShop();
  for (const to of ["n2", "n1"]) {
    const { Moves } = cluster.perform("stack.move", { name: "s", to });
    for (const { ID: id } of Moves) cluster.perform("volume.moved", { id, result: {} });
    for (const name of ["s_db", "/srv/files"]) cluster.put(to, name);
    await cluster.run();
    assert.deepEqual(lossProblems(cluster), PROBLEM);
  }
});

Deno.test("a failover by command names the last good copy", async () => {
  const cluster = await emptiedShop();
  cluster.lose("n1");
  const plan = failoverPlan(cluster.store, "s", { nowMs: cluster.nowMs, silent: [] });
  assert.ok(plan.Kind === "from-copies");
  assert.equal(
    plan.Warnings.at(-1),
    `${EMPTIED}, and s would start without what was lost; start from that earlier copy with ${RESTORE}`,
  );
});

Deno.test("an automatic failover first asks the node, whose last copy may have no record", async () => {
  const problemsIf = async (losses: CopyLosses): Promise<string[]> => {
    const cluster = await (await new Cluster().up(SHOP)).withStandby();
    cluster.lose("n1");
    cluster.write((tx) => tx.remove("node", "n1"));
    const work = new VolumeWork({
      store: cluster.store,
      clock: cluster.clock,
      logger: silentLogger,
      ask: (_, path) =>
        Promise.resolve(
          resultLines(() =>
            Promise.resolve(path.startsWith("copy-state") ? statesWith(losses) : [])
          ),
        ),
      perform: (method, args) => Promise.resolve(cluster.perform(method, args)),
    });
    const running = new AbortController();
    new Failovers(work, { random: new SeededRandom(1), onHeartbeat() {} }).start(running.signal);
    for (let i = 0; i < 3; i++) await cluster.clock.advance(5_000);
    running.abort();
    assert.ok(cluster.store.get("volume", "s_db")!.Places.some(({ FromCopy }) => FromCopy));
    return lossProblems(cluster);
  };
  assert.deepEqual(await problemsIf([]), []);
  assert.deepEqual(await problemsIf(LOSSES), PROBLEM);
});
