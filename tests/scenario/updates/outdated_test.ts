/** The command, the routes and the leader's loops in virtual time, with a real registry. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { Group } from "@/src/base/group.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Message } from "@/src/features/notifications/core/message.ts";
import { Notifier } from "@/src/features/notifications/notifier.leader.ts";
import { registriesOf } from "@/src/features/updates/newer_images/registries.adapters.ts";
import { dueTags } from "@/src/features/updates/newer_images/core/tag_checks.ts";
import { listUpdates } from "@/src/features/updates/newer_images/core/outdated_report.ts";
import { problems } from "@/src/features/updates/newer_images/core/notifications.ts";
import { checkTags } from "@/src/features/updates/newer_images/leader/check_loop.ts";
import { updateText } from "@/src/features/updates/newer_images/model/outdated.ts";
import { timeMs, timeText } from "@/src/model/meta.ts";
import { registryAuthHeader } from "@/src/model/images/registry_login.ts";
import type { Role } from "@/src/model/access/roles.ts";
import { CliCluster } from "../../support/cli_cluster.ts";
import { CountedRegistry, LOGIN } from "../../support/counted_registry.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { needing } from "../../support/needs.ts";
import { until } from "../../support/until.ts";

const { test } = needing("docker-registry", "htpasswd");
const [MINUTE, HOUR] = [60_000, 3_600_000];
const DAY = 24 * HOUR;
const ENGINE = {
  request: () => Response.json({ RegistryConfig: { InsecureRegistryCIDRs: ["127.0.0.0/8"] } }),
} as unknown as EngineApi;

async function world({ isPrivate = false } = {}) {
  const ends = new AsyncDisposableStack();
  const registry = ends.use(await CountedRegistry.start({ isPrivate }));
  /** The digests that a deployment finds. */
  const digests = new Map<string, string>();
  const cluster = ends.use(
    new CliCluster({
      engine(path) {
        const digest = digests.get(/^\/distribution\/.*?\/(.+)\/json/.exec(path)?.[1] ?? "");
        return digest && { Descriptor: { digest } };
      },
      // A command that waits lets the leader's real requests pass.
      answer: async ({ path }) => void (path === "/fleet/outdated" && await idle(true)),
    }),
  );
  const { store } = cluster.api;
  const clock = new ManualClock(Date.now());
  const logins = new Map<string, string>();
  const messages: Message[] = [];
  const log = { refuses: (_entry: string): boolean => false };
  const write = async (run: (tx: Transaction) => unknown) => {
    const tx = new Transaction(store, clock.now());
    run(tx);
    if (log.refuses(JSON.stringify(tx.changes()))) throw new Error("the entry is too large");
    store.apply(store.index + 1, tx.changes());
  };
  const logger = { log: (_: string, text: string) => assert.fail(text) } as never;
  const parts = { store, clock, logger, writer: { write } as never };
  let group = new Group();
  ends.defer(() => group.stop());
  const newLeader = async () => {
    await group.stop();
    group = new Group();
    const login = async () => logins.has("cluster") ? { auth: logins.get("cluster")! } : undefined;
    group.go("checks", (signal) => checkTags(parts, registriesOf(ENGINE, login), signal));
    new Notifier({
      ...{ ...parts, group, nodeId: "node1", managers: () => ({ managers: [] }) },
      ask: () => Promise.reject(new Error("no node is asked here")),
      send: async (_, message) =>
        void (message.news[0]!.Type === "notice" && messages.push(message)),
    }).start();
  };
  await newLeader();
  const idle = (onlyWanted = false) =>
    until(
      "the end of the checks",
      () =>
        dueTags(store, clock.now())
          .map(([image]) => store.get("tag", image))
          .every((tag) => onlyWanted && !tag?.Wanted && !tag?.Tries),
      20_000,
      2,
    );
  const send = async (path: string, body: object) => {
    const request = new Request(`http://fleet${path}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
    const response = await cluster.api.app(request);
    assert.ok(response.ok, await response.text());
  };
  return {
    ...{ registry, cluster, store, clock, logins, messages, digests, newLeader, send, log, idle },
    [Symbol.asyncDispose]: () => ends.disposeAsync(),
    async run(Name: string, image: string, digest: string, more: object = {}) {
      const TaskTemplate = {
        ContainerSpec: { Image: `${registry.address}/${image}@${digest}`, ...more },
      };
      const { ID, Version } = cluster.service(Name) ?? {};
      const path = ID ? `/services/${ID}/update?version=${Version!.Index}` : "/services/create";
      await send(path, { Name, TaskTemplate });
    },
    /** Lets time pass, and returns the requests of the checks that were due at its end. */
    async after(ms: number) {
      clock.work(ms);
      await clock.advance(6 * MINUTE);
      await idle();
      await clock.advance(10_000);
      return registry.take().filter(({ status }) => status !== 401)
        .map(({ method, path }) => `${method} ${path.replace(/sha256:.*/, "…")}`);
    },
    found: () =>
      listUpdates(store, clock.now()).map(({ Service, Updates, Problem, Skipped, Pending }) =>
        [Service, ...Updates.map(updateText), Problem, Skipped, Pending && "pending"]
          .filter(Boolean).join(" | ").replaceAll(registry.address, "R")
      ),
  };
}

const postgres = (version: string, build = "") => ({
  env: [`PG_MAJOR=${parseInt(version)}`, `PG_VERSION=${version}-1.pgdg`, `BUILD=${build}`],
});

test("a tag costs one HEAD a day, and pulls only once after it has moved", async () => {
  await using w = await world();
  const push = (amd64: string, arm64: string) =>
    w.registry.push("postgres:latest", { amd64: postgres(amd64), arm64: postgres(arm64) });
  const first = await push("17.2", "17.2");
  await w.run("db", "postgres:latest", first);
  await w.run("other", "postgres:latest", first);
  const HEAD = ["HEAD postgres/manifests/latest"];
  assert.deepEqual(w.found(), ["db | pending", "other | pending"]);
  assert.deepEqual(await w.after(0), HEAD);
  await w.newLeader();
  assert.deepEqual(await w.after(23 * HOUR), []);
  assert.deepEqual([await w.after(HOUR), w.found()], [HEAD, ["db", "other"]]);

  await push("17.2", "17.3");
  const read = ["GET postgres/manifests/…", "GET postgres/manifests/…", "GET postgres/blobs/…"];
  assert.deepEqual(await w.after(DAY), [...HEAD, ...read, ...read]);
  assert.deepEqual(w.found(), ["db", "other"], "only another platform has changed");
  w.cluster.describe({ Platform: { Architecture: "aarch64", OS: "linux" } });
  assert.match(w.found()[0]!, /^db \| new image/);
  w.cluster.describe({ Platform: { Architecture: "x86_64", OS: "linux" } });

  const major = await push("18.0", "18.0");
  assert.deepEqual(await w.after(DAY), [...HEAD, ...read]);
  assert.equal(w.found()[0], "db | new image, 17.2 to 18.0 (major)");
  const seenAt = () => timeMs(listUpdates(w.store, w.clock.now())[0]!.Updates[0]!.SeenAt);
  const seenMs = seenAt();
  assert.ok(w.clock.now() - seenMs < 7 * MINUTE);
  assert.deepEqual([await w.after(DAY), seenAt()], [HEAD, seenMs]);

  await w.run("other", "postgres:latest", major);
  await w.run("db", "postgres:latest", await push("18.1", "18.1"));
  assert.deepEqual(w.found(), ["db | pending", "other"], "an old answer is no update");
  w.registry.intercept = () => new Response(null, { status: 502 });
  await w.after(0);
  assert.equal(w.found()[0], "db | R answers with status 502");
  w.registry.intercept = () => undefined;
  await w.after(6 * HOUR);
  assert.deepEqual(w.found(), ["db", "other | new image, 18.0 to 18.1"]);

  await w.registry.push("postgres:latest", { arm64: postgres("19.0") });
  await w.after(DAY);
  assert.equal(w.found()[0], "db | the newest R/postgres:latest has no variant for linux/amd64");
});

test("newer versions come from all pages, and labels of other tools are obeyed", async () => {
  await using w = await world();
  const tags = ["1.2", "1.10", "1.11", "1.12-rc1", "1.13-alpine", "2.0", "3", "latest"];
  const digest = await w.registry.pushSingle("app", tags);
  w.registry.tagsPerPage = 3;
  const labelled = {
    plain: {},
    monitored: { "com.centurylinklabs.watchtower.monitor-only": "true" },
    watchtower: { "com.centurylinklabs.watchtower.enable": "false" },
    diun: { "diun.enable": "false" },
    wud: { "wud.watch": "false" },
    diun_repo: { "diun.watch_repo": "false" },
    diun_tags: { "diun.exclude_tags": "^2\\.;11$" },
    wud_tags: { "wud.tag.include": "^1\\.\\d+$", "wud.watch.digest": "false" },
  };
  for (const [name, Labels] of Object.entries(labelled)) {
    await w.run(name, "app:1.2", digest, { Labels });
  }
  await w.run("second", "app:1.11", digest);
  await w.run("unwatched", "secret:1", digest, { Labels: labelled.diun });
  await w.send("/services/create", {
    Name: "built",
    TaskTemplate: { ContainerSpec: { Image: `${w.registry.address}/built:1` } },
  });
  const date = ["GET app/manifests/…", "GET app/blobs/…"];
  assert.deepEqual(await w.after(0), [
    ...["HEAD app/manifests/1.11", ...Array(3).fill("GET app/tags/list"), ...date],
    ...["HEAD app/manifests/1.2", ...date],
  ]);
  await w.registry.pushSingle("app", ["1.2"], { env: ["REBUILT=1"] });
  await w.after(DAY);
  assert.deepEqual(w.found(), [
    "built | its image has no digest from a registry",
    "diun | it has the label diun.enable=false",
    "diun_repo | new image",
    "diun_tags | new image | 1.10",
    "monitored | new image | 1.11 | 2.0 (major)",
    "plain | new image | 1.11 | 2.0 (major)",
    "second | 2.0 (major)",
    "unwatched | it has the label diun.enable=false",
    "watchtower | it has the label com.centurylinklabs.watchtower.enable=false",
    "wud | it has the label wud.watch=false",
    "wud_tags | 1.11",
  ]);
  assert.equal(w.registry.mostAtOnce, 1);
});

test("a bad pattern, and an image that is gone, hide nothing of other services", async () => {
  await using w = await world();
  const old = await w.registry.pushSingle("app", ["1.0"]);
  await w.registry.pushSingle("app", ["1.1", `1.1-${"x".repeat(100)}`], { env: ["NEW=1"] });
  await w.run("a", "app:1.0", old, { Labels: { "wud.tag.include": "(" } });
  await w.run("b", "app:1.0", old, { Labels: { "wud.tag.include": "(x+)+b" } });
  await w.run("c", "app:1.0", old);
  await w.after(0);
  const bad = "a pattern of tags in its labels for Diun or WUD is invalid or too slow";
  assert.deepEqual(w.found(), [`a | ${bad}`, `b | ${bad}`, "c | 1.1"]);
  await w.registry.remove("app", old);
  await w.registry.pushSingle("app", ["1.2"], { env: ["NEW=1"] });
  await w.after(DAY);
  assert.equal(w.found()[2], "c | 1.2 | R no longer has R/app:1.0");
  await w.registry.pushSingle("app", ["1.0"], { env: ["NEW=1"] });
  await w.after(DAY);
  assert.equal(w.found()[2], "c | new image | 1.2");
});

test("status 429 pauses the whole registry, and scarce pulls are left to deployments", async () => {
  await using w = await world();
  for (const name of ["a", "b"]) {
    await w.run(
      name,
      `${name}:latest`,
      await w.registry.pushSingle(name, ["latest"], postgres("16.1")),
    );
  }
  w.registry.intercept = () =>
    new Response(null, { status: 429, headers: { "retry-after": "7200" } });
  assert.deepEqual(await w.after(0), ["HEAD a/manifests/latest"]);
  await w.newLeader();
  const { err } = await w.cluster.fleet("stack outdated --refresh");
  assert.match(
    err,
    /^a, b: not checked; \S+ has had too many requests: fleet waits until .* UTC\n$/,
  );
  assert.deepEqual(await w.after(HOUR), []);

  w.registry.intercept = () => undefined;
  w.registry.headers = { "ratelimit-limit": "100;w=21600", "ratelimit-remaining": "50;w=21600" };
  await w.registry.pushSingle("a", ["latest"], postgres("17.0"));
  assert.deepEqual(await w.after(HOUR), ["HEAD a/manifests/latest", "HEAD b/manifests/latest"]);
  assert.match(w.found()[0]!, /^a \| new image \| to save pulls, .* major step$/);
  w.registry.headers["ratelimit-remaining"] = "51;w=21600";
  await w.after(6 * HOUR);
  assert.deepEqual(w.found(), ["a | new image, 16.1 to 17.0 (major)", "b"]);
});

test("a higher number from years ago is not offered, and each date is read once", async () => {
  await using w = await world();
  const push = (tags: string[], year: number) =>
    w.registry.pushSingle("qb", tags, { created: `${year}-01-05T00:00:00Z` });
  await push(["14.3.9", "20.04.1"], 2021);
  await push(["5.1.2"], 2026);
  await w.run("a", "qb:5.0.4", await push(["5.0.4", "sha-12ab34c"], 2025));
  await w.after(0);
  assert.deepEqual(w.found(), ["a | 5.1.2"]);
  await w.newLeader();
  assert.deepEqual(await w.after(DAY), ["HEAD qb/manifests/5.0.4", "GET qb/tags/list"]);

  await push(["6.0.0", "7.0.0"], 2027);
  w.registry.headers = { "ratelimit-limit": "100", "ratelimit-remaining": "9" };
  assert.equal((await w.after(DAY)).length, 2);
  assert.match(w.found()[0]!, /^a \| 5.1.2 \| to save pulls/);
  w.registry.headers = {};
  await w.run("b", "qb:sha-12ab34c", await push(["5.0.4"], 2025));
  await w.after(6 * HOUR);
  assert.equal(w.found()[0], "a | 5.1.2 | 6.0.0 (major)");
  assert.match(w.found()[1]!, /^b \| its tag is no version .* not checked$/);
});

test("fleet stack update reads no list of tags, and calls no unchecked image current", async () => {
  await using w = await world();
  w.digests.set("app:1.0", await w.registry.pushSingle("app", ["1.0", "1.1"]));
  const files = { "compose.yaml": `services:\n  app:\n    image: ${w.registry.address}/app:1.0` };
  await w.cluster.fleet("up", { files });
  await w.after(0);
  const update = async () => {
    const { code, out, err } = await w.cluster.fleet("stack update work");
    return { code, out, err, asked: w.registry.take().map(({ path }) => path) };
  };
  const { DueAt } = [...w.store.all("tag")][0]!;
  await w.after(HOUR);
  const first = await update();
  assert.deepEqual([first.code, first.asked], [0, ["app/manifests/1.0"]]);
  assert.match(first.err, /for 1.1, write image: .* fleet up --safe/);
  assert.equal([...w.store.all("tag")][0]!.DueAt, DueAt, "the daily check keeps its time");

  let refusals = 1;
  w.registry.intercept = () => refusals-- > 0 ? new Response(null, { status: 429 }) : undefined;
  assert.deepEqual((await update()).out, "work has no newer image to take.\n");
  w.registry.intercept = () =>
    new Response(null, { status: 429, headers: { "retry-after": "90" } });
  for (const { code, out, err } of [await update(), await update()]) {
    assert.deepEqual([code, out], [1, ""]);
    assert.match(err, /work was not updated, because fleet could not check work_app/);
  }
  w.registry.intercept = (_, path) =>
    path.endsWith("list") ? new Response(null, { status: 502 }) : undefined;
  await w.after(HOUR);
  const last = await update();
  assert.deepEqual([last.code, last.asked], [0, ["app/manifests/1.0"]]);
  assert.match(w.found()[0]!, /status 502/, "the versions are still unchecked");
});

test("a private registry gets the service's login, and then the cluster's", async () => {
  await using w = await world({ isPrivate: true });
  const digest = await w.registry.pushSingle("app", ["1", "2"]);
  await w.run("web", "app:1", digest);
  await w.after(0);
  const refused = "web | R wants a login: store a login with fleet registry login R";
  assert.deepEqual([w.found(), problems(w.store, w.clock.now())], [[refused], []]);
  await w.after(3 * DAY);
  assert.match(problems(w.store, w.clock.now())[0]!.Sentence, /app:1 have failed for 3 days/);
  const header = (password: string) => registryAuthHeader("r", { ...LOGIN, password });
  const withLogin = (RegistryAuth: string) =>
    w.cluster.api.write((tx) => {
      const web = structuredClone(tx.byName("service", "web")!);
      Object.assign(web.Spec.TaskTemplate!.ContainerSpec!, { PullOptions: { RegistryAuth } });
      tx.update("service", web);
    });
  for (const [own, stored] of [[LOGIN.password, "expired"], ["expired", LOGIN.password]]) {
    withLogin(header(own!));
    w.logins.set("cluster", header(stored!));
    await w.after(DAY);
    assert.deepEqual([w.found(), problems(w.store, w.clock.now())], [["web | 2 (major)"], []]);
  }
});

test("a channel gets one summary of what is new, at most once a day", async () => {
  await using w = await world();
  await w.send("/fleet/channels", { Name: "n", Kind: "ntfy", URL: "http://127.0.0.1/topic" });
  for (const name of ["a", "b", "c"]) {
    await w.run(name, `${name}:1.0`, await w.registry.pushSingle(name, ["1.0"]));
  }
  const told = async (ms: number) => {
    await w.after(ms);
    return w.messages.splice(0).map(({ title, text }) => `${title}\n${text.split("\n\n")[0]}`);
  };
  assert.deepEqual(await told(0), []);
  await w.registry.pushSingle("a", ["1.1", "2.0"]);
  await w.registry.pushSingle("b", ["1.0"], { env: ["NEW=1"] });
  assert.deepEqual(await told(DAY), [[
    "Updates: 2 services have newer images",
    "a, a:1.0: 1.1; 2.0 (major)",
    "b, b:1.0: new image",
    "Update on the app's card is a safe update, which undoes a bad version with its data. So is fleet up --safe after a change of the tag: fleet stack outdated names the lines and commands.",
  ].join("\n")]);
  await w.newLeader();
  await w.registry.pushSingle("c", ["1.1"]);
  await w.cluster.fleet("stack outdated --refresh");
  assert.deepEqual(await told(HOUR), []);
  assert.match((await told(DAY)).join(), /^Updates: 1 service has newer images\nc, c:1.0: 1.1\n/);
  assert.deepEqual(await told(DAY), []);
});

test("the command checks new images at once, and names the line to change", async () => {
  await using w = await world();
  const R = w.registry.address;
  for (
    const [name, ...tags] of [["db", "16.4", "16.6", "17.2"], ["app", "v1.2-slim", "v1.3-slim"]]
  ) {
    w.digests.set(`${name}:${tags[0]}`, await w.registry.pushSingle(name!, tags));
  }
  for (const name of ["cache", "fixed"]) {
    w.digests.set(`${name}:latest`, await w.registry.pushSingle(name, ["latest"]));
  }
  const files = {
    "compose.yaml": [
      "x-base: &base",
      `  image: ${R}/db:16.4 # as in production`,
      "services:",
      "  db:",
      "    <<: *base",
      "  app:",
      `    image: "${R}/app:\${APP_VERSION:-v1}-slim"`,
      "  cache:",
      `    image: ${R}/cache`,
      "  fixed:",
      `    image: ${R}/cache`,
    ].join("\n"),
    "compose.override.yaml": `services:\n  fixed:\n    image: ${R}/fixed:latest@${
      w.digests.get("fixed:latest")
    }`,
    "/work/.env": "APP_VERSION=v1.2",
  };
  const up = await w.cluster.fleet("up", { files });
  assert.equal(up.code, 0, up.err);
  for (const name of ["cache", "fixed"]) {
    await w.registry.pushSingle(name, ["latest"], { env: ["NEW=1"] });
  }
  const lines = async (command: string) => {
    const { out, err } = await w.cluster.fleet(command.replace("fleet ", ""));
    return (out + err).replaceAll(R, "R").replace(/(sha256:)\w+/, "$1…").trim().split("\n")
      .map((line) => line.split(/ {2,}/).filter((_, i) => i !== 3).join(" | "));
  };
  assert.deepEqual((await lines("fleet stack outdated work")).slice(1, -1), [
    "work_app | R/app:v1.2-slim | v1.3-slim | set APP_VERSION=v1.3 (line 7 of the compose file), and run fleet up --safe",
    "work_cache | R/cache:latest | new image | fleet stack update work",
    "work_db | R/db:16.4 | 16.6 | write image: R/db:16.6 in line 2 of the compose file, and run fleet up --safe",
    "work_db | R/db:16.4 | 17.2 (major) | write image: R/db:17.2 in line 2 of the compose file, and run fleet up --safe",
    "work_fixed | R/fixed:latest | new image | write image: R/fixed:latest@sha256:… in line 3 of compose.override.yaml, and run fleet up --safe",
    "A major version may change or refuse the app's data: read its release notes, and make a backup first.",
  ]);
  w.registry.take();
  await lines("fleet stack outdated");
  assert.deepEqual(w.registry.take(), [], "the second call reads the stored results");
  assert.match((await lines("fleet stack outdated wrok"))[0]!, /the stack wrok has no services/);

  await w.cluster.fleet("down", { files });
  await w.after(20 * DAY);
  assert.equal(w.store.count("tag"), 4);
  await w.after(20 * DAY);
  assert.equal(w.store.count("tag"), 0);
});

