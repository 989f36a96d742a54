/**
 * The worst input within each limit of docs/reference.md that an account can reach. Work must grow in
 * proportion, and one request must leave the agent time for its heartbeats. The tests count the
 * processor time of their thread, so a busy machine changes little.
 */
import assert from "node:assert/strict";
import process from "node:process";
import { STACK_LABEL } from "../../src/core/stack/naming.ts";
import { SECRET_ENV_LABEL } from "../../src/model/hidden_values.ts";
import { specOf, world } from "./accounts_world.ts";
import { STACK, World } from "./stacks/world.ts";

/** A quarter of the input needs a quarter of the time, and a sixteenth if the work is quadratic. */
const MAX_GROWTH = 9;
/** Shorter times are mostly noise. */
const NOISE_MS = 400;
/** A node is down after 15 s without a heartbeat. */
const MAX_MS = 4_000;

const cpuMs = () => process.threadCpuUsage().user / 1_000;
const many = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));
const entries = (count: number, key: (i: number) => string, value = "1") =>
  Object.fromEntries(many(count, (i) => [key(i), value]));

type Requests = Record<string, () => Promise<unknown>>;

async function checkGrowth(most: number, begin: (count: number) => Promise<Requests>) {
  const timesOf = async (count: number) => {
    const times = new Map<string, number>();
    for (const [name, request] of Object.entries(await begin(count))) {
      const beganMs = cpuMs();
      await request();
      times.set(name, Math.round(cpuMs() - beganMs));
    }
    return times;
  };
  const [quarter, whole] = [await timesOf(Math.ceil(most / 4)), await timesOf(most)];
  for (const [name, ms] of whole) {
    const limitMs = Math.min(MAX_MS, NOISE_MS + MAX_GROWTH * quarter.get(name)!);
    assert.ok(ms <= limitMs, `${name}: ${quarter.get(name)} ms for a quarter, ${ms} ms for all`);
  }
}

const inContainer = (container: Record<string, unknown>) => specOf("shop_web", "shop", container);
const inTask = (task: object) => {
  const spec = inContainer({});
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ...task } };
};
const labelled = (Labels: object) => ({
  ...inContainer({}),
  Labels: { ...Labels, [STACK_LABEL]: "shop" },
});
const LOGIN = `$2y$05$${"a".repeat(53)}`;

/** A service's spec and its previous one must fit in one change of 1.5 MiB. */
const SPECS: Record<string, [most: number, make: (count: number) => object]> = {
  "secret variables": [24_000, (n) =>
    inContainer({
      Env: many(n, (i) => `V${i}=1`),
      Labels: { [SECRET_ENV_LABEL]: many(n, (i) => `V${i}`).join() },
    })],
  "labels": [32_000, (n) => labelled(entries(n, (i) => `l${i}`))],
  "labels that look like fleet's": [20_000, (n) => labelled(entries(n, (i) => `fleet.l${i}`))],
  "volumes": [6_000, (n) =>
    inContainer({
      Mounts: many(n, (i) => ({ Type: "volume", Source: `shop_${i}`, Target: `/${i}` })),
    })],
  "aliases": [
    40_000,
    (n) => inTask({ Networks: [{ Target: "proxy", Aliases: many(n, (i) => `a${i}`) }] }),
  ],
  "constraints": [
    20_000,
    (n) => inTask({ Placement: { Constraints: many(n, (i) => `node.labels.a${i}!=b`) } }),
  ],
  "published ports": [4_000, (n) => ({
    ...inContainer({}),
    EndpointSpec: { Ports: many(n, (i) => ({ PublishedPort: 10_000 + 2 * i, TargetPort: 80 })) },
  })],
  "domains with long paths and allowed addresses": [100, (n) =>
    labelled({
      "fleet.domain": many(n, (i) =>
        [`a.lan/${i}${"x".repeat(1_000)}`, ...many(100, (k) => `allow=10.0.0.${k}`)].join())
        .join(" "),
    })],
  "logins": [4_096, (n) =>
    labelled({
      "fleet.domain": "a.lan",
      "fleet.domain.logins": many(n, (i) => `u${i}:${LOGIN}`).join(" "),
    })],
  "routers of Traefik": [100, (n) =>
    labelled({
      ...Object.fromEntries(many(2 * n, (i) => [
        `traefik.http.routers.r${i}.rule`,
        `Host(\`h${i >> 1}.lan\`)`,
      ])),
      ...entries(8 * n, (i) => `traefik.http.services.s.l${i}`),
    })],
};

for (const [name, [most, make]] of Object.entries(SPECS)) {
  Deno.test(`a service with the most ${name} stalls no manager`, () =>
    checkGrowth(most, async (count) => {
      const { as, root, service } = await world();
      await root("POST", "/networks/create", { Name: "proxy", Driver: "overlay" });
      const ask = (who: string, method: string, path: () => string, body?: object) => async () => {
        const { status, text } = await as(who)(method, path(), body);
        assert.ok(status < 300, text.slice(0, 300));
      };
      const spec = make(count) as ReturnType<typeof inContainer>;
      const next = { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: 1 } };
      const update = () => `/services/shop_web/update?version=${service("shop_web").Version.Index}`;
      const twin = { ...spec, Name: "shop_twin", Labels: inContainer({}).Labels, EndpointSpec: {} };
      return {
        create: ask("deployer", "POST", () => "/services/create", spec),
        update: ask("deployer", "POST", update, next),
        twin: ask("deployer", "POST", () => "/services/create", twin),
        ...Object.fromEntries(["/services", "/fleet/problems", "/fleet/domains"].map((path) => [
          path,
          ask("viewer", "GET", () => path),
        ])),
      };
    }));
}

const service = (more: object) => ({ image: "app:1", ...more });
const chain = (count: number) => ({
  services: Object.fromEntries(many(count, (i) => [
    `s${i}`,
    service({ depends_on: i > 0 ? [`s${i - 1}`] : [], volumes: ["data:/data"], command: `${i}` }),
  ])),
  volumes: { data: {} },
});
const FILES: Record<string, [most: number, make: (count: number) => object]> = {
  "services": [250, chain],
  "ports": [
    32_768,
    (n) => ({ services: { web: service({ ports: [`20000-${19_999 + n}:20000-${19_999 + n}`] }) } }),
  ],
  "variables": [
    24_000,
    (n) => ({ services: { web: service({ environment: entries(n, (i) => `V${i}`) }) } }),
  ],
  "configs": [2_000, (n) => ({
    services: { web: service({ configs: many(n, (i) => `c${i}`) }) },
    configs: Object.fromEntries(many(n, (i) => [`c${i}`, { content: `${i}` }])),
  })],
};

for (const [name, [most, make]] of Object.entries(FILES)) {
  Deno.test(`a stack with the most ${name} stalls no manager`, async () => {
    await using worlds = new AsyncDisposableStack();
    await checkGrowth(most, async (count) => {
      const made = worlds.use(new World());
      const File = JSON.stringify(make(count));
      return {
        deploy: () => made.deploy({ File }, "dora"),
        again: () => made.deploy({ File }, "dora"),
        plan: () => made.ask("POST", `${STACK}/plan`, { File }, "dora"),
        problems: () => made.ask("GET", "/fleet/problems", undefined, "dora"),
        down: () => made.ask("POST", `${STACK}/down`, {}, "dora"),
      };
    });
  });
}

Deno.test("a deployer's stack has fewer services than an administrator's", async () => {
  await using made = new World();
  const refused = made.deploy({ File: JSON.stringify(chain(251)) }, "dora");
  await assert.rejects(refused, /shop has more than 250 services: split it/);
});
