import assert from "node:assert/strict";
import { servedDomains } from "../../support/protection.ts";
import { FleetError } from "@/src/base/errors.ts";
import { forgetJobs } from "@/src/features/updates/safe_update/core/steps.ts";
import type { Person } from "@/src/model/access/person.ts";
import { digest, shopFile, withShop } from "./update_world.ts";
import { removeFileObject } from "@/src/core/control/file_objects.ts";
import { perform } from "@/src/core/control/perform.ts";
import { advance } from "@/src/features/stacks/deploy/core/deployment_step.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { versionsOf } from "@/src/features/stacks/overview/stack_details.core.ts";
import { authorText } from "@/src/features/stacks/overview/author_text.model.ts";
import type { View } from "@/src/model/view.ts";
import { sentenceOf } from "@/src/features/history/core/sentence.ts";
import { historyEntriesOfDeployment } from "@/src/features/stacks/deploy/core/events.ts";
import { lastUndoneImages } from "@/src/features/stacks/images/core/undone_images.ts";
import { updateJobs } from "@/src/features/updates/job/model/update.ts";

const SHOP = "/fleet/stacks/shop";
const DAY = 24 * 3_600_000;
type World = Awaited<ReturnType<typeof withShop>>;

const update = (world: World, version: number, body = {}) => {
  world.push(version);
  return world.ask(`${SHOP}/update`, body);
};
const isWhole = (world: World, version: number) =>
  assert.deepEqual([world.runs(), world.data], [version, {
    schema: version,
    rows: world.acknowledged,
  }]);
const atStep = (world: World, step: string) => world.pass(60, () => world.job()?.Step === step);
const failAt = (world: World, step: string, kind: "invalid" | "unavailable") =>
  world.before = (what) => {
    if (what === step) throw new FleetError(kind, "the disk fails");
  };

for (
  const [version, outcome, runs] of [[2, "updated", 2], [7, "undone", 1], [9, "undone", 1]] as const
) {
  Deno.test(`version ${version} is ${outcome} without a lost row, with a new leader at any point`, async () => {
    for (let cut = 0, calls = Infinity; cut <= Math.min(calls, 14); cut++) {
      using world = await withShop();
      let count = 0;
      // The probes of a trial are all alike.
      world.before = (what) => void (what !== "update-probe" && ++count === cut && world.lead());
      await update(world, version);
      assert.equal(await world.ended(), outcome, `cut ${cut}`);
      isWhole(world, runs);
      assert.equal([...world.store.all("volume")].some(reservationOf), false);
      if (cut === 0) calls = count;
    }
  });
}

const historyText = (view: View): string =>
  [...view.all("deployment")]
    .flatMap((object) =>
      historyEntriesOfDeployment({ op: "create", table: "deployment", object }, view)
    )
    .map(sentenceOf).join("\n");

Deno.test("an app stops before its database, and nobody changes the stack or its data meanwhile", async () => {
  using world = await withShop();
  await update(world, 2);
  await atStep(world, "judge");
  assert.deepEqual(world.seen.filter((what) => /copy|stops|finish/.test(what)), [
    "copy",
    "shop_app stops",
    "shop_db stops",
    "finish",
  ]);
  const { ID, Spec, Version } = world.store.byName("service", "shop_db")!;
  for (
    const change of [
      () => world.deploy(),
      () => world.ask(`${SHOP}/down`),
      () => world.ask(`${SHOP}/update/undo`),
      () => world.ask(`/services/${ID}/update?version=${Version.Index}`, Spec),
      () => world.ask("/services/create", { ...Spec, Name: "shop_more" }),
    ]
  ) await assert.rejects(change, /shop is being updated|has no checkpoint/);
});

Deno.test("an app also stops before a database that it needs through a finished migration", async () => {
  const file = JSON.parse(shopFile("app:latest", { depends_on: ["import"] }));
  file.services.import = { image: "db:1", restart: "no", depends_on: ["db"] };
  using world = await withShop(JSON.stringify(file));
  await update(world, 2);
  await atStep(world, "stop");
  const holds = ["shop_app", "shop_db"].map((name) => world.store.byName("service", name)!.Hold);
  assert.deepEqual(holds, ["stopped", "closed"]);
  assert.equal(await world.ended(), "updated");
});

