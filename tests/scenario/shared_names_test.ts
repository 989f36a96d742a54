/** No deployer changes what the names and ports of another's stack lead to. */
import assert from "node:assert/strict";
import fc from "fast-check";
import { serviceOf } from "../../src/core/dispatcher/network_assignments.ts";
import { nameTable } from "../../src/core/network/names/name_table.ts";
import { NameIndex } from "../../src/core/network/names/names.ts";
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import { CONTAINER_NAME_LABEL } from "../../src/model/compose_labels.ts";
import type { EndpointAssignment, ServiceAssignment } from "../../src/model/session.ts";
import { specOf, withContainer, world } from "./accounts_world.ts";

interface Wish {
  readonly key: string;
  /** The further aliases on each network. */
  readonly on: Readonly<Record<string, readonly string[]>>;
  readonly Hostname?: string | undefined;
  readonly container?: string | undefined;
  readonly port?: number | undefined;
}

function spec(stack: string, { key, on, Hostname, container, port }: Wish) {
  const Labels = container ? { [CONTAINER_NAME_LABEL]: container } : {};
  const { TaskTemplate, ...rest } = specOf(`${stack}_${key}`, stack, { Hostname, Labels });
  const Networks = Object.entries(on).map(([Target, more]) => ({
    Target,
    Aliases: [key, ...more],
  }));
  const Ports = port ? [{ PublishedPort: port, TargetPort: 80 }] : [];
  return { ...rest, TaskTemplate: { ...TaskTemplate, Networks }, EndpointSpec: { Ports } };
}

/** A proxy joins a common network, and one network of each app. `a-proxy` sorts first. */
async function twoStacks() {
  const made = await world();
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
    { key: "api", on: { wiki_front: ["search"], wiki_default: [] }, Hostname: "finder" },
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
    // The managers of this test have no clock, and keep their services in the order of creation.
    const item = serviceOf(store, { ...stored, CreatedAt: `${1000 + i}` }, () => true);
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
    const answer = index.answer(endpoints.get(asker)!.addresses[0]!.address, { name, type: "A" });
    return answer.kind === "addresses"
      ? answer.addresses.map((one) => owners.get(one)).join()
      : answer.kind;
  };
}

const OUTSIDE = ["api.example.test", "tasks.db", "db.wiki_default"];
const PUBLIC = ["web", "api", "pages", "search", "finder", "wiki_web", "wiki_api", "tasks.web"];
const PRIVATE = ["db", "postgres", "wiki_db"];

Deno.test("no sequence of a deployer's requests changes what another's names and ports lead to", async () => {
  const name = fc.constantFrom(...OUTSIDE, ...PUBLIC, ...PRIVATE, "PAGES", "book", "mine");
  const maybe = <T>(one: fc.Arbitrary<T>) => fc.option(one, { nil: undefined, freq: 2 });
  const wish = fc.record({
    key: fc.constantFrom("web", "db", "api", "pages", "finder", "wiki_db", "postgres", "app"),
    on: fc.dictionary(
      fc.constantFrom("a-proxy", "shop_front", "shop_default", "wiki_default"),
      fc.array(name, { maxLength: 1 }),
      { minKeys: 1, maxKeys: 2 },
    ),
    Hostname: maybe(name),
    container: maybe(name),
    port: maybe(fc.constantFrom(8080, 8081)),
  });
  let accepted = 0;
  const property = fc.asyncProperty(fc.array(wish, { minLength: 12 }), async (wishes) => {
    const made = await twoStacks();
    const seen = () => {
      const [resolve, services] = [resolver(made), [...made.store.all("service")]];
      const having = (text: string) =>
        services.filter(({ Spec }) => JSON.stringify(Spec).includes(text)).map(({ ID }) => ID);
      return [
        ...[...OUTSIDE, ...PUBLIC, ...PRIVATE].map((one) => `${one} ${resolve("wiki_web", one)}`),
        ...[OUTSIDE[0]!, ...PUBLIC].map((one) => `proxy: ${one} ${resolve("edge_proxy", one)}`),
        ...["8080", `${CONTAINER_NAME_LABEL}":"book"`].map((text) => having(text).join()),
      ];
    };
    const before = seen();
    for (const one of wishes) {
      if ((await made.deploy("deployer", "shop", one)).status < 300) accepted++;
      assert.deepEqual(seen(), before);
    }
  });
  await fc.assert(property, { seed: Number(Deno.env.get("FLEET_FUZZ_SEED") ?? 1), numRuns: 40 });
  assert.ok(accepted > 50, `only ${accepted} requests were accepted`);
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
  for (const Hostname of ["mail.example.test", "{{.Service.Labels.x}}"]) {
    assert.match(await said({ on: { "a-proxy": [] }, Hostname }), /outside address on the shared/);
  }
  assert.match(await said({ on: { shop_default: ["pages", "mail.example.test"] } }), /"ID"/);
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
