import assert from "node:assert/strict";
import { controlContext } from "@/tests/support/control_context.ts";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { FleetError } from "@/src/base/errors.ts";
import { Group } from "@/src/base/group.ts";
import { silentLogger } from "@/src/base/log.ts";
import type { ControlArgs, ControlMethod, ControlResult } from "@/src/core/control/methods.ts";
import { perform } from "@/src/core/control/perform.ts";
import { MemoryStore } from "@/src/core/store/memory_store.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { RepoSpec } from "../repo.model.ts";
import { startRepos } from "./leader_repos.ts";
import type { RepoTools } from "./tools.ts";
import { decodeChanges, encodeChanges } from "@/tests/support/codec.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { accessTo } from "../core/access.ts";
import { storeWith } from "@/tests/support/problem_state.ts";
import { problems } from "../core/problems.ts";

const EVERY_MS = 120_000;

/**
 * A store with the repository `home`, and a leader that deploys it. The test decides how
 * deployments end.
 */
async function world(spec: Partial<RepoSpec> = {}) {
  const clock = new ManualClock();
  const store = new MemoryStore(FEATURES);
  let ids = 0;
  const write = <T>(change: (tx: Transaction) => T): T => {
    const tx = new Transaction(store, clock.now());
    const result = change(tx);
    const changes = tx.changes();
    if (changes.length > 0) store.apply(store.index + 1, decodeChanges(encodeChanges(changes)));
    return result;
  };
  const newId = () => `id${++ids}`;
  const call = async <M extends ControlMethod>(
    method: M,
    args: ControlArgs<M>,
  ): Promise<ControlResult<M>> => {
    await Promise.resolve();
    const context = { ...controlContext(), newId, nowMs: clock.now() };
    return write((tx) => perform({ ...context, tx }, method, args));
  };
  const server = {
    commit: "c1",
    stacks: ["a", "b"],
    /** Stacks of a repository named `other`, if the test adds it. */
    others: ["c"],
    inner: [] as string[],
    down: false,
    slow: Promise.resolve(),
    /**
     * Hooks by stack name. A hook runs before the stack's changes are listed, and can delay the
     * listing or make it fail.
     */
    plans: new Map<string, () => Promise<void>>(),
  };
  const did: string[] = [];
  /** Commit statuses that the leader has reported to the Git server. */
  const reports: string[] = [];
  /**
   * Deployment results by stack name: an error message, or undefined for success. A stack without
   * an entry succeeds at once.
   */
  const results = new Map<string, () => Promise<string | undefined>>();
  const tools: RepoTools = {
    head: async () => {
      const { commit } = server;
      await server.slow;
      if (server.down) throw new FleetError("unavailable", "git: no answer");
      return { commit };
    },
    checkout: (_access, repo) => {
      const names = repo === "other" ? server.others : server.stacks;
      const stacks = names.map((name) => ({ name, folder: name }));
      return Promise.resolve({ stacks, inner: server.inner });
    },
    plan: async ({ stack }, isForApproval) => {
      await server.plans.get(stack.name)?.();
      const isMissing = !store.get("service", `of-${stack.name}`);
      return isForApproval || isMissing ? [`service ${stack.name}_web: is created`] : [];
    },
    deploy: async ({ stack, commit, repo }, enough, changed) => {
      did.push(`${stack.name} ${commit}`);
      const Labels = { "com.docker.stack.namespace": stack.name, "io.fleet.repo": repo };
      const [ID, Spec] = [`of-${stack.name}`, { Name: stack.name, Labels }];
      if (!store.get("service", ID)) write((tx) => tx.create("service", { ID, Spec }));
      changed();
      const result = results.get(stack.name);
      const { promise: ended, resolve } = Promise.withResolvers<undefined>();
      enough.addEventListener("abort", () => resolve(undefined), { once: true });
      return result && await Promise.race([result(), ended]);
    },
    removeStack: ({ commit }, stack) => {
      did.push(`remove ${stack} ${commit}`);
      write((tx) => tx.remove("service", `of-${stack}`));
      return Promise.resolve();
    },
    report: (_repo, { secrets }, commit, { state: how, text }) => {
      if (secrets.Token === "read-only") return Promise.reject(new Error("403"));
      reports.push(`${commit} ${how}: ${text}`);
      return Promise.resolve();
    },
    keepOnly: () => Promise.resolve(),
  };
  const lead = (refuses = (_args: object) => false) => {
    const group = new Group();
    const own = <M extends ControlMethod>(method: M, args: ControlArgs<M>) =>
      group.signal.aborted
        ? Promise.reject(new FleetError("unavailable", "another manager leads"))
        : refuses(args)
        ? Promise.reject(new FleetError("invalid", "too large"))
        : call(method, args);
    startRepos(group, { store, clock, logger: silentLogger, tools, perform: own });
    return async () => await group.stop();
  };
  const add = async (more: Partial<RepoSpec>) => {
    const whole = { Name: "home", URL: "https://git.example.com/home", EveryMs: EVERY_MS, ...more };
    return (await call("repo.create", { spec: whole, secrets: { Token: "eA==" } })).id;
  };
  const id = await add(spec);
  const state = () =>
    store.get("repo", id)!.Stacks.map(({ Name, Commit = "-", Problem, Waiting }) =>
      `${Name} ${Commit}${Problem === undefined ? "" : `: ${Problem}`}${Waiting ? " waits" : ""}`
    );
  const taken = () => did.splice(0).sort();
  const listed = () => problems(store, clock.now()).map(({ Sentence }) => Sentence).join();
  return {
    listed,
    reports,
    write,
    clock,
    store,
    server,
    results,
    call,
    lead,
    id,
    state,
    taken,
    add,
  };
}

