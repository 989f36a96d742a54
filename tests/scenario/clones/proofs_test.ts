import assert from "node:assert/strict";
import { nextReadMs } from "@/src/features/backups/checks/core/read_rounds.ts";
import { Snapshots } from "@/src/features/backups/repository/adapters/snapshots.ts";
import { dueProof } from "@/src/features/clones/proofs/core/due_proofs.ts";
import { newsOf } from "@/src/features/history/core/news.ts";
import type { ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { timeText } from "@/src/model/meta.ts";
import { withStop } from "@/src/model/services/stopped.ts";
import { SharedRepository } from "../backups/shared_repository.ts";
import { SHOP, shopFile } from "../volumes/stack_data_world.ts";
import { proofWorld } from "./proof_world.ts";

type World = Awaited<ReturnType<typeof proofWorld>>;

const DAY_MS = 24 * 3_600_000;
const alerts = (world: World) => world.problems().filter(({ Kind }) => Kind === "backup-proof");
const backUp = (world: World) => world.ask(`${SHOP}/backup`, {});
const withCheck = (line: string) =>
  shopFile("app:1", {
    db: { image: "db:1", volumes: ["db:/db"], labels: { "fleet.backup.test": line } },
  });

async function statusText(world: World): Promise<string | undefined> {
  const { Apps } = await world.ask<ClusterStatus>("/fleet/status");
  assert.deepEqual(Apps.map(({ Name }) => Name), ["shop"]);
  return Apps[0]!.Proof?.text;
}

async function untilCloneRuns(world: World): Promise<void> {
  await world.pass(200, () => [...world.store.all("task")].some(({ RunningAt }) => RunningAt));
  assert.equal(world.proof()?.Phase, "start");
}

/** Gives the app a schedule that the test's own backups come before. */
async function scheduledWorld(): Promise<World> {
  const world = await proofWorld();
  await world.ask(`${SHOP}/plan-backups`, { Schedule: "@every 1000h" });
  return world;
}

/** Lets a day pass, makes its backup, and says whether a proof has followed. */
async function nextNight(world: World): Promise<boolean> {
  const before = world.state().LastProof?.ID;
  await world.skip(24);
  await backUp(world);
  await world.pass(61, world.proof);
  return (await world.ended())?.ID !== before;
}

Deno.test("a proof starts a clone that yields to live apps, and leaves no trace of it", async () => {
  using world = await proofWorld();
  const told: string[] = [];
  world.store.onApply((changes) =>
    told.push(...newsOf(changes, world.store, 0).flatMap(({ Apps }) => Apps))
  );
  const original = JSON.stringify([...world.store.all("volume"), ...world.store.all("service")]);
  await world.ask(`${SHOP}/proof`, {});
  await untilCloneRuns(world);
  const { TaskTemplate } = world.store.byName("service", `${world.proof()!.Stack}_db`)!.Spec;
  assert.equal(TaskTemplate!.ContainerSpec!.OomScoreAdj, 1_000);
  assert.equal(await statusText(world), undefined);

  const { Outcome, Reason, Backup, Volumes } = await world.ended();
  assert.deepEqual([Outcome, Reason, Backup, Volumes], [
    "proven",
    undefined,
    world.backups[0]!.ID,
    3,
  ]);
  assert.match((await statusText(world))!, /^proven .* ago$/);
  assert.deepEqual([world.remains(), told], [[], []]);
  assert.equal(
    JSON.stringify([...world.store.all("volume"), ...world.store.all("service")]),
    original,
  );
});

Deno.test("a failure is one alert, with the log and the backup that did start, until a proof passes", async () => {
  using world = await proofWorld();
  const { Backup: good } = await world.prove();
  await backUp(world);
  world.crashing = "app";
  const subjects = new Set<string>();
  await world.ask(`${SHOP}/proof`, {});
  await world.pass(900, () => {
    for (const { Subject } of world.problems()) subjects.add(Subject);
    return !world.proof();
  });
  assert.doesNotMatch([...subjects].join(), /proof-/);
  const [alert, ...others] = alerts(world);
  assert.match(alert!.Sentence, new RegExp(`app does not start.*did start is ${good}`));
  assert.deepEqual([alert!.Log, others], [["cannot read the key"], []]);
  assert.match((await statusText(world))!, /^last proven/);

  await backUp(world);
  assert.equal((world.requests.get("backup-tidy") as { spared?: string }).spared, good);
  world.crashing = "";
  assert.equal((await world.prove()).Outcome, "proven");
  assert.deepEqual(alerts(world), []);
});

Deno.test("the keep rules spare the backup that did start", async () => {
  const repository = new SharedRepository();
  const cluster = repository.cluster("home");
  const ids = [];
  for (const _ of [1, 2, 3]) ids.push(await cluster.backUp("shop"));
  const tidying = { keep: { Last: 1 }, spared: ids[0], prune: false };
  await new Snapshots(repository.restic, cluster.access)
    .tidyStack("shop", tidying, new AbortController().signal);
  assert.deepEqual((await cluster.stackBackups("shop")).map(({ ID }) => ID), [ids[2], ids[0]]);
});

const FINDINGS: Readonly<Record<string, [(world: World) => unknown, string, RegExp]>> = {
  "an empty dump": [
    (world) => world.found = { dumps: [{ path: "shop.sql", isEmpty: true }] },
    "failed",
    /the dump shop.sql in volume shop_\w+ is empty/,
  ],
  "a damaged server": [
    (world) =>
      world.answers.set(
        "proof-server",
        () => ({ kind: "MariaDB", state: "damaged", why: "page 7" }),
      ),
    "failed",
    /MariaDB in \w+ is damaged: page 7/,
  ],
  "a volume that was made anew before the backup": [
    (world) => {
      const loss = { Name: "shop_db", Kind: "replaced", Good: "1a", GoodAt: timeText(0) } as const;
      Object.assign(world.backups[0]!, { Lost: [loss] });
    },
    "failed",
    /shop_db was made anew/,
  ],
  "a vanished image": [
    (world) => world.answers.set("image-origin", () => "gone"),
    "failed",
    /neither the backup nor a registry has the image/,
  ],
  "the owner's check, which is newer than the backup": [
    async (world) => {
      await world.deploy(withCheck("count-orders"));
      world.answers.set("proof-command", () => ({ code: 1, output: "no orders" }));
    },
    "failed",
    /the check of db has ended with code 1: no orders/,
  ],
  "an app that was stopped": [
    async (world) => {
      world.write((tx) => {
        for (const service of [...tx.all("service")]) {
          tx.update("service", { ...service, Spec: withStop(service.Spec) });
        }
      });
      await backUp(world);
    },
    "unprovable",
    /none of its services ran/,
  ],
  "a silent registry": [
    (world) => world.answers.set("image-origin", () => "unknown"),
    "unprovable",
    /does not answer/,
  ],
  "too little memory": [
    (world) => world.useMemory(0.93),
    "unprovable",
    /can take its clone;.* of memory/,
  ],
  "a need of the internet": [
    (world) => {
      world.crashing = "app";
      world.answers.set("update-log", () => "getaddrinfo EAI_AGAIN api.example.com");
    },
    "unprovable",
    /app needs the internet/,
  ],
  "a need of the internet that the log does not show": [
    (world) => {
      world.crashing = "app";
      world.answers.set("proof-refused-names", () => ["api.example.com"]);
    },
    "unprovable",
    /app needs the internet/,
  ],
  "a need of an address in the local network": [
    (world) => {
      world.crashing = "app";
      world.answers.set("update-log", () => "Error: connect ETIMEDOUT 192.168.1.9:1883");
    },
    "unprovable",
    /app needs the internet/,
  ],
  "the engine's socket": [
    async (world) => {
      const agent = { image: "agent:1", volumes: ["/var/run/docker.sock:/var/run/docker.sock"] };
      await world.deploy(shopFile("app:1", { agent }));
      await backUp(world);
    },
    "unprovable",
    /because agent mounts the engine's socket$/,
  ],
  "a repository that fails": [
    (world) => world.fail("h1 backup-recall", "no answer"),
    "interrupted",
    /no answer/,
  ],
};

for (const [name, [cause, outcome, reason]] of Object.entries(FINDINGS)) {
  Deno.test(`a proof meets ${name}`, async () => {
    using world = await proofWorld();
    await cause(world);
    const { Outcome, Reason = "" } = await world.prove();
    assert.match(Reason, reason);
    assert.equal(Outcome, outcome);
    assert.equal(alerts(world).length, outcome === "failed" ? 1 : 0);
    assert.deepEqual(world.remains(), []);
  });
}

const INTERRUPTIONS: Readonly<Record<string, (world: World) => unknown>> = {
  "a cancellation": (world) => world.ask(`${SHOP}/jobs/cancel`, {}),
  "a new leader": (world) => world.lead(),
  "a drain": (world) => world.change("node2", () => ({ Spec: { Availability: "drain" } })),
  "a lack of memory": (world) => world.useMemory(0.99),
};

for (const [name, interrupt] of Object.entries(INTERRUPTIONS)) {
  Deno.test(`${name} ends a proof without an alert, and leaves nothing`, async () => {
    for (const step of ["h2 replace", "h2 proof-survey", "h2 proof-server"]) {
      using world = await proofWorld();
      let isThere = false;
      world.before.set(step, () => {
        isThere = true;
        return new Promise(() => {});
      });
      await world.ask(`${SHOP}/proof`, {});
      await world.pass(100, () => isThere);
      assert.ok(isThere, step);
      await interrupt(world);
      assert.match((await world.ended()).Outcome, /interrupted|unprovable/, step);
      assert.deepEqual([world.remains(), alerts(world)], [[], []], step);
    }
  });
}

Deno.test("a clone whose job a restored cluster has dropped is removed", async () => {
  using world = await proofWorld();
  await world.ask(`${SHOP}/proof`, {});
  await untilCloneRuns(world);
  world.write((tx) => tx.remove("job", world.proof()!.ID));
  await world.ended();
  assert.deepEqual(world.remains(), []);
});

Deno.test("a deployer proves and cancels for their own app, and has no rights to the clone", async () => {
  using world = await proofWorld();
  const deployer = (...stacks: string[]) =>
    ({ id: "1", name: "dan", role: "deployer", stacks }) as const;
  await assert.rejects(world.ask(`${SHOP}/proof`, {}, deployer("blog")), /may only change/);
  await world.ask(`${SHOP}/proof`, {}, deployer("shop"));
  await untilCloneRuns(world);
  const clone = `/fleet/stacks/${world.proof()!.Stack}`;
  for (const pattern of ["f*", "*"]) {
    await assert.rejects(world.ask(`${clone}/down`, {}, deployer(pattern)), /clone of a proof/);
  }
  await world.ask(`${SHOP}/jobs/cancel`, {}, deployer("shop"));
  assert.equal((await world.ended()).Reason, "it was cancelled");
});

Deno.test("the app's own backup and deployment do not wait for a proof", async () => {
  using world = await proofWorld();
  await world.ask(`${SHOP}/proof`, {});
  await untilCloneRuns(world);
  await backUp(world);
  await world.deploy(shopFile("app:2"));
  assert.deepEqual([world.backups.length, world.image()], [2, "app:2"]);
  assert.equal((await world.ended()).Outcome, "proven");
});

Deno.test("an app with a schedule is proven after a day, then weekly, and daily while it fails", async () => {
  using world = await scheduledWorld();
  assert.equal(dueProof(world.store, world.clock.now()), undefined);
  const nights: number[] = [];
  for (let night = 1; night <= 10; night++) {
    world.crashing = night === 8 ? "app" : "";
    if (await nextNight(world)) nights.push(night);
  }
  assert.deepEqual(nights, [1, 8, 9]);
});

Deno.test("no proof is due without a schedule, or after the owner has turned them off", async () => {
  using unscheduled = await proofWorld();
  assert.equal(await nextNight(unscheduled), false);
  using world = await scheduledWorld();
  world.crashing = "app";
  assert.deepEqual([await nextNight(world), alerts(world).length], [true, 1]);
  await world.deploy(withCheck("off"));
  assert.deepEqual([await nextNight(world), alerts(world)], [false, []]);
});

Deno.test("a scheduled proof makes way for a restore", async () => {
  using world = await scheduledWorld();
  await world.skip(24);
  await backUp(world);
  await untilCloneRuns(world);
  world.hold("h3 stage");
  await world.ask(`${SHOP}/restore`, {});
  await world.pass(3);
  assert.equal(world.state().LastProof?.Reason, "it has made way for the restore of shop");
});

Deno.test("scheduled proofs stay within the checks' limit on reading", async () => {
  using world = await scheduledWorld();
  const limitTo = (bytes: number) => world.backend.call("repository.limit-checks", { bytes });
  // The backup has 20 bytes, and proofs get half of the limit.
  await limitTo(4);
  await nextNight(world);
  assert.match((await statusText(world))!, /^cannot be proven here[:;] .* daily limit/);
  assert.equal(world.seen.includes("h2 replace"), false);
  assert.equal((await world.prove()).Outcome, "proven");

  await limitTo(8);
  await world.skip(6 * 24);
  world.crashing = "app";
  const nights = [];
  for (let night = 1; night <= 6; night++) nights.push(await nextNight(world));
  assert.deepEqual(nights, [true, false, false, false, true, false]);

  const { LastProof } = world.state();
  const round = { StartedAt: "", LastAt: timeText(0), Shares: 1, Done: 1, Bytes: 8 };
  assert.equal(nextReadMs(round, 8, [LastProof!]) - nextReadMs(round, 8), 2.5 * DAY_MS);
});
