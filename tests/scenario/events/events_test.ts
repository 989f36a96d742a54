/**
 * The likeliest events of a home server. Each file in `testdata` has what a person then sees in the
 * notifications, `fleet status`, `fleet doctor` and the dashboard. REWRITE=1 writes them anew.
 */
import assert from "node:assert/strict";
import { assertGolden } from "@/cli/testing/golden.ts";
import { ownProblems } from "@/src/api/sight/own_problems.ts";
import { dueFailovers } from "@/src/core/data/failover/failovers.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import { exitSentence } from "@/src/core/task/controller.ts";
import { recordId } from "@/src/features/stacks/records/model/stack.ts";
import type { Person } from "@/src/model/access/person.ts";
import { PROXY_NAME } from "@/src/model/domains/proxy_folder.ts";
import { timeText } from "@/src/model/meta.ts";
import { withStop } from "@/src/model/services/stopped.ts";
import { withShop } from "../updates/update_world.ts";
import { DOMAIN, Home } from "./home.ts";
import { Observer, STEP_MS } from "./observer.ts";

const EXIT_1 = "task: non-zero exit (1)";
const ONE_MANAGER = {
  selfId: "n1",
  managers: [{ nodeId: "n1", addr: "", voter: true, reachable: true }],
};

/** Compares the outputs with their file, after the checks that hold for every event. */
async function expect(name: string, observer: Observer, tidy = (text: string) => text) {
  for (const { text } of observer.messages.filter(({ news }) => news[0]!.Type === "problem")) {
    assert.match(text.split("\n").at(-1)!, /(fleet|systemctl) [^,;]+$/, "it ends with a command");
  }
  const outputs = tidy(await observer.outputs());
  const screens = outputs.slice(outputs.indexOf("--- fleet"), outputs.indexOf("--- dashboard"));
  assert.deepEqual(screens.split("\n").filter((line) => [...line].length > 80), []);
  assertGolden(`${name}.txt`, outputs, "../tests/scenario/events");
}

function event(name: string, machines: number, cause: (home: Home) => unknown): void {
  Deno.test(`a person understands: ${name.replaceAll("_", " ")}`, async () => {
    await using home = await Home.start(machines);
    await cause(home);
    await home.observer.pass(2);
    await expect(name, home.observer);
  });
}

async function withStandby(home: Home): Promise<void> {
  home.perform("stack.standby", { name: "shop" });
  await home.prepare();
}

/** h1 loses its power, and its lease runs out. */
async function failOver(home: Home): Promise<void> {
  await withStandby(home);
  home.lose("n1");
  await home.observer.pass(1);
  const downSince = home.store.get("node", "n1")!.DownSince!;
  const lapse = { leaseId: "l", downSince, unrenewedMs: 45_000 };
  for (const { set, nodeId } of dueFailovers(home.store, home.nowMs, new Map([["n1", lapse]]))) {
    home.perform("volume.take-over", { name: set.names[0]!, nodeId, isDue: true, lapse });
    for (const name of set.names) home.put(nodeId, name);
    home.perform("volume.taken-over", { names: [...set.names], nodeId });
  }
}

event("all_is_well", 1, () => {});

event("app_crashes", 1, (home) => {
  home.observer.log = "starting\nError: DATABASE_URL is not set";
  home.crashes.set("blog_web", EXIT_1);
});

event("web_server_crashes_beside_its_database", 1, (home) => home.crashes.set("shop_web", EXIT_1));

event("web_server_ends_without_error", 1, (home) => {
  const web = home.service("shop_web");
  const TaskTemplate = { ...web.Spec.TaskTemplate, RestartPolicy: { Condition: "none" } } as const;
  home.write((tx) => {
    tx.update("service", { ...web, Spec: { ...web.Spec, TaskTemplate } });
    for (const task of home.running("shop_web")) tx.update("task", { ...task, Spec: TaskTemplate });
  });
  home.observer.log = "nothing to do, bye";
  home.tell("shop_web", { State: "complete" });
});

event("app_is_back", 1, async (home) => {
  home.crashes.set("blog_web", EXIT_1);
  await home.observer.pass(1);
  home.crashes.clear();
  home.tell("blog_web", { State: "running", Message: "started" });
  await home.observer.pass(5);
});

event("database_runs_out_of_memory", 1, (home) => {
  home.observer.log = "LOG: checkpoint starting";
  home.crashes.set("shop_db", exitSentence({ code: 137, reason: "out of memory" }));
});

