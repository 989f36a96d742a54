import assert from "node:assert/strict";
import { ManualClock } from "@/tests/support/manual_clock.ts";
import { TestCluster } from "@/tests/support/test_cluster.ts";
import { Group } from "@/src/base/group.ts";
import { silentLogger } from "@/src/base/log.ts";
import { SeededRandom } from "@/src/base/random.ts";
import { authorityOf } from "../model/certificate.ts";
import type { Ordered } from "../model/certificate_order.ts";
import { FleetError } from "@/src/base/errors.ts";
import { problems } from "../core/problems.ts";
import { startDomains } from "./leader_domains.ts";
import type { DomainTools } from "./tools.ts";
import { dashboardOf } from "@/src/model/cluster/dashboard.ts";
import { Faults } from "@/src/base/faults.ts";

const DAY_MS = 86_400_000;

/** Sets up a leader with a fake certificate authority. `order` handles the certificate orders. */
function world(order: DomainTools["order"]) {
  const cluster = new TestCluster();
  const clock = new ManualClock(cluster.nowMs);
  const JoinTokens = { Worker: "", Manager: "" };
  cluster.write((tx) =>
    tx.create("cluster", {
      ID: "c",
      Spec: {},
      RootCA: { CACert: "", JoinTokens },
      Web: { DnsHook: "/set-txt" },
    })
  );
  /** The account's mail address at the authority, and the number of requests to change it. */
  const authority = { email: undefined as string | undefined, changes: 0, isDown: false };
  const tools: DomainTools = {
    order,
    register: ({ directory }, email) => {
      authority.email = email;
      return Promise.resolve({ Authority: directory, Key: "K", URL: "U", Thumbprint: "T" });
    },
    setContact: (_authority, _account, email) => {
      authority.changes++;
      if (authority.isDown) return Promise.reject(new Error("the authority is down"));
      authority.email = email;
      return Promise.resolve();
    },
    renewalTime: () => Promise.resolve(undefined),
    look: () => Promise.resolve({ addresses: ["10.1.0.1"], answers: true }),
    runHook: () => Promise.resolve(),
    createRoot: () => ({ cert: "C", key: "K" }),
    signHost: (_root, _host, nowMs) => ({ chain: "C", key: "K", untilMs: nowMs + 90 * DAY_MS }),
  };
  const group = new Group();
  const faults = new Faults(clock);
  const lead = (term: Group) =>
    startDomains(term, {
      store: cluster.store,
      clock,
      random: new SeededRandom(1),
      logger: { ...silentLogger, faults },
      tools,
      perform: (method, args) => Promise.resolve(cluster.perform(method, args)),
    });
  lead(group);
  const serve = (name: string) =>
    cluster.perform("service.create", {
      spec: {
        Name: name.replace(/\W/g, "-").replace(/^-+/, "all-"),
        Labels: { "fleet.domain": name },
        TaskTemplate: { ContainerSpec: { Image: "app:1" } },
      },
    });
  const signer = (name: string) => cluster.store.byName("certificate", name)?.Signer;
  const setEmail = (Email: string) => cluster.perform("web.update", { settings: { Email } });
  return { cluster, clock, group, serve, signer, authority, setEmail, tools, lead, faults };
}

const signAtOnce: DomainTools["order"] = () => {
  const fromMs = new TestCluster().nowMs;
  return Promise.resolve({ chain: "P", key: "K", fromMs, untilMs: fromMs + 90 * DAY_MS });
};

Deno.test("a new name does not wait for the order of another name's certificate", async () => {
  const ordered = Promise.withResolvers<Ordered>();
  const { clock, group, serve, signer } = world(() => ordered.promise);
  serve("slow.example.com");
  await clock.advance(5_000);
  serve("shop.lan");
  await clock.settle();
  assert.deepEqual([signer("slow.example.com"), signer("shop.lan")], ["cluster", "cluster"]);
  const fromMs = clock.now();
  ordered.resolve({ chain: "P", key: "K", fromMs, untilMs: fromMs + 90 * DAY_MS });
  await clock.settle();
  assert.deepEqual([signer("slow.example.com"), signer("shop.lan")], ["public", "cluster"]);
  await group.stop();
});

