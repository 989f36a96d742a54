import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { silentLogger } from "../../base/log.ts";
import type { ConfChange } from "../../core/raft/types.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { runRoleManager } from "./role_manager.ts";
import type { RaftRunner } from "./raft_runner.ts";
import type { Writer } from "./writer.ts";
import { Faults } from "../../base/faults.ts";

/**
 * Sets up a cluster of the managers in `voters`, led by `m1`. Membership changes take effect at
 * once.
 */
function setUp(voters: string[], options: { learners?: string[]; unreachable?: string[] } = {}) {
  const cluster = new TestCluster();
  const clock = new ManualClock();
  const conf = { voters: [...voters], learners: [...options.learners ?? []] };
  const said: string[] = [];
  const warnings: string[] = [];
  const match: Record<string, number> = {};
  for (const id of voters) {
    cluster.addNode(id, {
      Role: "manager",
      Spec: { Role: "manager" },
      ManagerAddr: `${id}:2377`,
    } as never);
  }
  const runner = {
    node: {
      status: () => ({
        conf,
        lastIndex: 1_000,
        peers: [...voters, ...conf.learners].map((id) => ({ id, match: match[id] ?? 0 })),
      }),
    },
    proposeConfChange: (change: ConfChange) => {
      said.push(`${change.type} ${change.id}`);
      conf.learners = conf.learners.filter((id) => id !== change.id);
      conf.voters = conf.voters.filter((id) => id !== change.id);
      if (change.type === "promote") conf.voters.push(change.id);
      return Promise.resolve(1);
    },
    transferLeadership: (to: string) => said.push(`transfer to ${to}`),
  } as unknown as RaftRunner;
  const writer = {
    write: (run: Parameters<Writer["write"]>[0]) => Promise.resolve(cluster.write(run)),
  } as unknown as Writer;
  const faults = new Faults(clock);
  const stop = new AbortController();
  const running = runRoleManager({
    nodeId: "m1",
    view: cluster.store,
    writer,
    runner,
    clock,
    logger: {
      ...silentLogger,
      faults,
      log: (_level, message, fields) => void warnings.push(`${message} ${fields?.["error"] ?? ""}`),
    },
    reachable: () =>
      [...conf.voters, ...conf.learners].map((nodeId) => ({
        nodeId,
        reachable: !options.unreachable?.includes(nodeId),
      })),
    onNodeChange: (act) =>
      cluster.store.onApply((changes) => {
        if (changes.some(({ table }) => table === "node")) act();
      }),
  }, stop.signal).catch(() => {});
  return {
    cluster,
    clock,
    conf,
    said,
    warnings,
    faults,
    match,
    want: (id: string, Role: "manager" | "worker") =>
      cluster.updateNode(id, (node) => ({ ...node, Spec: { ...node.Spec, Role } })),
    roleOf: (id: string) => cluster.store.get("node", id)?.Role,
    end: async () => {
      stop.abort();
      await running;
    },
  };
}

Deno.test("roles: a promoted node gets the role and a certificate, and a vote once it has caught up", async () => {
  const { cluster, clock, conf, said, match, want, roleOf, end } = setUp(["m1"]);
  cluster.addNode("w1");
  want("w1", "manager");
  await clock.advance(1_000);
  strictEqual(roleOf("w1"), "manager");
  strictEqual(cluster.store.get("node", "w1")?.RenewCertificate, true);
  deepStrictEqual(said, []);
  // w1 has joined the raft group as a learner on its own, but its log is far behind the leader's.
  conf.learners.push("w1");
  match["w1"] = 500;
  await clock.advance(2_000);
  deepStrictEqual(said, []);
  match["w1"] = 950;
  await clock.advance(1_000);
  deepStrictEqual(said, ["promote w1"]);
  await end();
});

Deno.test("roles: a demoted manager leaves the group before it loses the role", async () => {
  const { cluster, clock, conf, said, want, roleOf, end } = setUp(["m1", "m2", "m3"]);
  want("m2", "worker");
  await clock.advance(200);
  await clock.advance(1_000);
  deepStrictEqual(said, ["remove m2"]);
  deepStrictEqual(conf.voters, ["m1", "m3"]);
  strictEqual(roleOf("m2"), "worker");
  strictEqual(cluster.store.get("node", "m2")?.ManagerAddr, undefined);
  await end();
});

Deno.test("roles: a leader that is demoted hands over the lead first", async () => {
  const { clock, conf, said, want, roleOf, end } = setUp(["m1", "m2", "m3"], {
    unreachable: ["m2"],
  });
  want("m1", "worker");
  await clock.advance(250);
  // m1 is not demoted: only one of the two remaining managers is reachable, which is no majority.
  deepStrictEqual(said, []);
  strictEqual(roleOf("m1"), "manager");
  await end();

  const whole = setUp(["m1", "m2", "m3"]);
  whole.want("m1", "worker");
  await whole.clock.advance(1_000);
  strictEqual(whole.said[0], "transfer to m2");
  deepStrictEqual(whole.conf.voters, ["m1", "m2", "m3"]);
  strictEqual(conf.voters.length, 3);
  await whole.end();
});

Deno.test("roles: a demotion that would cost the quorum is not carried out, and a warning says why", async () => {
  const { clock, faults, said, warnings, want, roleOf, end } = setUp(["m1", "m2", "m3"], {
    unreachable: ["m3"],
  });
  want("m2", "worker");
  await clock.advance(1_000);
  deepStrictEqual(said, []);
  strictEqual(roleOf("m2"), "manager");
  match(
    warnings[0]!,
    /cannot settle the managers' roles yet demoting node m2 would lose the quorum/,
  );
  await clock.advance(120_000);
  match(faults.listed()["roles-unsettled"]!, /would lose the quorum/);
  await end();
});

Deno.test("roles: a demotion that has to wait for a lost manager is reported once, and stops no promotion", async () => {
  const { cluster, clock, warnings, conf, want, roleOf, match, said, end } = setUp(
    ["m1", "m2", "m3"],
    { unreachable: ["m3"] },
  );
  cluster.addNode("w1");
  want("m2", "worker");
  await clock.advance(60_000);
  strictEqual(warnings.length, 1);
  want("w1", "manager");
  await clock.advance(1_000);
  strictEqual(roleOf("w1"), "manager");
  // Once w1 has joined raft, m2 can be removed without losing the quorum.
  conf.learners.push("w1");
  match["w1"] = 1_000;
  await clock.advance(1_000);
  deepStrictEqual(said, ["promote w1", "remove m2"]);
  strictEqual(roleOf("m2"), "worker");
  await end();
});

Deno.test("roles: a member whose node was removed from the cluster leaves the group", async () => {
  const { cluster, clock, said, end } = setUp(["m1", "m2", "m3"]);
  cluster.write((tx) => tx.remove("node", "m3"));
  await clock.advance(1_000);
  deepStrictEqual(said, ["remove m3"]);
  await end();
});

Deno.test("roles: a manager without changes looks rarely, and at once when a node changes", async () => {
  const { cluster, clock, want, roleOf, end } = setUp(["m1"]);
  cluster.addNode("w1", { Role: "worker", Spec: { Role: "worker" } } as never);
  await clock.advance(120_000);
  want("w1", "manager");
  await clock.advance(0);
  strictEqual(roleOf("w1"), "manager");
  await end();
  strictEqual(clock.timers, 0);
});
