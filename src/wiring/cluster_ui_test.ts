import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { createWebRoot, signHost } from "../adapters/crypto/domain_certificate.ts";
import type { LocalState } from "../api/backend.ts";
import { UiSessions } from "../api/ui/sessions.ts";
import { Faults } from "../base/faults.ts";
import { SeededRandom } from "../base/random.ts";
import { ClusterUi } from "./cluster_ui.ts";
import { realClock } from "../adapters/host/real_clock.ts";
import { silentLogger } from "../base/log.ts";

Deno.test("the dashboard waits for its port, and keeps its sessions over a renewal", async () => {
  const occupant = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const Port = occupant.addr.port;
  const cluster = new TestCluster();
  const RootCA = { CACert: "", JoinTokens: { Worker: "", Manager: "" } };
  cluster.write((tx) => tx.create("cluster", { ID: "c", Spec: {}, RootCA }));
  const clock = new ManualClock(cluster.nowMs);
  const faults = new Faults(clock);
  const sessions = new UiSessions(clock, new SeededRandom(1));
  const endless = () => new ReadableStream({ start: (out) => out.enqueue(new Uint8Array(1)) });
  let nodeAddr = "127.0.0.1";
  const ui = new ClusterUi({
    backend: {
      watch: (listener) => cluster.store.onApply(listener),
      localState: () => ({ nodeId: "m", nodeAddr }) as LocalState,
    },
    open: () =>
      Promise.resolve({
        routes: [],
        sessions,
        close() {},
        fetch: () => Promise.resolve(new Response(endless())),
      }),
    view: () => cluster.store,
    ownUrl: undefined,
    clock: realClock,
    logger: { ...silentLogger, faults },
  });
  /** Each certificate has another root, so a client that trusts it proves which one is served. */
  const renew = async () => {
    const root = createWebRoot(Date.now());
    const { chain: Chain, key: Key } = signHost(root, "fd00::7", Date.now(), ["127.0.0.1"]);
    assert.ok(new X509Certificate(Chain).checkIP("fd00::7"));
    const Web = {
      Dashboard: { Port, Certificates: { m: { Names: [], Chain, Key, RenewAt: "" } } },
    };
    cluster.write((tx) => tx.update("cluster", { ...tx.get("cluster", "c")!, Web }));
    await ui.sync();
    return Deno.createHttpClient({ caCerts: [root.cert] });
  };
  using first = await renew();
  assert.match(faults.listed()["dashboard-unserved"]!, /another program has this port/);
  occupant.close();
  await ui.sync();
  assert.deepEqual(faults.listed(), {});
  const stream = await fetch(ui.links!.url, { client: first } as RequestInit);
  const { id } = sessions.open({ role: "operator", user: "root" });

  using second = await renew();
  await (await fetch(ui.links!.url, { client: second } as RequestInit)).body!.cancel();
  assert.ok(sessions.find(id));
  await stream.body!.cancel().catch(() => {});

  // The manager turns out to be a rented server of a cluster that began at home.
  const Description = { Overlay: { InternetAddrs: ["203.0.113.5"] } };
  cluster.addNode("m", { ManagerAddr: "203.0.113.5:2377", Description });
  const Founder = { NodeID: "home", IsPublic: false };
  cluster.write((tx) => tx.update("cluster", { ...tx.get("cluster", "c")!, Founder }));
  nodeAddr = "203.0.113.5";
  assert.deepEqual([ui.links!.url, ui.links!.closedAt], [`https://127.0.0.1:${Port}`, nodeAddr]);

  cluster.perform("dashboard.disable", {});
  await ui.sync();
  assert.deepEqual([ui.links, sessions.find(id)], [undefined, undefined]);
});
