import assert from "node:assert/strict";
import { FakeEngine } from "@/tests/support/fake_engine.ts";
import { EngineError } from "./engine_error.ts";
import { pullProblem } from "../../model/images/pull_problem.ts";
import { Images } from "./images.ts";
import { PullError, splitTag } from "./engine_pulls.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;
const never = new AbortController().signal;

Deno.test("image references are split into the parameters of the pull call", () => {
  assert.deepEqual(splitTag("busybox"), { name: "busybox", tag: "latest" });
  assert.deepEqual(splitTag("r:5000/a/b"), { name: "r:5000/a/b", tag: "latest" });
  assert.deepEqual(splitTag("r:5000/a/b:1.2"), { name: "r:5000/a/b", tag: "1.2" });
  assert.deepEqual(splitTag(`r:5000/a:1@${DIGEST}`), { name: "r:5000/a", tag: DIGEST });
});

Deno.test("the cause of a failed pull is read from the engine's message", () => {
  const lookup =
    'Get "https://registry.example/v2/": dial tcp: lookup registry.example: no such host';
  for (
    const [message, problem] of [
      ["manifest for a:b not found: manifest unknown", "not-found"],
      ['Head "http://r/v2/p/manifests/1": no basic auth credentials', "unauthorized"],
      [
        "pull access denied for p, repository does not exist or may require 'docker login'",
        "unauthorized",
      ],
      ["unexpected status from HEAD request to http://r/v2/p: 403 Forbidden", "unauthorized"],
      ["error parsing HTTP 403 response body: unexpected end of JSON input", "unauthorized"],
      [lookup, "unreachable"],
      ["dial tcp 127.0.0.1:5998: connect: connection refused", "unreachable"],
      ["no matching manifest for linux/arm64/v8 in the manifest list entries", "platform"],
      ["no match for platform in manifest: not found", "platform"],
      ["no space left on device", "other"],
    ] as const
  ) assert.equal(pullProblem({ status: 500, message }), problem, message);
});

Deno.test("an image named by its digest is not pulled again", async () => {
  const engine = new FakeEngine();
  engine.images.add(`app@${DIGEST}`);
  await new Images(engine).ensure(`app@${DIGEST}`, undefined, never);
  assert.deepEqual(engine.pulls, []);
  engine.registry.add(`other@${DIGEST}`);
  await new Images(engine).ensure(`other@${DIGEST}`, "credentials", never);
  assert.deepEqual(engine.pulls, [{ image: `other@${DIGEST}`, auth: "credentials" }]);
});

Deno.test("a tag is pulled even when present; a local image will do when the pull fails", async () => {
  const engine = new FakeEngine();
  // This API version gives the reason for a failed pull only in `errorDetail`.
  engine.api = "1.52";
  await new Images(engine).ensure("busybox", undefined, never);
  assert.equal(engine.pulls.length, 1);
  await assert.rejects(new Images(engine).ensure("nowhere:1", undefined, never), (error) => {
    assert.ok(error instanceof PullError);
    assert.equal(error.problem, "not-found");
    assert.match(
      error.message,
      /^No such image: nowhere:1; the registry does not have it[:;] manifest for nowhere:1/,
    );
    return true;
  });
});

Deno.test("replicas that arrive together share one pull; later ones pull again", async () => {
  const engine = new FakeEngine();
  engine.registry.add("app:1");
  let now = 0;
  const images = new Images(engine, () => now);
  await Promise.all(Array.from({ length: 30 }, () => images.ensure("app:1", undefined, never)));
  now = 5_000;
  await images.ensure("app:1", undefined, never);
  assert.equal(engine.pulls.length, 1);
  await images.ensure("app:1", "other credentials", never);
  assert.equal(engine.pulls.length, 2);
  now = 20_000;
  await images.ensure("app:1", undefined, never);
  assert.equal(engine.pulls.length, 3);
});

