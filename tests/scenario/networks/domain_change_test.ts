/** The managers check and plan the dashboard's changes of a domain. */
import assert from "node:assert/strict";
import { verify } from "unixcrypt";
import { isLogin } from "@/src/model/domains/domain_logins.ts";
import type { DomainChange } from "@/src/features/domains/model/domain_change.ts";
import type { ListedDomain } from "@/src/features/domains/model/listed_domain.ts";
import type { Person } from "@/src/model/access/person.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import { shopFile, stackDataWorld } from "../volumes/stack_data_world.ts";

const DOMAINS = "a.example.com:81,sticky,allow=private b.lan";

async function shopWithDomains() {
  const world = await stackDataWorld();
  const withLabels = (labels: object) => ({ image: "web", deploy: { labels } });
  await world.deploy(shopFile("app:1", {
    web: withLabels({ "fleet.domain": DOMAINS }),
    admin: withLabels({ "fleet.domain": "admin.lan" }),
    old: withLabels({ "traefik.http.routers.old.rule": "Host(`old.lan`)" }),
  }));
  const plan = (request: object, person?: Person) =>
    world.ask<DomainChange>("/fleet/domains/plan", { ServiceID: "shop_web", ...request }, person);
  return { ...world, plan };
}

Deno.test("a changed domain keeps its options and its port, and the others stay", async () => {
  using world = await shopWithDomains();
  const Former = "a.example.com";
  const labels = [
    [{ Name: " https://c.lan/ ", Port: "82" }, `${DOMAINS} c.lan:82`],
    [{ Former, Name: "c.example.com" }, "c.example.com:81,sticky,allow=private b.lan"],
    [
      { Former, Name: Former, Port: "", IsPrivate: false },
      `${Former},sticky,allow=everybody b.lan`,
    ],
    [{ Former, Name: "c.lan", IsPrivate: false }, "c.lan:81,sticky,allow=local b.lan"],
    [{ Former }, "b.lan"],
  ] as const;
  for (const [request, label] of labels) assert.equal((await world.plan(request)).Domains, label);
});

Deno.test("a login comes back as a hash, and leaves the domain's entry alone", async () => {
  using world = await shopWithDomains();
  const same = { Former: "b.lan", Name: "b.lan" };
  const Login = { Name: "ann", Password: "a long password" };
  const { Logins = "", ...rest } = await world.plan({ ...same, Login });
  assert(isLogin(Logins) && Logins.startsWith("ann:$6$"), Logins);
  assert(verify(Login.Password, Logins.slice("ann:".length)));
  assert.deepEqual(rest, { Domains: DOMAINS });
  assert.equal((await world.plan({ ...same, EndsLogins: true })).Logins, "");
});

Deno.test("bad input gets one sentence", async () => {
  using world = await shopWithDomains();
  const Name = "c.lan";
  const refusals = [
    [{}, /enter a name/],
    [{ Name: "two words.lan" }, /is not a name that browsers can open/],
    [{ Name, Port: "http" }, /"http" is not a port/],
    [{ Name, Port: "70000" }, /70000 is not a port/],
    [{ Name: "b.lan" }, /has b.lan twice/],
    [{ Name: "admin.lan" }, /leads to service shop_admin already/],
    [{ Former: "gone.lan" }, /has no domain gone.lan/],
    [{ Name, Login: { Name: "a:b", Password: "a long password" } }, /needs a name of letters/],
    [{ Name, Login: { Name: "ann", Password: "short" } }, /password of 8 to 64/],
    [{ Name, ServiceID: "shop_old" }, /labels for Traefik/],
  ] as const;
  for (const [request, text] of refusals) await assert.rejects(world.plan(request), text);
  const bob: Person = { id: "bob", name: "bob", role: "deployer", stacks: ["blog"] };
  await assert.rejects(world.plan({ Name }, bob), /may only change the stacks blog/);
});

Deno.test("the list offers no change for the domains of Traefik's labels or of Git", async () => {
  using world = await shopWithDomains();
  world.write((tx) => {
    const admin = tx.byName("service", "shop_admin")!;
    const Labels = { ...admin.Spec.Labels, [REPO_LABEL]: "shop" };
    tx.update("service", { ...admin, Spec: { ...admin.Spec, Labels } });
  });
  const listed = await world.ask<ListedDomain[]>("/fleet/domains");
  assert.deepEqual(listed.map(({ Name, CanChange = false }) => [Name, CanChange]), [
    ["a.example.com", true],
    ["admin.lan", false],
    ["b.lan", true],
    ["old.lan", false],
  ]);
  const added = world.plan({ ServiceID: "shop_admin", Name: "c.lan" });
  await assert.rejects(added, /comes from Git: commit fleet.domain: "admin.lan c.lan"/);
});