Deno.test("a new leader deploys only what the last one had not finished", async () => {
  const { clock, results, lead, state, taken } = await world();
  results.set("b", () => new Promise(() => {}));
  const stop = lead();
  await clock.settle();
  assert.deepEqual(taken(), ["a c1", "b c1"]);
  assert.deepEqual(state(), ["a c1"]);
  const stopped = stop();
  results.clear();
  const next = lead();
  await clock.settle();
  assert.deepEqual(taken(), ["b c1"]);
  assert.deepEqual(state(), ["a c1", "b c1"]);
  await clock.advance(10 * EVERY_MS);
  assert.deepEqual(taken(), [], "each commit is deployed once");
  await Promise.all([stopped, next()]);
});

Deno.test("a commit that never converges is replaced by the commit that fixes it", async () => {
  const { clock, server, results, lead, state, taken } = await world();
  results.set("a", () => new Promise(() => {}));
  const stop = lead();
  await clock.advance(EVERY_MS);
  assert.deepEqual(taken(), ["a c1", "b c1"]);
  results.clear();
  server.commit = "c2";
  await clock.advance(EVERY_MS);
  assert.deepEqual(taken(), ["a c2", "b c2"]);
  assert.deepEqual(state(), ["a c2", "b c2"]);
  await stop();
});

Deno.test("a temporary failure is tried again, and a mistake only with the next commit", async () => {
  const { clock, store, id, server, results, lead, state, taken } = await world();
  results.set("a", () => Promise.reject(new FleetError("unavailable", "there is no leader")));
  results.set("b", () => Promise.reject(new FleetError("invalid", "unknown key")));
  const stop = lead();
  await clock.settle();
  assert.deepEqual(state(), ["a -: there is no leader", "b c1: unknown key"]);
  taken();
  results.clear();
  await clock.advance(EVERY_MS);
  assert.deepEqual(taken(), ["a c1"]);
  assert.deepEqual(state(), ["a c1", "b c1: unknown key"]);
  assert.match(JSON.stringify(problems(store, clock.now())), /"repo-stack".*unknown key/);
  server.down = true;
  await clock.advance(EVERY_MS);
  assert.equal(store.get("repo", id)!.Problem, "git: no answer");
  server.down = false;
  await clock.advance(EVERY_MS);
  assert.equal(store.get("repo", id)!.Problem, undefined);
  assert.deepEqual(taken(), []);
  await stop();
});

