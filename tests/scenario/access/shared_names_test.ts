/** No deployer changes what the names and ports of another's stack lead to. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { serviceOf } from "@/src/core/dispatcher/network_assignments.ts";
import { nameTable } from "@/src/core/network/names/name_table.ts";
import { NameIndex } from "@/src/core/network/names/names.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { CONTAINER_NAME_LABEL } from "@/src/model/stacks/compose_labels.ts";
import type { EndpointAssignment, ServiceAssignment } from "@/src/model/calls/session.ts";
import { makeTask } from "../../support/make_task.ts";
import { specOf, withContainer, world } from "./accounts_world.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

interface Wish {
  readonly key: string;
  /** The further aliases on each network. */
  readonly on: Readonly<Record<string, readonly string[]>>;
  readonly Hostname?: string | undefined;
  readonly container?: string | undefined;
  readonly port?: number | undefined;
  readonly mode?: string | undefined;
}

function spec(stack: string, { key, on, Hostname, container, port, mode }: Wish) {
  const Labels = container ? { [CONTAINER_NAME_LABEL]: container } : {};
  const { TaskTemplate, ...rest } = specOf(`${stack}_${key}`, stack, { Hostname, Labels });
  const Networks = Object.entries(on).map(([Target, more]) => ({
    Target,
    Aliases: [key, ...more],
  }));
  const Ports = port ? [{ PublishedPort: port, TargetPort: 80, PublishMode: mode }] : [];
  return { ...rest, TaskTemplate: { ...TaskTemplate, Networks }, EndpointSpec: { Ports } };
}

/** A proxy joins a common network, and one network of each app. `a-proxy` sorts first. */
async function twoStacks() {
  let nowMs = Date.UTC(2026, 0, 1);
  const made = await world({ leaderNow: () => nowMs += 1_000 });
  made.write((tx) =>
    tx.update("node", {
      ...tx.get("node", "node1")!,
      Description: { Hostname: "h1", Levels: OWN_LEVELS },
    })
  );
  await made.root("POST", "/fleet/users", { Name: "wanda", Role: "deployer", Stacks: ["wiki"] });
  for (const Name of ["a-proxy", "shop_front", "shop_default", "wiki_front", "wiki_default"]) {
    const Labels = Name.includes("_") ? { [STACK_LABEL]: Name.split("_")[0] } : {};
    await made.root("POST", "/networks/create", { Name, Driver: "overlay", Labels });
  }
  const edge = { key: "proxy", on: { "a-proxy": [], shop_front: [], wiki_front: [] } };
  await made.root("POST", "/services/create", spec("edge", edge));
  const deploy = (person: string, stack: string, wish: Wish) => {
    const old = made.store.byName("service", `${stack}_${wish.key}`);
    const path = old ? `${old.ID}/update?version=${old.Version.Index}` : "create";
    return made.as(person)("POST", `/services/${path}`, spec(stack, wish));
  };
  const wiki: Wish[] = [
    { key: "web", on: { "a-proxy": ["pages"], wiki_default: [] }, port: 8080, container: "book" },
    { key: "api", on: { wiki_front: ["search"], wiki_default: [] }, Hostname: "wiki-finder" },
    { key: "db", on: { wiki_default: ["postgres"] } },
  ];
  for (const wish of wiki) assert.equal((await deploy("wanda", "wiki", wish)).status, 201);
  return { ...made, deploy };
}

