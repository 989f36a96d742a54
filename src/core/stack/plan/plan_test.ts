import { deepStrictEqual, strictEqual } from "node:assert/strict";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { desiredStack } from "../convert/desired.ts";
import { loadStack } from "../load/load.ts";
import { specDifferences } from "./differences.ts";
import { type FileStep, type ObservedStack, planStack, type ResolveImage } from "./plan.ts";
import { planLines } from "./plan_text.ts";
import { resumedSpec, withStop } from "../../../model/services/stopped.ts";

async function desired(text: string) {
  const { file } = await loadStack([{ name: "a.yml", text }], {
    places: { folder: "/work", home: "/root" },
    lookup: () => undefined,
    readText: () => Promise.reject(new Error("no file")),
  });
  return desiredStack("shop", file);
}

/**
 * Returns the stack as the cluster would report it after creating `services`, with three tasks for
 * each service.
 */
function deployed(
  services: readonly ServiceSpec[],
  files: Readonly<Record<string, FileStep>> = {},
): ObservedStack {
  return {
    services: services.map((spec, i) => ({
      ID: `service${i}`,
      Version: { Index: 1 },
      // As the API returns it: with ids instead of names, and with defaults written out.
      Spec: {
        ...spec,
        Mode: spec.Mode?.Replicated
          ? { Replicated: { Replicas: 1, ...spec.Mode.Replicated } }
          : spec.Mode!,
        TaskTemplate: {
          ...spec.TaskTemplate,
          Networks: (spec.TaskTemplate?.Networks ?? []).map((one) => ({
            ...one,
            Target: `id-${one.Target}`,
          })),
          Runtime: "container",
        },
      },
      tasks: 3,
    })),
    networks: new Set(["shop_default"]),
    networkNames: new Map([["id-shop_default", "shop_default"], ["id-shop_back", "shop_back"]]),
    files: new Map(Object.entries(files)),
    fileIds: new Map([["secret shop_s", "new"]]),
  };
}

const BASE = `services:
  web: {image: "nginx:1", environment: {A: "1"}, deploy: {replicas: 3}}
  db: {image: postgres}
`;

/** The plan with its values, as `--show-values` prints it. */
async function lines(
  before: string,
  after: string,
  options: { prune?: boolean; resolve?: ResolveImage; files?: Record<string, FileStep> } = {},
): Promise<string[]> {
  const observed = deployed((await desired(before)).services, options.files);
  const plan = planStack(await desired(after), observed, options.resolve ?? "never");
  const services = plan.services.map((service) => ({
    ...service,
    changes: service.changes.map((change) => change.withValues ?? change),
  }));
  return planLines({ ...plan, services }, options.prune === true);
}

Deno.test("the plan shows only the changed entries of a list, and only the changed part of a long text", async () => {
  const env = (...entries: string[]) =>
    `services: {web: {image: x, environment: ${JSON.stringify(entries)}}}`;
  const many = Array.from({ length: 30 }, (_, i) => `V${i}=${"x".repeat(20)}`);
  const change = async (before: string, after: string) => (await lines(before, after)).at(-1);
  strictEqual(await change(env(...many), env(...many, "NEW=1")), "    Env: + NEW=1");
  strictEqual(await change(env(...many, "OLD=1"), env(...many)), "    Env: - OLD=1");
  strictEqual(
    await change(env("A=1", "B=2", ...many), env("A=2", "B=3", ...many)),
    "    Env: A=1, B=2 -> A=2, B=3",
  );
  const long = "y".repeat(200);
  const text = await change(env(`URL=${long}1${long}`), env(`URL=${long}2${long}`));
  strictEqual(/1.* -> .*2/.test(text!) && text!.length < 200, true, text);
});

Deno.test("an image that was changed by hand is reset, and the plan shows this", async () => {
  const observed = deployed((await desired(BASE)).services);
  const byHand = {
    ...observed,
    services: observed.services.map((service) => {
      const spec = structuredClone(service.Spec) as ServiceSpec & {
        TaskTemplate: { ContainerSpec: { Image: string } };
      };
      if (spec.Name === "shop_web") spec.TaskTemplate.ContainerSpec.Image = "nginx:2@sha256:abc";
      return { ...service, Spec: spec };
    }),
  };
  for (const resolve of ["always", "changed", "never"] as const) {
    const plan = planStack(await desired(BASE), byHand, resolve);
    const web = plan.services.find(({ name }) => name === "shop_web")!;
    strictEqual(web.asItRuns, undefined);
    strictEqual(web.resolveImage, resolve !== "never");
    deepStrictEqual(planLines(plan, false).slice(-2), [
      "service shop_web: replaces 3 tasks because of image",
      "    image: nginx:2 -> nginx:1",
    ]);
  }
});