Deno.test("only --prune removes stacks that left the repository, and never the last one", async () => {
  for (const Prune of [false, true]) {
    const { clock, store, id, server, lead, state, taken } = await world({ Prune });
    const stop = lead();
    await clock.settle();
    Object.assign(server, { commit: "c2", stacks: ["b"] });
    await clock.advance(EVERY_MS);
    assert.equal(taken().includes("remove a c2"), Prune);
    if (Prune) assert.deepEqual(state(), ["b c2"]);
    else assert.match(state()[0]!, /^a c1: it has left the repository and still runs/);
    Object.assign(server, { commit: "c3", stacks: [] });
    await clock.advance(EVERY_MS);
    assert.deepEqual(taken(), []);
    await clock.advance(EVERY_MS);
    assert.match(store.get("repo", id)!.Problem!, /no compose file; nothing was removed/);
    await stop();
  }
});

Deno.test("a stack that also has services from elsewhere is not removed with its folder", async () => {
  const { clock, write, server, lead, state, taken } = await world({ Prune: true });
  const Labels = { "com.docker.stack.namespace": "a" };
  write((tx) => tx.create("service", { ID: "old", Spec: { Name: "a_old", Labels } }));
  const stop = lead();
  await clock.settle();
  Object.assign(server, { commit: "c2", stacks: ["b"] });
  taken();
  await clock.advance(EVERY_MS);
  assert.deepEqual(taken(), ["b c2"]);
  assert.match(state()[0]!, /a_old did not come from there: fleet stack rm a/);
  await stop();
});

Deno.test("a change waits for the approval of its own commit", async () => {
  const { clock, id, server, call, lead, state, taken } = await world({ Approve: true });
  const stop = lead();
  await clock.settle();
  assert.deepEqual(state(), ["a - waits", "b - waits"]);
  server.commit = "c2";
  await call("repo.look", { id, approved: "c1" });
  await clock.settle();
  assert.deepEqual(taken(), [], "the approval was for other files");
  await call("repo.look", { id, approved: "c2" });
  await clock.settle();
  assert.deepEqual(taken(), ["a c2", "b c2"]);
  assert.deepEqual(state(), ["a c2", "b c2"]);
  await stop();
});

Deno.test("changes cannot be approved before they are known", async () => {
  const { clock, id, server, call, lead, state, taken } = await world({ Approve: true });
  const stop = lead();
  await clock.settle();
  const { promise, resolve } = Promise.withResolvers<void>();
  server.plans.set("b", () => promise);
  server.commit = "c2";
  await clock.advance(EVERY_MS);
  await assert.rejects(call("repo.look", { id, approved: "c2" }), /changes of b in commit c2/);
  await call("repo.look", { id, approved: "c2", stacks: ["a"] });
  resolve();
  await clock.settle();
  assert.deepEqual([taken(), state()], [["a c2"], ["a c2", "b - waits"]]);
  await call("repo.look", { id, approved: "c2" });
  await clock.settle();
  assert.deepEqual([taken(), state()], [["b c2"], ["a c2", "b c2"]]);
  await stop();
});

Deno.test("an approval does not cover a stack whose changes could not be shown", async () => {
  const { clock, id, server, call, lead, state, taken } = await world({ Approve: true });
  server.plans.set("b", () => Promise.reject(new FleetError("unavailable", "no answer")));
  const stop = lead();
  await clock.settle();
  assert.deepEqual(state(), ["a - waits", "b -: no answer"]);
  server.plans.clear();
  await call("repo.look", { id, approved: "c1" });
  await clock.settle();
  assert.deepEqual([taken(), state()], [["a c1"], ["a c1", "b - waits"]]);
  await stop();
});

Deno.test("stacks that do not converge do not delay others", async () => {
  const { clock, server, results, lead, taken } = await world();
  server.stacks = ["a", "b", "c", "d", "e", "f"];
  for (const name of server.stacks) results.set(name, () => new Promise(() => {}));
  const stop = lead();
  await clock.settle();
  assert.equal(taken().length, 6);
  await stop();
});

