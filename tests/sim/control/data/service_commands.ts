/** What the simulated person does to services, and to the objects that services use. */
import { restartedSpec, restartOrder } from "@/src/model/services/restart.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { resumedSpec, stoppedSpec } from "@/src/model/services/stopped.ts";
import { mountsOf, type Program } from "./history.ts";
import * as specs from "./specs.ts";
import type { Step, World } from "./world.ts";

export function update(
  world: World,
  { ID: id, Version }: Service,
  spec: ServiceSpec,
  more: Partial<ControlArgs<"service.update">> = {},
): Promise<unknown> {
  return world.call("service.update", { id, version: Version.Index, spec, ...more });
}

const anyService = (world: World) => world.pick(world.all("service"));

/** A step that changes the spec of a replicated service. */
const changing = (
  weight: number,
  change: (spec: ServiceSpec, world: World) => ServiceSpec | undefined,
): Step => ({
  weight,
  methods: ["service.update"],
  run(world) {
    const service = world.pick(world.all("service").filter(({ Spec }) => Spec.Mode?.Replicated));
    return update(world, service, change(service.Spec, world) ?? service.Spec);
  },
});

function withLabels(spec: ServiceSpec, labels: Record<string, string>, isSet: boolean) {
  const others = Object.entries(spec.Labels ?? {}).filter(([key]) => !(key in labels));
  return { ...spec, Labels: { ...Object.fromEntries(others), ...(isSet ? labels : {}) } };
}

const freeName = (world: World) =>
  world.pick(specs.SERVICE_NAMES.filter((name) => !world.managers.truth.byName("service", name)));

export const createService = (world: World): Promise<unknown> =>
  world.call("service.create", { spec: specs.drawService(world, freeName(world)) });

function oneReplica(world: World, name: string, data: readonly string[]): ServiceSpec {
  const spec = { ...specs.drawService(world, name), Mode: { Replicated: { Replicas: 1 } } };
  return specs.withMounts(spec, data.map((each) => specs.mountOf(each)));
}

/** A secret's or a config's whole life, one command at a time. */
const fileStep = (kind: "secret" | "config"): Step => ({
  weight: 3,
  methods: [`${kind}.create`, `${kind}.update`, `${kind}.rotate`, `${kind}.remove`],
  async run(world) {
    const found = world.managers.truth.byName(kind, kind);
    const data = btoa(world.newName("text"));
    if (!found) {
      const { id } = await world.call(`${kind}.create`, { spec: { Name: kind, Data: data } });
      const service = anyService(world);
      const File = { Name: kind, UID: "0", GID: "0", Mode: 0o444 };
      const use = kind === "secret"
        ? { Secrets: [{ File, SecretID: id, SecretName: kind }] }
        : { Configs: [{ File, ConfigID: id, ConfigName: kind }] };
      if (world.chance(0.8)) await update(world, service, specs.withContainer(service.Spec, use));
      return;
    }
    const [id, version] = [found.ID, found.Version.Index];
    if (world.chance(0.6)) await world.call(`${kind}.rotate`, { id, version, data, except: [] });
    else if (world.chance(0.5)) await world.call(`${kind}.remove`, { id });
    else {
      const spec = { ...found.Spec, Labels: { note: data } };
      await world.call(`${kind}.update`, { id, version, spec });
    }
  },
});

export const SERVICE_COMMANDS: Readonly<Record<string, Step>> = {
  "create": { weight: 3, methods: ["service.create"], run: createService },
  "remove": {
    weight: 1,
    methods: ["service.remove"],
    run: (world) => world.call("service.remove", { id: anyService(world).ID }),
  },
  "create again": {
    weight: 2,
    async run(world) {
      const { ID: id, Spec: spec } = anyService(world);
      await world.call("service.remove", { id });
      await world.call("service.create", { spec });
    },
  },
  "deploy a pair": {
    weight: 1,
    async run(world) {
      const shared = world.newName(world.pick(["shared", "shared", "/srv/shared"]));
      for (let i = 0; i < 2; i++) {
        await world.call("service.create", { spec: oneReplica(world, freeName(world), [shared]) });
      }
    },
  },
  "fill and deploy": {
    weight: 1,
    async run(world) {
      const service = freeName(world);
      const { name: machine, disk } = world.pick(world.machines);
      const name = world.newName(world.pick(["made", "made", "/srv/made"]));
      const nowMs = world.time.now();
      const person: Program = {
        ...{ service: "", slot: "a person", machine, rounds: 0 },
        ...{ createdMs: nowMs, startedMs: nowMs, endedMs: nowMs },
        dirs: new Map([[name, disk.ensureDir(name)]]),
      };
      world.trace(`a person fills ${name} on ${machine}`);
      world.onStart(person);
      disk.write([person]);
      await world.call("service.create", { spec: oneReplica(world, service, [name]) });
    },
  },
  "restart": {
    weight: 5,
    run(world) {
      const service = anyService(world);
      const order = restartOrder(service.Spec);
      return update(world, service, restartedSpec(service.Spec, undefined), { order });
    },
  },
  "image": {
    weight: 5,
    run(world) {
      const service = anyService(world);
      const Image = world.pick(specs.IMAGES);
      return update(world, service, specs.withContainer(service.Spec, { Image }));
    },
  },
  "rollback": {
    weight: 2,
    run(world) {
      const service = anyService(world);
      return update(world, service, service.Spec, { rollback: "previous" });
    },
  },
  "constraints": changing(2, (spec, w) => specs.withConstraints(spec, specs.drawConstraints(w))),
  "mounts": changing(2, (spec, world) => {
    const mounts = spec.TaskTemplate?.ContainerSpec?.Mounts ?? [];
    if (world.chance(0.6)) {
      return specs.withMounts(spec, [...mounts, specs.drawMount(world, spec.Name!)]);
    }
    const gone = world.pick(mounts);
    return specs.withMounts(spec, mounts.filter((mount) => mount !== gone));
  }),
  "stop or start": changing(3, (spec) => resumedSpec(spec) ?? stoppedSpec(spec)),
  "scale": changing(3, (spec, world) => ({
    ...spec,
    Mode: { Replicated: { Replicas: world.chance(0.1) ? 0 : specs.drawReplicas(world) } },
  })),
  "order": changing(1, (spec, world) => ({ ...spec, UpdateConfig: specs.drawUpdateConfig(world) })),
  "policy label": changing(1, (spec, world) => {
    const label = { "fleet.volumes": world.pick(["stay", "anywhere"]) };
    return withLabels(spec, label, world.chance(0.7));
  }),
  "shared label": changing(0.5, (spec, world) => {
    const label = { "fleet.volumes.shared": world.pick(mountsOf(spec.TaskTemplate)).name };
    return withLabels(spec, label, world.chance(0.7));
  }),
  "scale by load": changing(1.5, (spec, world) => {
    world.memoryInUse = world.pick([0.1, 0.9, 0.9]) * specs.MEMORY_LIMIT;
    return withLabels(spec, {
      "fleet.replicas.max": "4",
      "fleet.target.memory": "50%",
      "fleet.replicas.cooldown": "10s",
    }, world.chance(0.8));
  }),
  "secret": fileStep("secret"),
  "config": fileStep("config"),
};
