import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { Service } from "@/src/model/services/service.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { LoadScaler } from "./load_scaler.leader.ts";
import type { Writer } from "@/src/roles/manager/writer.ts";

const { signal } = new AbortController();

/** A service with 1 to 6 replicas on two nodes. Each task uses `load.share` of a CPU. */
async function scaledService(
  Resources = {},
  target: Record<string, string> = { "fleet.target.cpu": "50%" },
) {
  const cluster = new TestCluster();
  const load = { share: 0, problem: "", requests: 0 as number | undefined };
  let cpuNs = 0;
  const clock = new ManualClock(cluster.nowMs);
  const scaler = new LoadScaler({
    store: cluster.store,
    writer: { write: (run) => Promise.resolve(cluster.write(run)) } as Pick<
      Writer,
      "write"
    > as Writer,
    clock,
    logger: silentLogger,
    requests: {
      look: () =>
        Promise.resolve(new Map(load.requests === undefined ? [] : [["web", load.requests]])),
    },
    ask: (_task, path) => {
      assert.equal(path, "stats?stream=false&one-shot=true");
      if (load.problem) return Promise.reject(new FleetError("unavailable", load.problem));
      const text = JSON.stringify({
        read: new Date(cluster.nowMs).toISOString(),
        cpu_stats: { cpu_usage: { total_usage: cpuNs } },
        memory_stats: { usage: 10e6, stats: { inactive_file: 1e6 } },
      });
      const body = (async function* () {
        yield new TextEncoder().encode(text);
      })();
      return Promise.resolve({ status: 200, contentType: "application/json", body });
    },
  });
  cluster.addNode("n1");
  cluster.addNode("n2");
  cluster.addService({
    Name: "web",
    Labels: {
      "fleet.replicas.max": "6",
      ...target,
      "fleet.replicas.cooldown": "30s",
    },
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: { ContainerSpec: { Image: "web:1" }, Resources },
  });
  await cluster.settleWithAgents();
  /** Advances the clock by `seconds`, measuring every ten seconds. Returns the service. */
  const pass = async (seconds: number): Promise<Service> => {
    for (let left = seconds; left > 0; left -= 10) {
      await cluster.advance(10_000);
      await clock.advance(10_000);
      cpuNs += load.share * 10e9;
      await scaler.look(signal);
      await cluster.settleWithAgents();
    }
    return cluster.service("web");
  };
  /** Gives the service a domain, or removes the domain. */
  const reach = (isThere: boolean) =>
    cluster.write((tx) => {
      const { Domains: _, ...service } = tx.get("service", "web")!;
      const Domains = [{ Host: "web.example.com", Port: 80 }];
      tx.update("service", { ...service, ...(isThere ? { Domains } : {}) });
    });
  return { cluster, load, pass, reach };
}

const replicas = ({ Spec }: Service) => Spec.Mode?.Replicated?.Replicas;

Deno.test("replicas follow a load that rises and falls, with one change per cool-down", async () => {
  const { cluster, load, pass } = await scaledService();
  const changes: number[] = [];
  cluster.store.onApply((applied) => {
    for (const { table, object, previous } of applied) {
      if (table !== "service" || !previous) continue;
      if (replicas(object) !== replicas(previous)) changes.push(cluster.nowMs);
    }
  });
  assert.equal(replicas(await pass(60)), 1);
  load.share = 1;
  const busy = await pass(20);
  assert.equal(replicas(busy), 2);
  assert.equal(busy.Scaling?.Change, "from 1 to 2 replicas: CPU is at 100%, target 50%");
  // Scaling changes neither the rollback target nor the spec version.
  assert.deepEqual([busy.PreviousSpec, busy.SpecVersion?.Index], [undefined, 1]);
  assert.equal(cluster.tasks("web").filter(({ Status }) => Status.State === "running").length, 2);
  assert.equal(replicas(await pass(60)), 6);
  load.share = 0.05;
  assert.equal(replicas(await pass(80)), 1);
  assert.ok(changes.every((at, i) => i === 0 || at - changes[i - 1]! >= 30_000));
});

Deno.test("a service gets no more replicas than the nodes have room for, and shows this reason", async () => {
  // Each node has four CPUs, so it has room for only one replica that reserves three CPUs.
  const { load, pass } = await scaledService({ Reservations: { NanoCPUs: 3e9 } });
  load.share = 3;
  const full = await pass(120);
  assert.equal(replicas(full), 2);
  assert.match(full.Scaling?.Reason ?? "", /needs 4 replicas, but the nodes have no room for more/);
});

Deno.test("a service whose node gives no load figures shows this as the reason why it does not scale", async () => {
  const { load, pass } = await scaledService();
  load.problem = "the node does not answer";
  assert.equal(
    (await pass(20)).Scaling?.Reason,
    "its tasks give no figures: the node does not answer",
  );
});

Deno.test("replicas follow the requests that come by the service's domains", async () => {
  const { load, pass, reach } = await scaledService({}, { "fleet.target.requests": "100" });
  reach(true);
  load.requests = 250;
  const busy = await pass(20);
  assert.equal(replicas(busy), 3);
  assert.equal(busy.Scaling?.Change, "from 1 to 3 replicas: requests are at 250/s, target 100/s");
  reach(false);
  assert.match(
    (await pass(20)).Scaling?.Reason ?? "",
    /by its domains are counted, and it has none/,
  );
});

Deno.test("the requests of many tasks are divided among all of them, not only the measured ones", async () => {
  const target = { "fleet.target.requests": "100", "fleet.replicas.max": "100" };
  const { load, pass, reach } = await scaledService({}, target);
  reach(true);
  load.requests = 4_000;
  assert.equal(replicas(await pass(20)), 40);
  const steady = await pass(120);
  assert.equal(replicas(steady), 40);
  assert.equal(steady.Scaling?.Reason, "requests are at 100/s, target 100/s");
});

Deno.test("without figures about requests, the other targets still add replicas, and remove none", async () => {
  const target = { "fleet.target.requests": "100", "fleet.target.cpu": "50%" };
  const { load, pass, reach } = await scaledService({}, target);
  reach(true);
  load.requests = undefined;
  load.share = 1;
  assert.equal(replicas(await pass(20)), 2);
  load.share = 0.05;
  const quiet = await pass(120);
  assert.equal(replicas(quiet), 2);
  assert.equal(quiet.Scaling?.Reason, "CPU is at 5%, target 50%; the proxies give no figures");
  load.requests = 10;
  assert.equal(replicas(await pass(60)), 1);
});

Deno.test("a service that only follows its requests shows when the proxies give no figures", async () => {
  const { load, pass, reach } = await scaledService({}, { "fleet.target.requests": "100" });
  reach(true);
  load.requests = undefined;
  assert.equal((await pass(20)).Scaling?.Reason, "the proxies give no figures");
});