Deno.test("a commit has the status of a failure until all of its stacks work", async () => {
  const { clock, results, reports, lead } = await world({ Report: "gitea" });
  results.set("a", () => Promise.reject(new FleetError("invalid", "unknown key")));
  results.set("b", () => Promise.reject(new FleetError("unavailable", "no answer")));
  const stop = lead();
  await clock.settle();
  results.delete("b");
  await clock.advance(EVERY_MS);
  assert.deepEqual(reports, [
    "c1 pending: the stacks are being deployed",
    "c1 failure: failed: a, b",
    "c1 failure: failed: a",
  ]);
  await stop();
});

Deno.test("a server gets one report that a commit waits, because GitLab refuses a second one", async () => {
  const { clock, id, call, reports, lead } = await world({ Report: "gitlab", Approve: true });
  const stop = lead();
  await clock.settle();
  await call("repo.look", { id, approved: "c1" });
  await clock.settle();
  assert.deepEqual(reports, [
    "c1 pending: waits for approval: a, b",
    "c1 success: deployed: a, b",
  ]);
  await stop();
});

Deno.test("a repository with too many stacks is refused, with the fix", async () => {
  const { clock, store, id, server, lead, taken } = await world();
  server.stacks = Array.from({ length: 151 }, (_, i) => `s${i}`);
  const stop = lead();
  await clock.settle();
  assert.deepEqual(taken(), []);
  assert.match(store.get("repo", id)!.Problem!, /has 151 stacks.* at most 150.* --path/);
  await stop();
});

Deno.test("a webhook that arrives during a check is not lost", async () => {
  const { clock, id, server, call, lead, taken } = await world();
  const stop = lead();
  await clock.settle();
  taken();
  const { promise, resolve } = Promise.withResolvers<void>();
  server.slow = promise;
  await clock.advance(EVERY_MS);
  server.commit = "c2";
  await call("repo.look", { id });
  resolve();
  await clock.settle();
  assert.deepEqual(taken(), ["a c2", "b c2"]);
  await stop();
});

Deno.test("a webhook for the same commit does not end the wait for its tasks", async () => {
  const { clock, store, id, results, call, lead, state, taken } = await world();
  const { promise, resolve } = Promise.withResolvers<string | undefined>();
  results.set("a", () => promise);
  const stop = lead();
  await clock.settle();
  await call("repo.look", { id });
  await clock.settle();
  resolve("a_web: failed: no such image");
  await clock.advance(1);
  assert.deepEqual(taken(), ["a c1", "b c1"]);
  assert.deepEqual(state(), ["a c1: a_web: failed: no such image", "b c1"]);
  assert.equal(store.get("repo", id)!.Wish, undefined, "no request waits for the webhook's check");
  await stop();
});

Deno.test("a stack that moves to another repository is never removed", async () => {
  const { clock, store, server, lead, taken, add } = await world({ Prune: true });
  const other = await add({ Name: "other", Prune: true });
  const stop = lead();
  await clock.settle();
  Object.assign(server, { commit: "c2", others: ["a", "c"] });
  await clock.advance(EVERY_MS);
  const problem = () => store.get("repo", other)!.Stacks[0]!.Problem;
  assert.equal(problem(), "the stack a comes from the repo home already");
  taken();
  Object.assign(server, { commit: "c3", stacks: ["b"] });
  await clock.advance(2 * EVERY_MS);
  assert.equal(problem(), undefined);
  const did = taken();
  assert(did.includes("a c3"));
  assert.deepEqual(did.filter((what) => what.startsWith("remove")), []);
  await stop();
});