/** What a node with one task of each service answers: the services behind a name, or else why not. */
function resolver({ store }: Awaited<ReturnType<typeof twoStacks>>) {
  const networks = [...store.all("network")].map(({ ID, Spec }) =>
    [ID, { name: Spec.Name, subnet: "10.0.0.0/8", gateway: "10.0.0.1" }] as const
  );
  const services = new Map<string, ServiceAssignment>();
  const endpoints = new Map<string, EndpointAssignment>();
  const owners = new Map<string, string>();
  for (const [i, stored] of [...store.all("service")].entries()) {
    const item = serviceOf(store, stored, () => true);
    if (item?.kind !== "service") continue;
    const { name, networks } = item.service;
    const addresses = networks.map(({ networkId }, k) => ({
      networkId,
      address: `10.${k}.${i}.9`,
    }));
    for (const { address } of addresses) owners.set(address, name);
    services.set(name, { ...item.service, networks: networks.map(({ vip: _, ...on }) => on) });
    const names = [stored.Spec.TaskTemplate?.ContainerSpec?.Hostname ?? []].flat();
    endpoints.set(name, { nodeId: "n", service: name, names, addresses, serving: true });
  }
  const index = new NameIndex(
    nameTable({ networks: new Map(networks), services, endpoints } as never),
  );
  return (asker: string, name: string): string => {
    // The engine's own resolver comes first, and knows the host names on the asker's networks.
    const joined = endpoints.get(asker)!.addresses.map(({ networkId }) => networkId);
    const host = [...endpoints.values()].find(({ names, addresses }) =>
      names.some((one) => one.toLowerCase() === name) &&
      addresses.some(({ networkId }) => joined.includes(networkId))
    );
    if (host) return host.service!;
    const answer = index.answer(endpoints.get(asker)!.addresses[0]!.address, { name, type: "A" });
    return answer.kind === "addresses"
      ? answer.addresses.map((one) => owners.get(one)).join()
      : answer.kind;
  };
}

const OUTSIDE = "api.example.test";
const KEYS = ["web", "db", "api", "pages", "admin", "wiki_db", "shop_db", "shop-a", "wiki-a"];
const NAMES = [...KEYS, "search", "postgres", "book", "wiki_web", "shop_web", "wiki-finder"];
const ASKED = [...NAMES, OUTSIDE, "tasks.db", "tasks.web", "db.wiki_default", "db.shop_default"];
const PEOPLE = { shop: "deployer", wiki: "wanda" };

function requestsOf(stack: keyof typeof PEOPLE) {
  const other = stack === "shop" ? "wiki" : "shop";
  const name = fc.constantFrom(...ASKED, "PAGES");
  // Rare wishes keep most requests acceptable.
  const maybe = <T>(one: fc.Arbitrary<T>) =>
    fc.oneof({ arbitrary: fc.constant(undefined), weight: 2 }, one);
  const networks = ["a-proxy", `${stack}_front`, `${stack}_default`];
  return fc.record({
    stack: fc.constant(stack),
    verb: fc.constantFrom("deploy", "deploy", "deploy", "deploy", "roll back", "remove"),
    key: fc.constantFrom(...KEYS),
    on: fc.dictionary(
      fc.constantFrom(...networks, ...networks, `${other}_default`),
      maybe(name).map((one) => one ? [one] : []),
      { minKeys: 1, maxKeys: 2 },
    ),
    Hostname: maybe(fc.oneof(name, fc.constantFrom("db", "postgres", `${stack}-a`))),
    container: maybe(name),
    port: maybe(fc.constantFrom(8080, 8081, 8082)),
    mode: fc.constantFrom("ingress", "host"),
  });
}

/** What the stack's tasks and the proxy find under the stack's names, and who has its ports. */
function possessions(made: Awaited<ReturnType<typeof twoStacks>>, stack: string) {
  const [resolve, services] = [resolver(made), [...made.store.all("service")]];
  const found = new Map<string, string>();
  for (const { Spec: { Name: asker = "" } } of services) {
    if (!asker.startsWith(stack) && asker !== "edge_proxy") continue;
    for (const name of ASKED) found.set(`${asker} asks for ${name}`, resolve(asker, name));
  }
  for (const { Spec: { Name = "", TaskTemplate }, Endpoint } of services) {
    const container = TaskTemplate?.ContainerSpec?.Labels?.[CONTAINER_NAME_LABEL];
    const ports = (Endpoint?.Ports ?? []).map(({ PublishedPort }) => `port ${PublishedPort}`);
    for (const key of [...ports, ...container ? [`exec ${container}`] : []]) {
      found.set(key, [found.get(key) ?? [], Name].flat().join());
    }
  }
  return found;
}