Deno.test("the same file again changes nothing", async () => {
  const observed = deployed((await desired(BASE)).services);
  const plan = planStack(await desired(BASE), observed, "changed");
  deepStrictEqual(planLines(plan, true), [
    "service shop_db: no change",
    "service shop_web: no change",
  ]);
});

Deno.test("a difference shows whether it replaces tasks, how many, and why", async () => {
  deepStrictEqual(await lines(BASE, BASE.replace('A: "1"', 'A: "2"')), [
    "service shop_db: no change",
    "service shop_web: replaces 3 tasks because of Env",
    "    Env: A=1 -> A=2",
  ]);
  deepStrictEqual(await lines(BASE, BASE.replace("replicas: 3", "replicas: 5, labels: {a: b}")), [
    "service shop_db: no change",
    "service shop_web: changes in place",
    "    Labels.a: b",
    "    Mode: 3 replicas -> 5 replicas",
  ]);
  // Changing a container label replaces tasks, unlike changing a service label.
  deepStrictEqual(await lines(BASE, BASE.replace("replicas: 3}", "replicas: 3}, labels: {a: b}")), [
    "service shop_db: no change",
    "service shop_web: replaces 3 tasks because of ContainerSpec.Labels.a",
    "    ContainerSpec.Labels.a: b",
  ]);
  deepStrictEqual(
    await lines(BASE, BASE.replace("image: postgres", "image: postgres, ports: ['1:2']")),
    [
      "service shop_db: replaces 3 tasks because of ports",
      "    ports: + 1:2/tcp",
      "service shop_web: no change",
    ],
  );
});

/** The lines of the changed fields, if the keys of a service change from `before` to `after`. */
async function fieldLines(before: string, after: string): Promise<string[]> {
  const file = (keys: string) =>
    `x-fleet-rules: compose
services: {web: {image: x, ${keys}}}
networks: {back: }
volumes: {data: }
secrets: {s: {external: true}}`;
  const all = await lines(file(before), file(after));
  return all.filter((line) => /^ +\S+: /.test(line)).map((line) => line.trim());
}

Deno.test("common changes read as in a compose file", async () => {
  const cases: [before: string, after: string, ...expected: string[]][] = [
    ["ports: ['80:80']", "ports: ['8080:80']", "ports: 80:80/tcp -> 8080:80/tcp"],
    ["", "ports: ['53/udp', '70-79:80-89']", "ports: + 53/udp, + 70-79:80-89/tcp"],
    ["ports: ['1:2']", "ports: ['127.0.0.1:1:2']", "ports: 1:2/tcp -> 127.0.0.1:1:2/tcp"],
    ["ports: ['[::1]:1:2']", "ports: ['[::1]:3:2']", "ports: [::1]:1:2/tcp -> [::1]:3:2/tcp"],
    [
      "ports: ['1:2']",
      "ports: [{published: 1, target: 2, mode: host}]",
      "ports: 1:2/tcp -> 1:2/tcp (mode: host)",
    ],
    ["volumes: ['/a:/b']", "volumes: ['/a:/b:ro']", "volumes: /a:/b -> /a:/b:ro"],
    ["", "volumes: ['data:/d'], tmpfs: [/t]", "volumes: + shop_data:/d, + /t (type: tmpfs)"],
    [
      "",
      "healthcheck: {test: curl -f localhost, interval: 90s}",
      "healthcheck.test: curl -f localhost",
      "healthcheck.interval: 1m30s",
    ],
    [
      "healthcheck: {test: [CMD, a], retries: 2}",
      "healthcheck: {test: [CMD, a, b]}",
      "healthcheck.retries: 2 -> (nothing)",
      'healthcheck.test: ["CMD", "a"] -> ["CMD", "a", "b"]',
    ],
    [
      "",
      "mem_limit: 512m, cpus: 0.5",
      "deploy.resources.limits.cpus: 0.5",
      "deploy.resources.limits.memory: 512M",
    ],
    ["mem_limit: 1g", "mem_limit: 1500m", "deploy.resources.limits.memory: 1G -> 1500M"],
    ["", "networks: [default, back]", "networks: + shop_back"],
    [
      "networks: [back]",
      "networks: {back: {aliases: [www]}}",
      "networks: shop_back -> shop_back (aliases: www)",
    ],
    ["restart: 'no'", "restart: always", "restart: no -> always"],
    ["restart: always", "restart: unless-stopped", "restart: always -> unless-stopped"],
    ["restart: always", "restart: 'on-failure:3'", "restart: always -> on-failure:3"],
    ["command: run -v", "command: [run, a b]", "command: run -v -> run 'a b'"],
    ["", "secrets: [s]", "secrets: + s"],
    ["", "ulimits: {nofile: {soft: 1, hard: 2}}", "ulimits: + nofile (soft: 1, hard: 2)"],
    ["", "stop_grace_period: 1m", "stop_grace_period: 1m0s"],
  ];
  for (const [before, after, ...expected] of cases) {
    deepStrictEqual(await fieldLines(before, after), expected);
  }
});