Deno.test("a requested deployment is repeated after a temporary failure", async () => {
  const { clock, id, results, call, lead, state, taken } = await world({ EveryMs: 86_400_000 });
  const stop = lead();
  await clock.settle();
  taken();
  results.set("a", () => Promise.reject(new FleetError("unavailable", "no answer")));
  await call("repo.look", { id, all: true });
  await clock.settle();
  assert.deepEqual(state(), ["a -: no answer", "b c1"]);
  results.clear();
  taken();
  await clock.advance(61_000);
  assert.deepEqual(taken(), ["a c1"]);
  assert.deepEqual(state(), ["a c1", "b c1"]);
  await stop();
});

Deno.test("a compose file in a parent folder does not remove a stack", async () => {
  const { clock, server, lead, state, taken } = await world({ Prune: true });
  const stop = lead();
  await clock.settle();
  taken();
  Object.assign(server, { commit: "c2", stacks: ["all"], inner: ["a", "b"] });
  await clock.advance(EVERY_MS);
  assert.deepEqual(taken(), ["all c2"]);
  assert.match(state()[0]!, /^a c1: its folder a is inside another stack's folder now/);
  await stop();
});

Deno.test("webhooks during a full deployment do not start it again", async () => {
  const { clock, store, id, results, call, lead, taken } = await world();
  const stop = lead();
  await clock.settle();
  taken();
  const { promise, resolve } = Promise.withResolvers<undefined>();
  results.set("a", () => promise);
  await call("repo.look", { id, all: true });
  await clock.settle();
  await call("repo.look", { id });
  await clock.settle();
  resolve(undefined);
  await clock.advance(1);
  assert.deepEqual(taken(), ["a c1", "b c1"]);
  assert.equal(store.get("repo", id)!.Wish, undefined);
  await stop();
});

Deno.test("a commit that three leaders did not survive is paused, and is not lost", async () => {
  for (const ending of ["time", "request", "commit"]) {
    const { clock, store, server, results, call, id, lead, state, taken } = await world();
    server.stacks = ["a"];
    results.set("a", () => new Promise(() => {}));
    for (let i = 0; i < 3; i++) {
      const stop = lead();
      await clock.settle();
      assert.deepEqual(taken(), ["a c1"]);
      await stop();
    }
    results.clear();
    const stop = lead();
    await clock.advance(2 * EVERY_MS);
    assert.deepEqual(taken(), []);
    assert.match(store.get("repo", id)!.Problem!, /3 times .*fleet repo sync home/);
    if (ending === "request") await call("repo.look", { id });
    if (ending === "commit") server.commit = "c2";
    await clock.advance((ending === "time" ? 4 : 1) * EVERY_MS);
    assert.deepEqual(state(), [`a ${server.commit}`], ending);
    const { Problem, Tries } = store.get("repo", id)!;
    assert.deepEqual([Problem, Tries], [undefined, undefined]);
    await stop();
  }
});

Deno.test("a paused repository deploys nothing, also if the pause comes during a check", async () => {
  const { clock, store, server, call, id, lead, taken } = await world();
  const stop = lead();
  await clock.settle();
  taken();
  const answer = Promise.withResolvers<void>();
  [server.commit, server.slow] = ["c2", answer.promise];
  await clock.advance(EVERY_MS);
  await call("repo.update", { id, change: { Paused: true }, secrets: {} });
  answer.resolve();
  await call("repo.look", { id });
  await clock.advance(30 * EVERY_MS);
  await assert.rejects(call("repo.look", { id, all: true }), /fleet repo resume home/);
  assert.deepEqual(taken(), []);
  assert.equal(store.get("repo", id)!.Wish, undefined);
  assert.deepEqual(problems(store, clock.now()).map(({ Sentence }) => Sentence), [
    "it is paused: no commit is deployed",
  ]);
  await call("repo.update", { id, change: { Paused: false }, secrets: {} });
  await clock.settle();
  assert.deepEqual(taken(), ["a c2", "b c2"]);
  await stop();
});

Deno.test("a refused status is a problem until a new token delivers it, also under a new leader", async () => {
  for (const isNewLeader of [false, true]) {
    const { clock, listed, call, id, lead, reports } = await world({ Report: "gitea" });
    const use = (token: string) =>
      call("repo.update", { id, change: {}, secrets: { Token: btoa(token) } });
    await use("read-only");
    let stop = lead();
    await clock.advance(2 * EVERY_MS);
    assert.equal(listed(), "the status of commits is not reported: 403");
    if (isNewLeader) await stop();
    await use("writes");
    if (isNewLeader) stop = lead();
    await clock.advance(2 * EVERY_MS);
    assert.match(listed(), /up to date/);
    assert.deepEqual(reports, ["c1 success: deployed: a, b"]);
    await stop();
  }
});

Deno.test("tags replace a branch, and the cluster's root counts only for private names", async () => {
  const { store, call, id } = await world({ Branch: "main" });
  const update = (change: ControlArgs<"repo.update">["change"]) =>
    call("repo.update", { id, change, secrets: {} });
  await assert.rejects(update({ Tag: "v*", Branch: "main" }), /a branch or tags/);
  await assert.rejects(update({ Tag: "--all" }), /not a pattern/);
  await update({ Tag: "v*" });
  storeWith({ cluster: [{ ID: "c", Spec: {}, Web: { RootCert: "root" } }] }, store);
  const repo = store.get("repo", id)!;
  const { tag, branch, authorities } = accessTo(store, repo);
  assert.deepEqual([tag, branch, authorities], ["v*", undefined, []]);
  const Spec = { ...repo.Spec, URL: "https://git.home.arpa/ann/home" };
  assert.deepEqual(accessTo(store, { ...repo, Spec }).authorities, ["root"]);
});

Deno.test("a new leader notices a stack that was removed by hand", async () => {
  const { clock, write, lead, listed } = await world();
  const stop = lead();
  await clock.settle();
  await stop();
  write((tx) => tx.remove("service", "of-a"));
  const next = lead();
  await clock.advance(2 * EVERY_MS);
  assert.match(listed(), /^it differs from its files/);
  await next();
});

Deno.test("a stack whose files no longer fit the cluster is not up to date", async () => {
  const { clock, server, lead, listed } = await world();
  const stop = lead();
  for (
    const [kind, expected] of [["unavailable", /up to date/], ["not-found", /by hand/]] as const
  ) {
    server.plans.set("a", () => Promise.reject(new FleetError(kind, "no network")));
    await clock.advance(2 * EVERY_MS);
    assert.match(listed(), expected);
  }
  server.plans.clear();
  await clock.advance(EVERY_MS);
  assert.match(listed(), /up to date/);
  await stop();
});

Deno.test("a result that cannot be stored is a problem until it is stored", async () => {
  const { clock, lead, listed } = await world();
  let isFull = true;
  const stop = lead((args) => isFull && "stacks" in args);
  await clock.advance(2 * EVERY_MS);
  assert.match(listed(), /not stored: too large/);
  isFull = false;
  await clock.advance(EVERY_MS);
  assert.match(listed(), /up to date/);
  await stop();
});

Deno.test("a new age key gives only the failed stacks one more try", async () => {
  const { clock, results, call, id, lead, taken } = await world();
  results.set("a", () => Promise.reject(new FleetError("invalid", "it is encrypted")));
  const stop = lead();
  await clock.settle();
  taken();
  await call("repo.update", { id, change: {}, secrets: { AgeKey: btoa("key") } });
  await clock.advance(3 * EVERY_MS);
  assert.deepEqual(taken(), ["a c1"]);
  await stop();
});

Deno.test("a commit's status names stacks, and has no text of a deployment or a plan", async () => {
  for (const Approve of [false, true]) {
    const { clock, server, results, reports, lead, state } = await world({
      Report: "gitea",
      Approve,
    });
    results.set("a", () => Promise.resolve("PASSWORD=zqvalue"));
    server.plans.set("a", () => Promise.reject(new FleetError("invalid", "PASSWORD=zqvalue")));
    const stop = lead();
    await clock.settle();
    assert.match(state().join(), /zqvalue/);
    assert.match(reports.join(), /failure: failed: a/);
    assert.doesNotMatch(reports.join(), /zqvalue/);
    await stop();
  }
});