Deno.test("an undone update is one problem with the log, until the next version", async () => {
  using world = await withShop();
  await update(world, 9);
  await world.pass(
    900,
    () => (assert.deepEqual(world.job() ? world.problems() : [], []), !world.job()),
  );
  await world.pass(8);
  assert.deepEqual(world.problems().map(({ Kind }) => Kind), ["update-failed"]);
  const { Sentence, Cause = "", Log, Actions } = world.problems()[0]!;
  assert.match(Sentence, /its data are back; shop_app: [^:]* with the error "non-zero exit \(1\)"/);
  assert.match(Cause, /^shop_app/);
  assert.deepEqual([Log, Actions?.[0]?.Page], [["cannot start"], "#/stack/shop/edit"]);
  assert.match(lastUndoneImages(world.store, "shop").get("shop_app") ?? "", /9/);
  assert.match(historyText(world.store), /version 3 is fleet's undo of an update/);
  assert.deepEqual(versionsOf(world.store, "shop").map(authorText), [
    "fleet, to undo an update",
    "ann",
    "ann",
  ]);
  assert.equal(world.checkpoints.size, 0);
  await update(world, 2);
  await world.ended();
  assert.deepEqual(world.problems(), []);
});

Deno.test("an undone update advises no restart of the failed version, which is gone", async () => {
  using world = await withShop(shopFile("app:latest", { restart: "no" }));
  await update(world, 9);
  assert.equal(await world.ended(), "undone");
  await world.pass(8);
  for (const told of [world.problems(), world.store.get("deployment", "shop.2")]) {
    assert.match(JSON.stringify(told), /non-zero exit \(1\)/);
    assert.doesNotMatch(JSON.stringify(told), /--force/);
  }
});

Deno.test("a version that empties its volume is undone for its crash, without advice on data", async () => {
  const ends = [["failed", /non-zero exit \(1\)/], ["complete", /exit \(0\)/]] as const;
  for (const [State, crash] of ends) {
    using world = await withShop();
    const tasks =
      () => [...world.store.tasksOfService(world.store.byName("service", "shop_app")!.ID)];
    const next = () => tasks().find(({ DesiredState }) => DesiredState === "ready");
    await update(world, 9);
    await world.pass(60, next);
    world.write((tx) => {
      const ended = tasks().find(({ Status }) => Status.State === "failed")!;
      const { Err: _, ...clean } = ended.Status;
      if (State === "complete") tx.update("task", { ...ended, Status: { ...clean, State } });
      const Wait = { Kind: "data-missing", Problem: "waits for volume shop_media" } as const;
      const Err = `${Wait.Problem}; start empty: fleet volume reset shop_media`;
      tx.update("task", { ...next()!, Wait, Status: { State: "pending", Err } });
    });
    world.write((tx) => void advance(tx, "shop.2"));
    await world.clock.advance(1_000);
    assert.equal(await world.ended(), "undone");
    for (const told of [world.problems(), world.store.get("deployment", "shop.2")]) {
      assert.match(JSON.stringify(told), crash);
      assert.doesNotMatch(JSON.stringify(told), /fleet volume|waits for/);
    }
    assert.equal(world.state()!.Last!.Failure!.Log, "cannot start");
  }
});

Deno.test("a failure or a cancel before the new version starts changes nothing", async () => {
  for (const step of ["update-image", "copy", "finish", "cancel", "volume"]) {
    using world = await withShop(shopFile());
    failAt(world, step, "invalid");
    await update(world, step === "volume" ? 6 : 2);
    if (step === "cancel") await world.ask(`${SHOP}/cancel`);
    assert.equal(await world.ended(), "unchanged", step);
    assert.match(
      world.state()!.Last!.Failure!.Reason,
      /h1: the disk fails|cancelled|keeps data in \/new/,
    );
    assert.equal(world.state()!.Last!.ClosedMs !== undefined, step === "finish");
    isWhole(world, 1);
  }
});

Deno.test("a cancel during the trial goes back, and a stuck way back stays closed", async () => {
  using world = await withShop();
  await update(world, 2);
  await atStep(world, "judge");
  await world.pass(3);
  failAt(world, "replace", "unavailable");
  await world.ask(`${SHOP}/cancel`);
  await assert.rejects(world.ask(`${SHOP}/cancel`), /let that finish/);
  await world.pass(120);
  assert.deepEqual([world.runs(), world.problems().map(({ Kind }) => Kind)], [undefined, [
    "update-stuck",
  ]]);
  world.before = () => {};
  assert.equal(await world.ended(), "undone");
  isWhole(world, 1);
  assert.deepEqual(world.problems(), []);

  failAt(world, "replace", "invalid");
  await update(world, 9);
  await world.pass(900, () => world.job()!.Problem);
  await world.ask(`${SHOP}/cancel`);
  assert.deepEqual([await world.ended(), [...world.store.all("service")]], ["failed", []]);
});

Deno.test("without its checkpoint, or after a restore of the cluster, nothing is undone", async () => {
  for (const loss of ["checkpoint", "cluster"]) {
    using world = await withShop();
    await update(world, 7);
    await atStep(world, "judge");
    if (loss === "checkpoint") world.checkpoints.clear();
    else world.write(forgetJobs);
    assert.equal(await world.ended(), loss === "checkpoint" ? "failed" : undefined);
    isWhole(world, 7);
  }
});

Deno.test("a stack without data is never closed, and a bad version is still undone", async () => {
  using world = await withShop(shopFile("app:latest", {}, false));
  assert.match((await update(world, 7)).Lines.join(), /without a pause/);
  assert.deepEqual([await world.ended(), world.runs()], ["undone", 1]);
  assert.match(world.state()!.Last!.Failure!.Reason, /status 500/);
  assert.deepEqual([world.state()!.Last!.ClosedMs, world.seen.includes("shop_db stops")], [
    undefined,
    false,
  ]);
});

Deno.test("the setting makes deployments safe that replace tasks, and the plan names the gaps", async () => {
  using world = await withShop();
  await world.ask(`${SHOP}/update/settings`, { Always: true, Exclude: ["media"] });
  assert.equal((await world.deploy()).Update, undefined);
  assert.equal(
    (await world.deploy(shopFile("app:latest", { labels: {}, deploy: { labels: { a: "b" } } })))
      .Update,
    undefined,
  );
  world.push(9);
  const open = { ports: ["80:80", { target: 53, published: 53, mode: "host" }] };
  const { Warnings, Update } = await world.deploy(shopFile("app:latest", open));
  assert.match(Warnings.join("\n"), /shop_media is left out[^]*cannot close port 53 of shop_app/);
  assert.deepEqual([await world.ended(), world.state()!.Last!.ID, world.names], ["undone", Update, [
    "shop_db",
  ]]);
  isWhole(world, 1);
  assert.equal(world.store.byName("service", "shop_app")!.Spec.EndpointSpec!.Ports!.length, 1);
  assert.equal(
    (await world.deploy(shopFile(), { Safe: false, DryRun: true })).Plan.Lines.join().includes(
      "Checkpoint",
    ),
    false,
  );
});

Deno.test("a rollback with the data gives up the later rows, and one without it warns", async () => {
  using world = await withShop();
  await update(world, 2);
  await world.ended();
  const { rows } = [...world.checkpoints.values()][0]!;
  const { Warnings } = await world.deploy(shopFile(), { From: 1, DryRun: true });
  assert.match(
    Warnings.join(),
    /shop_app goes back to the image of version 1, but .* rollback --data shop/,
  );
  const dora: Person = { id: "dora", name: "dora", role: "deployer", stacks: ["blog"] };
  await assert.rejects(world.ask(`${SHOP}/update/undo`, {}, dora), /may only change/);
  await assert.rejects(world.ask(`${SHOP}/update`, {}, dora), /may only change/);
  await world.ask(`${SHOP}/update/undo`, {}, { ...dora, stacks: ["shop"] });
  await world.pass(60, () => !world.job());
  assert.deepEqual(world.data, { schema: 1, rows });
  assert.deepEqual([await world.ended(), world.runs()], ["rolled-back", 1]);
  assert.match(historyText(world.store), /version 3 is a rollback by ann/);
  assert.equal(authorText(versionsOf(world.store, "shop")[0]!), "ann, as a rollback");
  await assert.rejects(world.ask(`${SHOP}/update/undo`), /has no checkpoint/);
});

Deno.test("a rollback with the data keeps a login that came after the update", async () => {
  const served = { ports: [], "x-domains": ["shop.example.com:80"] };
  using world = await withShop(shopFile("app:latest", served));
  await update(world, 2);
  await world.ended();
  const { ID, Spec, Version } = world.store.byName("service", "shop_app")!;
  const login = "ann:$6$salt$0123456789abcdef";
  const Labels = { ...Spec.Labels, "fleet.domain.logins": login };
  // The route would wait for the node's proxy, which this world lacks.
  const spec = { ...Spec, Labels };
  await world.backend.call("service.update", { id: ID, version: Version.Index, spec });
  await world.ask(`${SHOP}/update/undo`);
  await world.pass(60, () => !world.job());
  assert.deepEqual([await world.ended(), world.runs()], ["rolled-back", 1]);
  assert.deepEqual(servedDomains(world.store, "shop_app")[0]?.Logins, [login]);
});

Deno.test("a rollback that fails before it has replaced a file gives the app back", async () => {
  using world = await withShop();
  await update(world, 2);
  await world.ended();
  world.before = (what) => {
    if (what === "replace") throw new FleetError("invalid", "the disk is gone");
  };
  await world.ask(`${SHOP}/update/undo`);
  assert.deepEqual([await world.ended(), world.runs(), world.data.schema], ["unchanged", 2, 2]);
  world.before = () => {};
  await world.ask(`${SHOP}/update/undo`);
  assert.deepEqual([await world.ended(), world.runs()], ["rolled-back", 1]);
});

Deno.test("a rollback that is interrupted before its first file can be cancelled while it fetches again", async () => {
  for (const event of ["a new agent", "a new leader"]) {
    using world = await withShop();
    await update(world, 2);
    await world.ended();
    world.before = (what) => {
      if (what !== "replace") return;
      [world.hangsAt, world.before] = ["complete", () => {}];
      if (event === "a new leader") world.lead();
      throw new FleetError("unavailable", "the agent restarts");
    };
    await world.ask(`${SHOP}/update/undo`);
    await world.pass(60);
    assert.deepEqual([world.hangsAt, world.runs()], ["complete", undefined]);
    await world.ask(`${SHOP}/cancel`);
    assert.deepEqual([await world.ended(), world.runs(), world.data.schema], ["unchanged", 2, 2]);
  }
});

Deno.test("a rollback whose node is interrupted every time ends", async () => {
  using world = await withShop();
  await update(world, 2);
  await world.ended();
  world.before = (what) => {
    if (what === "replace") throw new FleetError("unavailable", "the agent restarts");
  };
  await world.ask(`${SHOP}/update/undo`);
  assert.deepEqual([await world.ended(), world.runs()], ["unchanged", 2]);
});

Deno.test("a major step needs consent, and a pinned digest gets its line", async () => {
  using world = await withShop();
  world.push(2, { Major: "2" });
  const { Changes, Warnings } = await world.ask(`${SHOP}/update`);
  assert.deepEqual([Changes, /shop_app stays .*--major takes it/.test(Warnings.join())], [
    false,
    true,
  ]);
  assert.ok((await world.ask(`${SHOP}/update`, { Major: true, DryRun: true })).Changes);
  await world.deploy(shopFile(`app:latest@${digest(1)}`));
  const pinned = await world.ask(`${SHOP}/update`, { Major: true });
  assert.deepEqual([pinned.Changes, /write image: app:latest@/.test(pinned.Warnings.join())], [
    false,
    true,
  ]);
});

Deno.test("a schedule takes the newest image that is old enough, and no failed or major one", async () => {
  using world = await withShop();
  await world.ask(`${SHOP}/update/settings`, { Schedule: "0 * * * *" });
  const after = async (days: number) => {
    world.clock.work(days * DAY);
    await world.pass(61, () => world.job());
    await world.ended();
    return [world.runs(), world.state()!.Last?.Outcome];
  };
  world.push(2);
  assert.deepEqual(await after(2), [1, undefined]);
  world.push(9);
  assert.deepEqual(await after(2), [2, "updated"]);
  assert.deepEqual(await after(2), [2, "undone"]);
  const { ID } = world.state()!.Last!;
  await after(1);
  world.push(3, { Major: "2" });
  await after(4);
  assert.equal(world.state()!.Last!.ID, ID);
  isWhole(world, 2);
});

Deno.test("a schedule starts no container that is stopped at its engine", async () => {
  using world = await withShop();
  await world.ask(`${SHOP}/update/settings`, { Schedule: "0 * * * *", MinAgeMs: 0 });
  world.push(2);
  world.write((tx) => {
    const task = [...tx.all("task")].find(({ Status }) => Status.State === "running")!;
    const StoppedAt = new Date(world.clock.now()).toISOString();
    tx.update("task", { ...task, Status: { ...task.Status, Message: "exited", StoppedAt } });
  });
  for (const expected of [/^undefined$/, /is stopped at the engine/]) {
    world.clock.work(DAY / 20);
    await world.pass(61);
    assert.equal(world.job(), undefined);
    assert.match(`${world.state()!.Last?.Failure?.Reason}`, expected);
  }
});

Deno.test("schedules go one stack at a time, and obey Watchtower's labels", async () => {
  using world = await withShop();
  const stacks = {
    blog: {},
    wiki: { "com.centurylinklabs.watchtower.monitor-only": "true" },
    mail: { "wud.watch": "false" },
  };
  for (const [stack, labels] of Object.entries(stacks)) {
    await world.deploy(shopFile("app:latest", { labels, ports: [] }, false), {}, stack);
  }
  await world.pass(8);
  for (const stack of ["shop", ...Object.keys(stacks)]) {
    await world.ask(`/fleet/stacks/${stack}/update/settings`, {
      Schedule: "* * * * *",
      MinAgeMs: 0,
    });
  }
  world.push(2);
  const all = () => [...world.store.all("update")];
  await world.pass(300, () => assert.ok(updateJobs(world.store).length < 2));
  assert.deepEqual(all().filter(({ Last }) => Last).map(({ ID }) => ID).sort(), ["blog", "shop"]);
});

Deno.test("an undone version comes back neither by a rollback, nor by Git, nor through its secret", async () => {
  using world = await withShop();
  const file = JSON.stringify({
    ...JSON.parse(shopFile("app:latest", { secrets: ["word"] })),
    secrets: { word: { file: "word" } },
  });
  const deploy = (Value: string, more = {}) =>
    world.deploy(file, { Project: { Variables: [], Files: [{ Name: "word", Value }] }, ...more });
  const word = () => {
    const [{ SecretID = "" } = {}] = world.store.byName("service", "shop_app")!.Spec.TaskTemplate!
      .ContainerSpec!.Secrets!;
    return atob(world.store.get("secret", SecretID)!.Spec.Data!);
  };
  await deploy("old");
  await world.pass(15);
  world.push(9);
  await deploy("new", { Safe: true });
  await atStep(world, "judge");
  const old = world.store.byName("secret", "shop_word.v1")!;
  assert.throws(
    () => world.write((tx) => removeFileObject({ tx } as never, "secret", old.ID)),
    /being updated/,
  );
  assert.deepEqual([await world.ended(), word()], ["undone", "old"]);
  assert.equal(versionsOf(world.store, "shop").find(({ Previous }) => Previous)?.Version, 1);
  await assert.rejects(
    deploy("new", { Safe: true, Repo: "apps" }),
    /version 3 of shop again, which was undone/,
  );
  await update(world, 2);
  assert.deepEqual([await world.ended(), word()], ["updated", "old"]);
});

Deno.test("an update holds failovers back, and refuses an image whose tag has moved in place", async () => {
  using world = await withShop();
  const forced = { Safe: true, Selection: { Services: [], Inactive: [], ForceRecreate: true } };
  await assert.rejects(world.deploy(shopFile(), forced), /shop_db has no way back/);
  await update(world, 2);
  assert.throws(
    () => world.write((tx) => perform({ tx } as never, "volume.reset", { name: "shop_db" })),
    /being updated/,
  );
});

const HOST_PORT = { ports: [{ target: 53, published: 53, mode: "host" }] };
const otherFile = (web: object) =>
  JSON.stringify({ "x-fleet-rules": "compose", services: { web: { image: "db:1", ...web } } });

Deno.test("the way back waits for a name or port that another stack has taken meanwhile", async () => {
  const withService = JSON.parse(shopFile());
  withService.services.eu_web = { image: "db:1" };
  for (
    const [file, taken] of [
      [shopFile("app:latest", HOST_PORT), HOST_PORT],
      [shopFile("app:latest", { container_name: "api" }), { container_name: "api" }],
      [JSON.stringify(withService), {}],
    ] as const
  ) {
    using world = await withShop(file);
    world.push(2);
    await world.deploy(shopFile(), { Safe: true, Prune: true });
    await atStep(world, "judge");
    await world.deploy(otherFile(taken), {}, "shop_eu");
    await world.ask(`${SHOP}/cancel`);
    await world.pass(20);
    assert.match(
      world.job()?.Problem ?? "",
      /(shop_eu_web|outside shop) now has (port 53|the name)/,
    );
    world.write((tx) => tx.remove("service", tx.byName("service", "shop_eu_web")!.ID));
    assert.equal(await world.ended(), "undone");
    isWhole(world, 1);
  }
});

Deno.test("the way back restores a host port that two stacks had before the update", async () => {
  using world = await withShop(shopFile("app:latest", HOST_PORT));
  await world.deploy(otherFile(HOST_PORT), {}, "wiki");
  await world.pass(8);
  world.push(9);
  await world.deploy(shopFile(), { Safe: true });
  assert.equal(await world.ended(), "undone");
});

Deno.test("an update stops no app whose engine has lost its firewall chains", async () => {
  using world = await withShop();
  world.lacksChains = true;
  await update(world, 2);
  assert.equal(await world.ended(), "unchanged");
  assert.match(world.state()!.Last!.Failure!.Reason, /firewall chains.*systemctl restart docker/);
  assert.deepEqual(world.seen.filter((what) => what.endsWith("stops")), []);
  isWhole(world, 1);
});

Deno.test("without the engine's chains, only a restart or a deployment that needs none begins", async () => {
  using world = await withShop();
  const idOf = (name: string): string => world.store.byName("service", name)!.ID;
  const restart = (name: string) =>
    world.ask("/fleet/operations", { Kind: "restart", Services: [{ ID: idOf(name) }] });
  world.write((tx) => {
    for (const task of [...tx.tasksOfService(idOf("shop_app"))]) {
      tx.update("task", {
        ...task,
        Publishing: { Ports: [{ TargetPort: 80, PublishedPort: 80 }] },
      });
    }
  });
  world.lacksChains = true;
  await assert.rejects(restart("shop_app"), /firewall chains.*systemctl restart docker/);
  const file = shopFile("app:latest", { environment: { MODE: "new" } });
  await assert.rejects(world.deploy(file, { Safe: false }), /firewall chains/);
  await world.deploy(shopFile(), { Resolve: "changed" });
  await restart("shop_db");
});