test("a registry at localhost is asked over plain HTTP, as the engine does", async () => {
  await using w = await world();
  const digest = await w.registry.pushSingle("app", ["1", "2"]);
  const Image = `${w.registry.address.replace("127.0.0.1", "localhost")}/app:1@${digest}`;
  await w.run("web", "app:1", digest, { Image });
  await w.after(0);
  assert.deepEqual(w.found(), ["web | 2 (major)"]);
});

test("a registry's odd platforms are not stored, and a failed write ends the check", async () => {
  await using w = await world();
  const old = await w.registry.pushSingle("app", ["latest"]);
  await w.run("web", "app:latest", old);
  const platform = { os: "linux", architecture: "s390x" };
  const index = JSON.stringify({
    manifests: [
      { digest: old, platform: { ...platform, os: "x".repeat(9_000) } },
      { digest: "x".repeat(9_000), platform },
      { digest: old, platform },
    ],
  });
  const digest = `sha256:${createHash("sha256").update(index).digest("hex")}`;
  w.registry.intercept = (_, path) =>
    path.endsWith("latest") || path.endsWith(digest) ? new Response(index) : undefined;
  w.log.refuses = (entry) => entry.includes(digest);
  await w.after(0);
  assert.deepEqual(w.found(), ["web | the result of its check could not be stored"]);
  w.log.refuses = () => false;
  await w.after(6 * HOUR);
  const { Platforms } = [...w.store.all("tag")][0]!.Digests.find((one) => one.Digest === digest)!;
  assert.deepEqual(Platforms, [{ Name: "linux/s390x", Digest: old }]);
});