Deno.test("an image with a digest comes from the cluster, and gets its usual tag if no other image has this tag", async () => {
  const engine = new FakeEngine();
  const copy = `127.0.0.1:2378/docker.io/library/app@${DIGEST}`;
  engine.registry.add(copy);
  const shared: string[] = [];
  const images = new Images(engine, undefined, undefined, {
    login: () => Promise.resolve(undefined),
    share: (image) => Promise.resolve(shared.push(image) > 0),
  });
  const nameFor = async (image: string) =>
    await images.familiarName(image, await images.ensure(image, undefined, never), never);
  assert.equal(await nameFor(`app:2@${DIGEST}`), "app:2");
  assert.deepEqual(engine.pulls.map(({ image }) => image), [copy]);
  // The tag `app:3` already belongs to another image, so the name of the cluster's copy is used.
  engine.images.add("app:3");
  assert.equal(await nameFor(`app:3@${DIGEST}`), copy);
  assert.deepEqual([shared.length, engine.pulls.length], [1, 1], "the node already has the image");
});

Deno.test("the file's name is used only for the pinned image, and no tag moves for it", async () => {
  const [engine, image] = [new FakeEngine(), `app:2@${DIGEST}`];
  engine.images.add(image).add("app:2");
  const images = new Images(engine);
  assert.equal(await images.familiarName(image, image, never, ["app:2"]), image);
  assert.equal(await images.areSame("app:2", image), false);
  await engine.request("POST", `/images/sha256:${image}/tag?repo=app&tag=2`);
  assert.equal(await images.familiarName(image, image, never, ["other", "app:2"]), "app:2");
});

Deno.test("an image that the cluster cannot get is pulled from its registry", async () => {
  const engine = new FakeEngine();
  const image = `app:2@${DIGEST}`;
  engine.registry.add(`app@${DIGEST}`);
  const images = new Images(engine, undefined, undefined, {
    login: () => Promise.resolve({ auth: "ann's", name: "ann" }),
    share: () => Promise.reject(new Error("no manager")),
  });
  await images.ensure(image, undefined, never);
  assert.deepEqual(engine.pulls, [{ image: `app@${DIGEST}`, auth: "ann's" }]);
  await images.ensure("private", "an expired one", never).catch(() => {});
  assert.equal(engine.pulls[1]?.auth, "an expired one");
});

Deno.test("a failed pull is not remembered", async () => {
  const engine = new FakeEngine();
  const images = new Images(engine);
  await assert.rejects(images.ensure("app:1", undefined, never), PullError);
  engine.registry.add("app:1");
  await images.ensure("app:1", undefined, never);
});

Deno.test("a pull continues while at least one task waits for it", async () => {
  const engine = new FakeEngine();
  engine.registry.add("big:1");
  const held = Promise.withResolvers<void>();
  engine.beforeAnswer = (_, path) => path.startsWith("/images/create") ? held.promise : undefined;
  const images = new Images(engine);
  const [first, second] = [new AbortController(), new AbortController()];
  const waits = [first, second].map(({ signal }) => images.ensure("big:1", undefined, signal));
  first.abort(new Error("service removed"));
  await assert.rejects(waits[0]!, /service removed/);
  held.resolve();
  await waits[1];
  assert.ok(engine.images.has("big:1"));
});

Deno.test("an unreachable engine is not reported as a missing image", async () => {
  const engine = new FakeEngine();
  engine.goDown();
  await assert.rejects(
    new Images(engine).ensure("busybox", undefined, never),
    (error) => !(error instanceof PullError) && !(error instanceof EngineError),
  );
});

