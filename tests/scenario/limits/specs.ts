/** The largest specs of services. */
import assert from "node:assert/strict";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { SECRET_ENV_LABEL } from "@/src/model/access/hidden_values.ts";
import { CONTAINER_NAME_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { specOf, world } from "../access/accounts_world.ts";
import { entries, type Limit, many } from "./meter.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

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
  "parts in a name": [
    200_000,
    (n) => inContainer({ Labels: { [CONTAINER_NAME_LABEL]: "a-".repeat(n) } }),
  ],
  "entries for one network": [
    12_000,
    (n) => inTask({ Networks: many(n, (i) => ({ Target: "proxy", Aliases: [`a${i}`] })) }),
  ],
  "spaces in a constraint": [
    300_000,
    (n) => inTask({ Placement: { Constraints: [`node.labels.a==b${" ".repeat(n)}c`] } }),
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

const OF_ONE_SERVICE: Record<string, Limit> = Object.fromEntries(
  Object.entries(SPECS).map((
    [name, [most, make]],
  ) => [`a service with the most ${name}`, [most, async (count) => {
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
  }]]),
);

/** The last of eight services is compared with the ports of all others. */
const besideOthers = (
  most: number,
  make: (count: number, k: number) => object,
): Limit => [most, async (count) => {
  const { as, write } = await world();
  const Description = { Hostname: "h1", Levels: OWN_LEVELS };
  write((tx) => tx.update("node", { ...tx.get("node", "node1")!, Description }));
  const create = async (k: number) => {
    const spec = { ...make(count, k), Name: `shop_${k}` };
    const { status, text } = await as("deployer")("POST", "/services/create", spec);
    assert.equal(status, 201, text.slice(0, 300));
  };
  for (let k = 1; k < 8; k++) await create(k);
  return { create: () => create(8) };
}];

export const SPEC_LIMITS: Record<string, Limit> = {
  ...OF_ONE_SERVICE,
  "services that publish most ports": besideOthers(6_000, (n, k) => ({
    ...inContainer({}),
    EndpointSpec: { Ports: many(n, (i) => ({ PublishedPort: 6_000 * k + i, TargetPort: 80 })) },
  })),
  "services with one port at the most addresses": besideOthers(16_000, (n, k) => ({
    ...inContainer({
      Labels: { "fleet.ports": many(n, (i) => `127.${k}.${i >> 8}.${i & 255}:81:80`).join() },
    }),
    EndpointSpec: { Ports: [{ PublishedPort: 81, TargetPort: 80 }] },
  })),
};