Deno.test("no certificate is ordered for a name that a new wildcard certificate covers", async () => {
  const ordered: string[] = [];
  const { clock, group, serve } = world(({ host }) => {
    ordered.push(host);
    const fromMs = clock.now();
    return Promise.resolve({ chain: "P", key: "K", fromMs, untilMs: fromMs + 90 * DAY_MS });
  });
  for (const name of ["*.example.com", "shop.example.com", "example.com"]) serve(name);
  await clock.advance(120_000);
  assert.deepEqual(ordered, ["*.example.com", "example.com"]);
  await group.stop();
});

Deno.test("the authority gets each change of the mail address once", async () => {
  const { clock, group, serve, authority, setEmail } = world(signAtOnce);
  setEmail("ann@example.com");
  serve("shop.example.com");
  await clock.advance(5_000);
  assert.deepEqual([authority.email, authority.changes], ["ann@example.com", 0]);
  setEmail("bob@example.com");
  await clock.settle();
  assert.equal(authority.email, "bob@example.com");
  setEmail("");
  await clock.advance(DAY_MS);
  assert.deepEqual([authority.email, authority.changes], [undefined, 2]);
  await group.stop();
});

Deno.test("an account of an older version gets the mail address", async () => {
  const { cluster, clock, group, authority, setEmail } = world(signAtOnce);
  setEmail("ann@example.com");
  const account = { Authority: authorityOf({}), Key: "K", URL: "U", Thumbprint: "T" };
  cluster.perform("web.keep", { account });
  await clock.advance(5_000);
  assert.deepEqual([authority.email, authority.changes], ["ann@example.com", 1]);
  await group.stop();
});

Deno.test("a mail address that was not accepted is sent again later, and delays no order", async () => {
  const { clock, group, serve, signer, authority, setEmail } = world(signAtOnce);
  serve("shop.example.com");
  await clock.advance(5_000);
  authority.isDown = true;
  setEmail("ann@example.com");
  await clock.settle();
  serve("blog.example.com");
  await clock.advance(60_000);
  assert.deepEqual([signer("blog.example.com"), authority.changes], ["public", 1]);
  setEmail("bob@example.com");
  await clock.settle();
  assert.equal(authority.changes, 2, "another address does not wait");
  authority.isDown = false;
  await clock.advance(16 * 60_000);
  assert.equal(authority.email, "bob@example.com");
  await group.stop();
});

const HOUR_MS = 3_600_000;
const refusal = (retryMs?: number) =>
  Promise.reject(Object.assign(new FleetError("unavailable", "too busy"), { retryMs }));

Deno.test("all names and the next leader obey the Retry-After of a registration", async () => {
  const { cluster, clock, group, serve, signer, tools, lead } = world(signAtOnce);
  const { register } = tools;
  let tries = 0;
  tools.register = (...args) => ++tries === 1 ? refusal(HOUR_MS) : register(...args);
  serve("shop.example.com");
  await clock.advance(HOUR_MS / 2);
  await group.stop();
  const next = new Group();
  lead(next);
  serve("blog.example.com");
  await clock.advance(HOUR_MS / 2 - 60_000);
  assert.equal(tries, 1);
  assert.match(cluster.store.byName("certificate", "blog.example.com")!.Problem!, /too busy/);
  await clock.advance(3 * 60_000);
  assert.deepEqual([signer("shop.example.com"), signer("blog.example.com")], ["public", "public"]);
  await next.stop();
});