event("health_check_fails", 1, (home) => {
  home.observer.log = "GET /health 500";
  home.tell("shop_web", { State: "running", Message: "unhealthy" });
});

event("new_version_crashes", 1, async (home) => {
  home.observer.log = "Error: unknown setting 'theme'";
  home.setImage("blog_web", "ghost:6");
  await home.settleWithAgents();
  home.crashes.set("blog_web", EXIT_1);
});

event("image_is_missing", 1, (home) => {
  home.unpullable.set("wiki", "No such image: wikki:2");
  home.addService({ Name: "wiki", TaskTemplate: { ContainerSpec: { Image: "wikki:2" } } });
});

event("new_image_is_missing", 1, (home) => {
  home.unpullable.set("blog_web", "No such image: ghots:6");
  home.setImage("blog_web", "ghots:6");
});

event("app_fits_no_machine", 1, (home) => {
  const Resources = { Reservations: { MemoryBytes: 2 ** 36 } };
  home.addService({ Name: "llm", TaskTemplate: { ContainerSpec: { Image: "llm:1" }, Resources } });
});

event("app_is_stopped", 1, (home) => home.change("blog_web", withStop));

event("container_is_paused", 1, (home) => {
  const [task] = home.running("shop_db");
  const ContainerStatus = { ContainerID: task!.ID, IsPaused: true };
  home.report(task!.ID, { State: "running", Message: "started", ContainerStatus });
});

event("proxy_is_down", 1, (home) => {
  home.observer.log = "listen tcp :443: bind: address already in use";
  home.crashes.set(PROXY_NAME, EXIT_1);
});

event("proxy_is_stopped", 1, (home) => home.change(PROXY_NAME, withStop));

event("proxy_is_down_and_a_service_is_stopped", 1, (home) => {
  home.change("shop_db", withStop);
  home.crashes.set(PROXY_NAME, EXIT_1);
});

event("proxy_is_removed", 1, (home) => home.write((tx) => tx.remove("service", PROXY_NAME)));

event("only_machine_is_drained", 1, (home) => {
  home.updateNode("n1", (node) => ({ ...node, Spec: { ...node.Spec, Availability: "drain" } }));
});

event("domain_has_the_wrong_port", 1, (home) => {
  const SeenPorts = { Closed: [80], Listening: ["127.0.0.1:80"] };
  home.write((tx) => tx.update("service", { ...home.service("shop_web"), SeenPorts }));
});

event("certificate_is_refused", 1, (home) => {
  const Problem = `the authority cannot reach http://${DOMAIN}: forward port 80 to this machine`;
  home.write((tx) => tx.update("certificate", { ...tx.get("certificate", DOMAIN)!, Problem }));
});

event("backup_fails", 1, (home) => {
  const LastBackup = { ID: "b2", At: timeText(home.nowMs), Problem: "/mnt/nas is not mounted" };
  home.write((tx) => tx.update("backup", { ...tx.get("backup", "shop")!, LastBackup }));
});

event("disk_is_nearly_full", 1, (home) => {
  home.describe("n1", { Faults: { "disk-full": "/var/lib/docker has 2% free" } });
});

event("volume_is_deleted", 1, async (home) => {
  home.disks.get("n1")!.delete("shop_db");
  await home.observer.pass(1 / 6);
  home.tell("shop_db", { State: "failed", Err: EXIT_1 });
});

event("docker_is_stopped", 3, (home) => {
  home.describe("n1", { Faults: { "engine-stopped": "" } });
  home.lose("n1");
});

event("machine_dies", 3, (home) => home.lose("n1"));

event("spare_machine_dies", 3, (home) => home.lose("n2"));

Deno.test("a person understands: standby is ready", async () => {
  await using home = await Home.start(3);
  await withStandby(home);
  await home.observer.pass(2);
  // No loop makes copies here.
  await home.prepare();
  await expect("standby_is_ready", home.observer);
});

event("machine_dies_and_standby_takes_over", 3, failOver);

event("home_returns_after_failover", 3, async (home) => {
  await failOver(home);
  await home.observer.pass(2);
  home.observer.messages.length = 0;
  home.setNodeState("n1", "ready");
});

event("worker_with_standby_dies", 2, async (home) => {
  home.set("n1", { Role: "worker" });
  await withStandby(home);
  home.lose("n1");
});

event("one_of_two_managers_dies", 2, async (home) => {
  await withStandby(home);
  home.observer.silentIds.add("n1");
});