Deno.test("a change that the short form cannot show keeps the API's form", async () => {
  const mount = (more: string) => `volumes: [{type: bind, source: /a, target: /b, ${more}}]`;
  const [line = ""] = await fieldLines(mount(""), mount("consistency: cached"));
  strictEqual(/^Mounts: .*"Consistency":"cached"/.test(line), true, line);
});

Deno.test("the API's fields of a change keep their names and values", async () => {
  const file = (port: number) => `services: {web: {image: x, ports: ['${port}:2']}}`;
  const plan = planStack(
    await desired(file(3)),
    deployed((await desired(file(1))).services),
    "never",
  );
  const { field, after } = plan.services[0]!.changes[0]!;
  deepStrictEqual([field, JSON.parse(after).PublishedPort], ["EndpointSpec.Ports", 3]);
});

Deno.test("new and removed services, networks and files are listed", async () => {
  const after = `services:
  web: {image: "nginx:1", environment: {A: "1"}, deploy: {replicas: 3}}
  new: {image: x, networks: [back], configs: [c]}
networks: {back: }
configs: {c: {content: hello}}
`;
  deepStrictEqual(await lines(BASE, after), [
    "network shop_back: is created",
    "config shop_c: is created",
    "service shop_new: is created",
    "service shop_web: no change",
    "service shop_db: is not in the file and stays; --prune removes it",
  ]);
  strictEqual((await lines(BASE, after, { prune: true })).at(-1), "service shop_db: is removed");
});

Deno.test("a secret with new content replaces the tasks that use it", async () => {
  const text =
    "services: {web: {image: x, secrets: [s]}, db: {image: x}}\nsecrets: {s: {content: b}}";
  deepStrictEqual(await lines(text, text, { files: { "secret shop_s": "rotate" } }), [
    "secret shop_s: gets a new version",
    "service shop_db: no change",
    "service shop_web: replaces 3 tasks because of secret shop_s",
    "    secret shop_s: new content",
  ]);
});

Deno.test("an image keeps its digest unless it changed, or the registry must be asked", async () => {
  const specs = (await desired(BASE)).services;
  const pinned = specs.map((spec): ServiceSpec => ({
    ...spec,
    TaskTemplate: {
      ...spec.TaskTemplate,
      ForceUpdate: 4,
      ContainerSpec: {
        ...spec.TaskTemplate?.ContainerSpec,
        Image: `${spec.TaskTemplate?.ContainerSpec?.Image}@sha256:${"0".repeat(64)}`,
      },
      Placement: { Platforms: [{ OS: "linux" }] },
    },
  }));
  const changed = await desired(BASE.replace("nginx:1", "nginx:2"));
  const steps = (resolve: ResolveImage) =>
    planStack(changed, deployed(pinned), resolve).services.map((service) => [
      service.name,
      service.step,
      service.resolveImage,
      service.spec.TaskTemplate?.ContainerSpec?.Image?.includes("@"),
      service.spec.TaskTemplate?.ForceUpdate,
    ]);
  deepStrictEqual(steps("changed"), [
    ["shop_db", "none", false, true, 4],
    ["shop_web", "update", true, false, 4],
  ]);
  deepStrictEqual(steps("never"), [
    ["shop_db", "none", false, true, 4],
    ["shop_web", "update", false, false, 4],
  ]);
  strictEqual(steps("always")[0]![2], true);
});

Deno.test("a service that was rolled back to an old version of a secret gets the current one again", async () => {
  const text = "services: {web: {image: x, secrets: [s]}}\nsecrets: {s: {content: b}}";
  const wanted = await desired(text);
  const withId = (SecretID: string) =>
    wanted.services.map((spec): ServiceSpec => ({
      ...spec,
      TaskTemplate: {
        ...spec.TaskTemplate,
        ContainerSpec: {
          ...spec.TaskTemplate?.ContainerSpec,
          Secrets: (spec.TaskTemplate?.ContainerSpec?.Secrets ?? []).map((use) => ({
            ...use,
            SecretID,
          })),
        },
      },
    }));
  const linesWith = (id: string) =>
    planLines(planStack(wanted, deployed(withId(id), { "secret shop_s": "none" }), "never"), false);
  deepStrictEqual(linesWith("new"), ["service shop_web: no change"]);
  strictEqual(linesWith("old")[0], "service shop_web: replaces 3 tasks because of secrets");
});