Deno.test("failed registrations delay no order, and a person can retry at once", async () => {
  const { cluster, clock, group, serve, signer, tools } = world(signAtOnce);
  const { register } = tools;
  let tries = 0;
  tools.register = () => (tries++, refusal());
  serve("shop.example.com");
  serve("blog.example.com");
  await clock.advance(HOUR_MS + 5 * 60_000);
  assert(tries <= 8, `${tries} registrations`);
  assert(!cluster.store.byName("certificate", "blog.example.com")!.Failures, "no order has failed");
  tools.register = register;
  cluster.perform("certificate.retry", { name: "shop.example.com" });
  await clock.advance(2 * 60_000);
  assert.deepEqual([signer("shop.example.com"), signer("blog.example.com")], ["public", "public"]);
  await group.stop();
});

Deno.test("after the loss of the account, only a failed registration delays the next one", async () => {
  const lost = Object.assign(new FleetError("invalid", "who?"), { reason: "accountDoesNotExist" });
  const { cluster, clock, group, serve, tools } = world(() => Promise.reject(lost));
  const { register } = tools;
  let tries = 0;
  tools.register = (...args) => ++tries === 1 ? register(...args) : refusal(HOUR_MS);
  serve("shop.example.com");
  await clock.advance(2 * 60_000);
  assert.equal(tries, 2, "the pause of the order does not hold");
  await clock.advance(HOUR_MS / 2);
  assert.equal(tries, 2, "the pause of the registration holds");
  assert.match(cluster.store.byName("certificate", "shop.example.com")!.Problem!, /no account/);
  await group.stop();
});

Deno.test("a mail address that the authority refuses is in the list of problems", async () => {
  const { cluster, clock, group, serve, authority, setEmail } = world(signAtOnce);
  const isListed = () =>
    [...problems(cluster.store, clock.now())].some(({ Sentence }) => /is down/.test(Sentence));
  serve("shop.example.com");
  await clock.advance(5_000);
  authority.isDown = true;
  setEmail("ann@example.com");
  await clock.settle();
  assert(isListed());
  authority.isDown = false;
  await clock.advance(16 * 60_000);
  assert(!isListed());
  await group.stop();
});

Deno.test("a manager's certificate for the dashboard follows its address, and is renewed", async () => {
  const { cluster, clock, group } = world(signAtOnce);
  const certificate = () => dashboardOf(cluster.store)!.Certificates!["m"]!;
  cluster.perform("dashboard.enable", {});
  await clock.settle();
  cluster.addNode("m", { Role: "manager", ManagerAddr: "10.1.0.1:2377" });
  await clock.settle();
  assert.equal(certificate().Names[0], "10.1.0.1");
  cluster.updateNode("m", (node) => ({ ...node, ManagerAddr: "[fd00::2]:2377" }));
  await clock.settle();
  const { Names, RenewAt } = certificate();
  assert.equal(Names[0], "fd00::2");
  await clock.advance(61 * DAY_MS);
  assert.ok(certificate().RenewAt > RenewAt);
  await group.stop();
});

Deno.test("a leader that cannot sign certificates has a fault until it can", async () => {
  const { clock, group, serve, tools, faults } = world(signAtOnce);
  const { signHost } = tools;
  Object.assign(tools, { signHost: () => assert.fail("a broken key") });
  serve("shop.lan");
  await clock.advance(190_000);
  assert.deepEqual(faults.listed(), { "domains-stuck": "a broken key" });
  Object.assign(tools, { signHost });
  await clock.advance(120_000);
  assert.deepEqual(faults.listed(), {});
  await group.stop();
});

Deno.test("after a late registration, the order waits until the proxies know the account", async () => {
  const { cluster, clock, group, serve, signer, tools } = world(signAtOnce);
  cluster.write((tx) => tx.update("cluster", { ...tx.get("cluster", "c")!, Web: {} }));
  const { register } = tools;
  let [tries, looks] = [0, 0];
  tools.register = (...args) => ++tries === 1 ? refusal(5 * 60_000) : register(...args);
  tools.look = () => Promise.resolve({ addresses: ["10.1.0.1"], answers: ++looks > 2 });
  tools.order = (...args) => looks > 2 ? signAtOnce(...args) : refusal();
  serve("shop.example.com");
  await clock.advance(7 * 60_000);
  assert.equal(signer("shop.example.com"), "public");
  await group.stop();
});
