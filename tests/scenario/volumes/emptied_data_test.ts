/** What people are told, and what a failover does, after a copy has found that data was emptied. */
import assert from "node:assert/strict";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { statusOf } from "../../support/status.ts";
import { outlookWords } from "@/src/features/stacks/status/words.model.ts";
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

Deno.test("emptied data is a problem that names the last good copy, until its node ends it", async () => {
  const cluster = await emptiedShop();
  assert.deepEqual(lossProblems(cluster), [
    `${EMPTIED}; n2 keeps that copy, and there is no automatic failover meanwhile`,
    `bring it back with ${RESTORE}, or accept the present data with fleet volume prune s_db@${GOOD_AT}`,
  ]);
  const [app] = statusOf(cluster.store, cluster.nowMs).Apps;
  assert.match(
    outlookWords(app!, app!.IfMachineDies[0]!, cluster.nowMs).text,
    /^stays down until you type .* on n2 without the data that is gone/,
  );
  assert.deepEqual(cluster.state()["Failover"], { Kind: "by-command", Why: "emptied" });

  cluster.perform("volume.copies-checked", { nodeId: "n2", states: statesWith([]) });
  assert.deepEqual(lossProblems(cluster), []);
  await cluster.cutPower();
  assert.equal(cluster.nodes({ db: "" }), "n2");
});

Deno.test("only a person starts an app on emptied data, and is told so", async () => {
  const cluster = await emptiedShop();
  await cluster.cutPower();
  assert.notEqual(cluster.nodes({ db: "" }), "n2");
  const downSince = cluster.store.get("node", "n1")!.DownSince!;
  const lapse = { leaseId: "l", downSince, unrenewedMs: 45_000 };
  const request = { name: "s_db", nodeId: "n2", lapse };
  assert.throws(() => cluster.perform("volume.take-over", { ...request, isDue: true }), {
    message: EMPTIED,
  });
  const plan = failoverPlan(cluster.store, "s", { nowMs: cluster.nowMs, silent: [] });
  assert.ok(plan.Kind === "from-copies");
  assert.equal(
    plan.Warnings.at(-1),
    `${EMPTIED}, and s would start without what was lost; start from that earlier copy with ${RESTORE}`,
  );
  cluster.perform("volume.take-over", request);
});

Deno.test("an automatic failover first asks the node, whose last copy may have no record", async () => {
  const methodsIf = async (losses: CopyLosses): Promise<string[]> => {
    const cluster = await (await new Cluster().up(SHOP)).withStandby();
    cluster.lose("n1");
    cluster.write((tx) => tx.remove("node", "n1"));
    const methods: string[] = [];
    const work = new VolumeWork({
      store: cluster.store,
      clock: cluster.clock,
      logger: silentLogger,
      ask: () => Promise.resolve(resultLines(() => Promise.resolve(statesWith(losses)))),
      perform: (method, args) => {
        methods.push(method);
        return Promise.resolve(cluster.perform(method, args));
      },
    });
    const running = new AbortController();
    new Failovers(work, { random: new SeededRandom(1) }).start(running.signal);
    for (let i = 0; i < 3; i++) await cluster.clock.advance(5_000);
    running.abort();
    return methods;
  };
  assert.ok((await methodsIf([])).includes("volume.take-over"));
  assert.ok(!(await methodsIf(LOSSES)).includes("volume.take-over"));
});