Deno.test("no sequence of a deployer's requests changes what another's names and ports lead to", async () => {
  const accepted = new Map<string, number>();
  const request = fc.oneof(requestsOf("shop"), requestsOf("wiki"));
  const property = fc.asyncProperty(fc.array(request, { minLength: 30 }), async (requests) => {
    const made = await twoStacks();
    for (const { stack, verb, ...wish } of requests) {
      const [person, other] = [PEOPLE[stack], stack === "shop" ? "wiki" : "shop"];
      const before = possessions(made, other);
      const { ID, Version, Spec } = made.store.byName("service", `${stack}_${wish.key}`) ?? {};
      const back = `/services/${ID}/update?version=${Version?.Index}&rollback=previous`;
      const { status } = await (verb === "deploy" || !ID
        ? made.deploy(person, stack, wish)
        : verb === "remove"
        ? made.as(person)("DELETE", `/services/${ID}`)
        : made.as(person)("POST", back, Spec));
      if (status >= 300) {
        continue;
      }
      const what = `${stack}: ${ID ? verb : "create"}`;
      accepted.set(what, (accepted.get(what) ?? 0) + 1);
      const told = `${what} ${JSON.stringify(wish)}`;
      const [after, own] = [possessions(made, other), possessions(made, stack)];
      for (const [key, target] of before) {
        const isOutside = key.startsWith(other) && key.endsWith(OUTSIDE);
        // For a third party, a name that begins with a stack's name is that stack's.
        if (key.startsWith(`edge_proxy asks for ${stack}`)) {
          continue;
        }
        if (target.startsWith(other) || isOutside) {
          assert.equal(after.get(key), target, `${key}, after ${told}`);
        }
      }
      // Nor has the other stack taken a name in advance: each service finds its own key.
      for (const [key, target] of own) {
        const [, name] = new RegExp(`^${stack}_(\\S+) asks for \\1$`).exec(key) ?? [];
        if (name && !name.startsWith(other)) {
          assert.ok(target.startsWith(stack), `${key}: ${target}, after ${told}`);
        }
      }
    }
  });
  const seed = Number(Deno.env.get("FLEET_FUZZ_SEED") ?? 1);
  await fc.assert(property, { seed, numRuns: 25, endOnFailure: true });
  assert.equal(accepted.size, 8, `both deployers use all verbs: ${[...accepted]}`);
});

Deno.test("two apps with a db on one network each reach their own, and a proxy reaches the older", async () => {
  const made = await twoStacks();
  for (const [person, stack] of [["wanda", "wiki"], ["deployer", "shop"]] as const) {
    for (const key of ["cache", "worker"]) {
      assert.equal((await made.deploy(person, stack, { key, on: { "a-proxy": [] } })).status, 201);
    }
  }
  const resolve = resolver(made);
  const found = ["wiki_worker", "shop_worker", "edge_proxy"].map((one) => resolve(one, "cache"));
  assert.deepEqual(found, ["wiki_cache", "shop_cache", "wiki_cache"]);
});

Deno.test("an older service does not join a shared network on which a younger one has its key", async () => {
  const { deploy } = await twoStacks();
  await deploy("deployer", "shop", { key: "admin", on: { shop_default: [] } });
  await deploy("wanda", "wiki", { key: "admin", on: { "a-proxy": [] } });
  const { text } = await deploy("deployer", "shop", { key: "admin", on: { "a-proxy": [] } });
  assert.match(text, /name admin, which belongs to wiki_admin/);
});

Deno.test("a deployer's task cannot wait for another stack's port with mode=host", async () => {
  const { deploy, root } = await twoStacks();
  const wish = { key: "mail", on: {}, port: 993, mode: "host" };
  for (const key of ["mail", "spare"]) {
    assert.equal((await deploy("wanda", "wiki", { ...wish, key })).status, 201);
  }
  const { text } = await deploy("deployer", "shop", wish);
  assert.match(text, /port 993, which belongs to wiki_mail/);
  await root("POST", "/services/create", spec("shop", wish));
  assert.equal((await deploy("deployer", "shop", { ...wish, Hostname: "a" })).status, 200);
});