Deno.test("a person understands: update is undone", async () => {
  using world = await withShop();
  const { store, write, clock } = world;
  world.push(8);
  await world.ask("/fleet/stacks/shop/update");
  assert.equal(await world.ended(), "undone");
  const scene = { store, write, nowMs: () => clock.now(), step: () => world.pass(STEP_MS / 1000) };
  await using observer = new Observer(scene, "node1");
  await observer.pass(1);
  // This world's clock begins at the real time.
  const withoutTime = (text: string) => text.replace(/\d{4}-\d\d-\d\d \d\d:\d\d UTC/g, "TIME");
  await expect("update_is_undone", observer, withoutTime);
});

Deno.test("after a failed deployment, the command takes the whole app back", async () => {
  using world = await withShop();
  world.push(8);
  await world.deploy();
  await world.pass(120);
  const { Apps } = listProblems(world.store, world.clock.now(), ONE_MANAGER);
  assert.equal(Apps![0]!.Next?.Command, "fleet stack rollback shop");
});

Deno.test("after two failed deployments, no rollback leads to the first of them", async () => {
  using world = await withShop();
  for (const tag of [8, 9]) {
    world.push(tag);
    await world.deploy();
    await world.pass(120);
  }
  const rollbacks = () =>
    listProblems(world.store, world.clock.now(), ONE_MANAGER).Problems
      .flatMap(({ Actions = [] }) => Actions).filter(({ Label }) => Label === "Roll back…")
      .map(({ Role, Page }) => `${Role} ${Page.replace(/service\/\w+/, "service")}`);
  const ofStack = "deployer #/stack/shop/edit/1";
  // The paused update has kept the first version as the service's own way back.
  assert.deepEqual(rollbacks(), [ofStack, "maintainer #/service/rollback"]);
  const { Services } = world.store.get("deployment", "shop.2")!;
  const { ID, Spec: Index } = Services.find(({ Changed }) => Changed)!;
  world.write((tx) => {
    tx.update("service", { ...tx.get("service", ID)!, PreviousSpecVersion: { Index } });
  });
  assert.deepEqual(rollbacks(), [ofStack]);
  const { Problems } = listProblems(world.store, world.clock.now(), ONE_MANAGER);
  const warnings = Problems.flatMap(({ RollbackWarning }) => RollbackWarning ?? []);
  assert.match(warnings.join(), /failed too.* fleet stack rollback shop$/);
});

Deno.test("a limited account gets no command for a service that it does not see", async () => {
  await using home = await Home.start();
  const ann: Person = { id: "a", name: "ann", role: "viewer", stacks: ["shop"], hideOthers: true };
  const verdictAfterCrash = async (service: string) => {
    home.crashes.set(service, EXIT_1);
    await home.observer.pass(2);
    const { Apps } = ownProblems(
      home.store,
      ann,
      (view) => listProblems(view, home.nowMs, ONE_MANAGER),
    );
    return Apps!.map(({ State, Next }) => [State, Next?.Command]);
  };
  assert.deepEqual(await verdictAfterCrash(PROXY_NAME), [["unreachable", undefined]]);
  assert.deepEqual(await verdictAfterCrash("shop_db"), [["partly-down", "fleet diagnose shop_db"]]);
});

Deno.test("the backup of an empty volume outlasts the volume's record", async () => {
  await using home = await Home.start();
  home.write((tx) => {
    const { LastBackup: _, ...volume } = tx.get("volume", "shop_uploads")!;
    tx.update("volume", volume);
  });
  assert.match(await home.observer.fleet("status"), /^shop .* partly, /m);
  home.write((tx) => tx.update("backup", { ...tx.get("backup", "shop")!, Filled: ["shop_db"] }));
  assert.match(await home.observer.fleet("status"), /^shop .*\(home\) +0 s ago/m);
});

Deno.test("status names an app that was taken down only for a day", async () => {
  await using home = await Home.start();
  home.write((tx) => {
    tx.remove("service", "blog_web");
    tx.create("deployment", {
      ID: recordId("blog", "down"),
      Stack: "blog",
      Step: "done",
      Until: timeText(home.nowMs),
      TimeoutMs: 0,
      Goal: "started",
      Services: [],
      Result: "converged",
    });
  });
  assert.match(await home.observer.fleet("status"), /Taken down: blog/);
  home.nowMs += 25 * 3_600_000;
  assert.doesNotMatch(await home.observer.fleet("status"), /blog/);
});