test("a check that three leaders did not survive waits like a failed one", async () => {
  await using w = await world();
  await w.run("web", "app:latest", await w.registry.pushSingle("app", ["latest"]));
  let asked = 0;
  w.registry.intercept = () => void (++asked <= 5 && w.newLeader());
  await w.send("/fleet/outdated/check", {});
  await w.idle();
  assert.deepEqual([asked, w.found()], [3, ["web | its check was interrupted 3 times"]]);
});

test("a deployer's refresh is for own stacks and once in 10 s; an administrator's always asks", async () => {
  await using w = await world();
  for (const Name of ["shop", "blog"]) {
    const Image = `${w.registry.address}/${Name}:latest@${await w.registry.pushSingle(Name, [
      "latest",
    ])}`;
    const Labels = { "com.docker.stack.namespace": Name };
    await w.send("/services/create", { Name, Labels, TaskTemplate: { ContainerSpec: { Image } } });
  }
  await w.after(0);
  const refresh = async (role: Role, Stacks: string[] = []) => {
    const person = { id: "p", name: "dora", role, ...(role === "deployer" && { stacks: ["sh*"] }) };
    const { status } = await w.cluster.api.appOf("dora", person)(
      new Request("http://fleet/fleet/outdated/check", {
        ...{ method: "POST", headers: { "content-type": "application/json" } },
        body: JSON.stringify({ Stacks }),
      }),
    );
    await w.idle();
    return [status, ...w.registry.take().map(({ path }) => path.split("/")[0])];
  };
  assert.deepEqual(await refresh("deployer", ["blog"]), [403]);
  assert.deepEqual(await refresh("deployer"), [204, "shop"]);
  const { index } = w.store;
  assert.deepEqual([await refresh("deployer", ["shop"]), w.store.index], [[204], index]);
  assert.deepEqual(await refresh("administrator"), [204, "blog", "shop"]);
  // The control methods have a clock of their own, which stands still.
  w.cluster.api.write((tx) => {
    const tag = tx.get("tag", `${w.registry.address}/shop:latest`)!;
    tx.update("tag", { ...tag, WantedAt: timeText(timeMs(tag.WantedAt) - 10_000) });
  });
  assert.deepEqual(await refresh("deployer", ["shop"]), [204, "shop"]);

  let during: Promise<void> | undefined;
  w.registry.intercept = () =>
    void (during ??= w.send("/fleet/outdated/check", { Stacks: ["shop"] }));
  assert.deepEqual(await refresh("administrator", ["shop"]), [204, "shop", "shop"]);
});