Deno.test("a deployer's own networks take any name, and a refusal names the owner", async () => {
  const { deploy } = await twoStacks();
  const said = async (wish: Omit<Wish, "key">) =>
    (await deploy("deployer", "shop", { key: "a", ...wish })).text;
  assert.match(
    await said({ on: { "a-proxy": ["pages"] } }),
    /name pages, which belongs to wiki_web/,
  );
  assert.match(await said({ on: {}, port: 2378 }), /that of the cluster's images/);
  assert.match(await said({ on: {}, container: "wiki-db" }), /belongs to the stack wiki/);
  assert.match(
    await said({ on: { "a-proxy": [] }, container: "wiki_db" }),
    /name wiki_db, which belongs to/,
  );
  assert.match(await said({ on: { "a-proxy": ["mail.example.test"] } }), /outside address on the/);
  assert.match(await said({ on: { shop_default: ["pages", "mail.example.test"] } }), /"ID"/);
});

Deno.test("a deployer's host name on a shared network is one that no other stack can want", async () => {
  const { deploy } = await twoStacks();
  const said = async (Hostname: string, network = "a-proxy") =>
    (await deploy("deployer", "shop", { key: "a", on: { [network]: [] }, Hostname })).text;
  for (const name of ["db", "db{{.Task.Slot}}", "shop{{.Service.Labels.x}}"]) {
    assert.match(await said(name), /host name .* begins? with shop-/, name);
  }
  assert.match(await said("shop.example.test"), /hostname: shop and domainname: example\.test/);
  assert.match(await said("mail.example.test"), /hostname: shop-mail and domainname: example/);
  const own = ["shop", "shop-{{.Task.Slot}}", "{{.Service.Name}}-{{.Task.Slot}}", "a{{.Task.ID}}"];
  for (const name of [...own, "{{.Node.Hostname}}", "{{ .Node.Hostname }}-{{.Task.Slot}}"]) {
    assert.doesNotMatch(await said(name), /may not/, name);
  }
  assert.doesNotMatch(await said("mail.example.test", "shop_default"), /may not/);
});

Deno.test("an administrator is warned of a host name that hides another stack's service", async () => {
  const { root } = await twoStacks();
  const warned = async (stack: string, wish: Wish) =>
    ((await root("POST", "/services/create", spec(stack, wish))).Warnings ?? []).join();
  const on = { "a-proxy": [] };
  assert.equal(await warned("blog", { key: "a", on, Hostname: "blog" }), "");
  assert.match(
    await warned("blog", { key: "db", on, Hostname: "db" }),
    /host name db of blog_db hides wiki_db from wiki_web/,
  );
  assert.equal(await warned("shop", { key: "db", on: { shop_default: [] } }), "");
  assert.match(await warned("shop", { key: "web", on }), /hides shop_db from shop_web/);
});

Deno.test("a deployer takes no name of a plain container on a shared network", async () => {
  const { deploy, store, write } = await twoStacks();
  const NetworksAttachments = [{
    NetworkID: store.byName("network", "a-proxy")!.ID,
    Aliases: ["id"],
  }];
  const { ServiceID: _, ...plain } = makeTask("plain", { Name: "vault", NetworksAttachments });
  write((tx) => tx.create("task", plain));
  for (
    const wish of [{ key: "vault", on: { "a-proxy": [] } }, { key: "a", on: { "a-proxy": ["id"] } }]
  ) {
    assert.match((await deploy("deployer", "shop", wish)).text, /belongs to the container vault/);
  }
});

Deno.test("a deployer takes neither the others' IPv6 addresses, nor priority on a host", async () => {
  const { as } = await world();
  const network = async (Subnet: string) =>
    (await as("deployer")("POST", "/networks/create", {
      ...{ Name: "shop_six", Driver: "overlay", Labels: { [STACK_LABEL]: "shop" } },
      ...{ EnableIPv6: true, IPAM: { Config: [{ Subnet }] } },
    })).status;
  const subnets = ["fd66::/16", "fd00::/16", "fd66:6c74:ae8::/48", "fd00:9::/64"];
  for (const [i, one] of subnets.entries()) {
    assert.equal(await network(one), i < 3 ? 403 : 201, one);
  }
  const limit = (Name: string, Hard: number) => ({ Ulimits: [{ Name, Hard, Soft: 0 }] });
  const refused = [limit("rtprio", 99), limit("rtprio", -1), limit("nice", 40), {
    OomScoreAdj: -1,
  }];
  const harmless = [limit("rtprio", 0), limit("memlock", -1), { OomScoreAdj: 500 }];
  for (const [i, container] of [...refused, ...harmless].entries()) {
    const body = withContainer(specOf(`shop_${i}`, "shop"), container);
    const { status, text } = await as("deployer")("POST", "/services/create", body);
    assert.equal(status, i < refused.length ? 403 : 201, text);
  }
});
