import assert from "node:assert/strict";
import { FakeAgent } from "@/cli/testing/fake_agent.ts";
import { runFleet } from "@/cli/testing/fake_environment.ts";
import { answerMore } from "@/cli/testing/more_fixture.ts";
import { registerClusterFigures } from "@/src/adapters/metrics/cluster_figures.ts";
import { meteredRegistry } from "@/src/adapters/metrics/registry.ts";
import type { Person } from "@/src/model/access/person.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { needsAttention } from "@/ui/attention.ts";
import { api } from "../cluster_api.ts";
import { ago, storeWith } from "../../support/problem_state.ts";

const managers = ["node1", "b", "c"].map((nodeId) => ({
  nodeId,
  addr: "",
  reachable: true,
  voter: true,
}));
const managersHeard = () => Promise.resolve({ leaderId: "node1", managers });
const request = () => new Request("http://fleet/fleet/problems");

Deno.test("doctor, the dashboard and metrics show the same problem", async () => {
  const { appOf, store } = api({ backend: { managersHeard } });
  const LastBackup = { ID: "j", NodeID: "node1", At: ago(0), Problem: "disk full" };
  storeWith({ volume: [{ ID: "db", Places: [], LastBackup }] }, store);
  const viewer = appOf("vic", { name: "vic", role: "viewer" } as Person);

  await using agent = new FakeAgent((asked) => {
    if (asked.path === "/fleet/info") return { Managers: 3, ManagersReachable: 3 };
    return asked.path === "/fleet/problems" ? viewer(request()) : answerMore(asked);
  });
  const { out } = await runFleet(["doctor"], { host: agent.host });
  assert.match(
    out,
    /warning +volume db: the last backup failed: disk full\n +-> fleet volume backup/,
  );

  const shown = needsAttention((await (await viewer(request())).json()).Problems);
  assert.deepEqual(shown.map(({ problems }) => problems[0]!.Sentence), [
    "the last backup failed: disk full",
  ]);

  const { registry } = meteredRegistry();
  const raft = { term: 1, commit: 1, applied: 1, logEntries: 1, hasLeader: true, sessions: 1 };
  const facts = { ...raft, view: store, leading: true, selfId: "node1", managers };
  const refresh = registerClusterFigures(registry, () => facts, FEATURES);
  refresh();
  assert.match(
    await registry.metrics(),
    /^fleet_problems{kind="volume-backup",severity="warning"} 1/m,
  );
  assert.match(await registry.metrics(), /^fleet_volume_backup_missing{volume="db"} 1/m);
  facts.leading = false;
  refresh();
  assert.doesNotMatch(await registry.metrics(), /^fleet_(problems|volume_backup)/m);
});

Deno.test("a list that no quorum has confirmed begins with the lost quorum", async () => {
  const { app } = api({
    backend: {
      managersHeard,
      read: (look) => Promise.resolve({ value: look(storeWith({}), Date.now()), stale: true }),
    },
  });
  assert.equal((await (await app(request())).json()).Problems[0].Kind, "quorum-lost");
});