Deno.test("an image for another architecture is refused in words that the scheduler recognises", async () => {
  const engine = new FakeEngine();
  engine.images.add("own:1");
  engine.registry.add("theirs:1");
  engine.architectures.set("own:1", "s390x").set("theirs:1", "s390x");
  const images = (machine: string) => new Images(engine, undefined, () => machine);
  for (const image of ["own:1", "theirs:1"]) {
    await assert.rejects(images("x86_64").ensure(image, undefined, never), {
      message: `image ${image} has no variant for amd64, only for s390x`,
      fault: { Variant: true },
    });
    await images("s390x").ensure(image, undefined, never);
  }
});

Deno.test("a missing image is reported with the login that was used", async () => {
  const images = new Images(new FakeEngine(), undefined, undefined, {
    login: () => Promise.resolve({ auth: "ann's", name: "ann" }),
    share: () => Promise.resolve(false),
  });
  await assert.rejects(
    images.ensure("nowhere:1", undefined, never),
    /the registry does not have it \(asked with the cluster's login ann\); manifest/,
  );
  await assert.rejects(
    images.ensure("nowhere:1", "bob's", never),
    /does not have it \(asked with the login that came with the service\); manifest/,
  );
});

Deno.test("a layer of unknown size does not count in the progress of a pull", async () => {
  const engine = new FakeEngine();
  const request = engine.request.bind(engine);
  const lines = [{ current: 50, total: 100 }, { current: 90 }].map((progressDetail, at) =>
    JSON.stringify({ id: `layer${at}`, status: "Downloading", progressDetail })
  );
  engine.request = (method, path, call) =>
    path.startsWith("/images/create")
      ? Promise.resolve(new Response(lines.join("\n")))
      : request(method, path, call);
  const reports: string[] = [];
  let nowMs = 0;
  await new Images(engine, () => nowMs += 60_000)
    .ensure("busybox", undefined, never, (sentence) => void reports.push(sentence));
  assert.match(reports.at(-1)!, /: 50% after/);
});

Deno.test("a failed pull of the cluster's copy is reported, also in the task's error", async () => {
  const failed: string[] = [];
  const images = new Images(new FakeEngine(), undefined, undefined, {
    login: () => Promise.resolve(undefined),
    share: () => Promise.resolve(true),
    copyFailed: (image) => void failed.push(image),
  });
  await assert.rejects(
    images.ensure(`app@${DIGEST}`, undefined, never),
    /No such image: .*; the cluster's copy failed too; manifest for 127/,
  );
  assert.deepEqual(failed, [`app@${DIGEST}`]);
});

Deno.test("pull_policy missing pulls only an absent image, and never pulls none", async () => {
  const engine = new FakeEngine();
  engine.registry.add("app:1");
  const ensure = (pull_policy: "missing" | "never"): Promise<string> =>
    new Images(engine).ensure("app:1", undefined, never, undefined, { pull_policy });
  await assert.rejects(ensure("never"), /pull_policy is never/);
  for (const policy of ["missing", "missing", "never"] as const) await ensure(policy);
  assert.equal(engine.pulls.length, 1);
});

Deno.test("an image that a person had before fleet's pull stays the person's", async () => {
  const engine = new FakeEngine();
  engine.images.add("theirs:1");
  const own = new Set<string>();
  const images = new Images(engine, undefined, undefined, {
    login: () => Promise.resolve(undefined),
    share: () => Promise.resolve(false),
    pulled: (name) => own.add(name),
    owns: (name) => own.has(name),
  });
  for (const name of ["theirs:1", "ours:1"]) {
    engine.registry.add(name);
    await images.ensure(name, undefined, never);
  }
  assert.deepEqual([own.has("theirs:1"), own.has("ours:1")], [false, true]);
});

Deno.test("an image that the node has under another name gets the file's missing tag", async () => {
  const [engine, image] = [new FakeEngine(), `app:2@${DIGEST}`];
  engine.images.add(image);
  const images = new Images(engine);
  assert.equal(await images.familiarName(image, image, never, [image]), image);
  assert.equal(await images.areSame("app:2", image), false);
  assert.equal(await images.familiarName(image, image, never, ["app:2"]), "app:2");
});
