/**
 * Runs one benchmark. Many also measure a comparable system, such as Docker Swarm or etcd, in the
 * same run:
 *
 *     deno task bench NAME        without NAME, prints all names
 *
 * Copy new figures into docs/performance.md.
 */
import { compile } from "./compile.ts";
import { setup } from "./setup.ts";
import { testEngines } from "./fetch_engine.ts";

const BENCHES: Readonly<Record<string, () => Promise<{ run(): Promise<void> }>>> = {
  verbs: () => import("@/tests/bench/verbs/run.ts"),
  deploy: () => import("@/tests/bench/deploy.ts"),
  up: () => import("@/tests/bench/up.ts"),
  "full-node": () => import("@/tests/bench/full_node.ts"),
  daily: () => import("@/tests/bench/daily.ts"),
  crash: () => import("@/tests/bench/crash.ts"),
  pulls: () => import("@/tests/bench/pulls.ts"),
  "safe-update": () => import("@/tests/bench/safe_update.ts"),
  clone: () => import("@/tests/bench/clone.ts"),
  idle: () => import("@/tests/bench/idle.ts"),
  memory: () => import("@/tests/bench/memory.ts"),
  images: () => import("@/tests/bench/images.ts"),
  "images-containerd": async () => {
    const { run } = await import("@/tests/bench/images.ts");
    return { run: () => run("containerd") };
  },
  volumes: () => import("@/tests/bench/volumes.ts"),
  pause: () => import("@/tests/bench/pause.ts"),
  backups: () => import("@/tests/bench/backups.ts"),
  years: () => import("@/tests/bench/years.ts"),
  raft: () => import("@/tests/bench/raft.ts"),
  restart: () => import("@/tests/bench/restart.ts"),
  failover: () => import("@/tests/bench/failover.ts"),
  standby: () => import("@/tests/bench/standby.ts"),
  "standby-outages": () => import("@/tests/bench/standby_outages.ts"),
  "lost-nodes": () => import("@/tests/bench/lost_nodes.ts"),
  "power-cut": () => import("@/tests/bench/power_cut.ts"),
  "vm-power-cut": async () => {
    await setup("machines");
    return await import("@/tests/bench/vm_power_cut.ts");
  },
  schedule: () => import("@/tests/bench/schedule.ts"),
  converge: () => import("@/tests/bench/converge.ts"),
  "converge-stacks": async () => {
    const { run } = await import("@/tests/bench/converge.ts");
    return { run: () => run("stacks") };
  },
  network: () => import("@/tests/bench/network.ts"),
  wireguard: () => import("@/tests/bench/wireguard.ts"),
  encryption: () => import("@/tests/bench/encryption.ts"),
  resolvable: () => import("@/tests/bench/resolvable.ts"),
  proxy: () => import("@/tests/bench/proxy.ts"),
  mesh: () => import("@/tests/bench/mesh.ts"),
  ui: () => import("@/tests/bench/ui.ts"),
  metrics: () => import("@/tests/bench/metrics.ts"),
  dns: () => import("@/tests/bench/dns.ts"),
  api: () => import("@/tests/bench/api.ts"),
};

const load = BENCHES[Deno.args[0] ?? ""];
if (!load) {
  console.error(`deno task bench NAME, where NAME is one of ${Object.keys(BENCHES).join(", ")}`);
  Deno.exit(2);
}
await setup("tests", "benchmarks");
// Each benchmark gets the engine that docs/performance.md names for its figures.
const ON_NEWEST_ENGINE = [
  "clone",
  "backups",
  "daily",
  "deploy",
  "failover",
  "full-node",
  "memory",
  "standby",
  "standby-outages",
  "up",
  "verbs",
  "years",
];
const suite = ON_NEWEST_ENGINE.includes(Deno.args[0]!) ? "sid" : "bookworm";
Deno.env.set("FLEET_LAB_ENGINE", (await testEngines([suite])).join(":"));
await compile();
await (await load()).run();