Deno.test("a deployment leaves the replicas of a service that scales by its load", async () => {
  const file = `services:
  web:
    image: nginx:1
    deploy:
      replicas: 2
      labels: {fleet.replicas.max: "10", fleet.target.cpu: "60%"}
`;
  const stack = await desired(file);
  const grown = stack.services.map((spec) => ({ ...spec, Mode: { Replicated: { Replicas: 7 } } }));
  const [plan] = planStack(stack, deployed(grown), "changed").services;
  deepStrictEqual([plan?.step, plan?.changes, plan?.spec.Mode?.Replicated?.Replicas], [
    "none",
    [],
    7,
  ]);
});

Deno.test("a deployment with a mark removes only services with this mark", async () => {
  const mark = { "io.fleet.repo": "home" };
  const before = deployed((await desired(BASE)).services);
  const after = await desired('services: {web: {image: "nginx:1"}}');
  const first = planStack(after, before, "never", mark);
  deepStrictEqual(first.gone, [], "shop_db ran before");
  deepStrictEqual(first.services[0]!.spec.Labels?.["io.fleet.repo"], "home");
  const marked = planStack(await desired(BASE), before, "never", mark);
  const next = planStack(after, deployed(marked.services.map(({ spec }) => spec)), "never", mark);
  deepStrictEqual(next.gone.map(({ Spec }) => Spec.Name), ["shop_db"]);
});

Deno.test("the replicas of a run by swarm-cronjob's labels do not count as a change by hand", async () => {
  const text = (image: string, label = "swarm.cronjob.enable") =>
    `services: {web: {image: "${image}", deploy: {replicas: 0, labels: {${label}: "true"}}}}`;
  const { services } = await desired(text("x:1"));
  const Mode = { Replicated: { Replicas: 1 } };
  const ran = deployed(services.map((spec) => ({ ...spec, Mode })));
  deepStrictEqual(planLines(planStack(await desired(text("x:1")), ran, "never"), true), [
    "service shop_web: no change",
  ]);
  // Deploying a scheduled service does not start a run. An update therefore sets the replicas to 0,
  // as the compose file says.
  const [next] = planStack(await desired(text("x:2")), ran, "never").services;
  deepStrictEqual([next!.step, next!.spec.Mode], ["update", { Replicated: { Replicas: 0 } }]);
  const other = planStack(await desired(text("x:1", "other")), ran, "never");
  strictEqual(planLines(other, false).some((line) => /1 replicas/.test(line)), true);
});

Deno.test("a stopped service gets the file's changes, and stays stopped", async () => {
  const observed = deployed((await desired(BASE)).services.map(withStop));
  const plan = async (text: string) => planStack(await desired(text), observed, "never").services;
  deepStrictEqual((await plan(BASE)).map(({ step }) => step), ["none", "none"]);
  const changed = await plan(
    BASE.replace("nginx:1", "nginx:2").replace("replicas: 3", "replicas: 5"),
  );
  const { spec } = changed.find(({ name }) => name === "shop_web")!;
  strictEqual(spec.TaskTemplate?.ContainerSpec?.Image, "nginx:2");
  strictEqual(spec.Mode?.Replicated?.Replicas, 0);
  strictEqual(resumedSpec(spec)?.Mode?.Replicated?.Replicas, 5);
});

Deno.test("a new tag is one line without digests, and a new digest is shown short", async () => {
  const pinned = async (image: string, digit: string) => {
    const [spec] = (await desired(`services: {web: {image: "${image}"}}`)).services;
    const task = spec!.TaskTemplate!;
    const ContainerSpec = { ...task.ContainerSpec, Image: `${image}@sha256:${digit.repeat(64)}` };
    return { ...spec, TaskTemplate: { ...task, ContainerSpec } };
  };
  const shown = async (image: string) =>
    specDifferences(await pinned("web:1", "a"), await pinned(image, "b"))
      .flatMap((change) => change.inFile ?? [change])
      .map(({ field, before, after }) => `${field}: ${before} -> ${after}`);
  deepStrictEqual(new Set(await shown("web:2")), new Set(["image: web:1 -> web:2"]));
  deepStrictEqual(await shown("web:1"), [
    "image: web:1@sha256:aaaaaaaaaaaa -> web:1@sha256:bbbbbbbbbbbb",
  ]);
});
