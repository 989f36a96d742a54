/** What the simulated person does to volumes and folders, with the calls that the API makes. */
import { FleetError } from "@/src/base/errors.ts";
import { copiedSetOf, sourcesOf } from "@/src/core/data/failover/copied_sets.ts";
import {
  planRestores,
  type VolumeRestoreRequest,
} from "@/src/features/backups/restore/core/restore_plan.ts";
import { usableCopy } from "@/src/core/data/failover/failovers.ts";
import { removeVolume } from "./answers.ts";
import { isPath } from "./history.ts";
import { NothingToDo, type Step, type World } from "./world.ts";
import { reservedMove } from "@/src/core/data/jobs/reservation.ts";

const anyVolume = (world: World) => world.pick(world.all("volume"));
const anyNodeId = (world: World) => world.pick(world.all("node")).ID;
const machineOf = (nodeId: string) => nodeId.split("n")[0]!;

export const reset = (world: World, name: string): Promise<unknown> =>
  world.said.say({ verb: "reset", name }, () => world.call("volume.reset", { name }));

export function move(
  world: World,
  args: { name: string; from?: string; to?: string },
): Promise<unknown> {
  const call = () => world.call("volume.move", args);
  return args.to
    ? world.said.say({ verb: "move onto", machine: machineOf(args.to) }, call)
    : call();
}

export function useCopy(world: World, name: string): Promise<unknown> {
  const { truth } = world.managers;
  const volume = truth.get("volume", name)!;
  const isLost = (id: string) =>
    truth.get("node", id)?.Status.State !== "ready" ||
    volume.Places.some(({ NodeID, GoneAt }) => NodeID === id && GoneAt);
  const all = sourcesOf(volume);
  const { nodeId } = world.pick(
    (all.some(isLost) ? all.filter(isLost) : all)
      .flatMap((id) => copiedSetOf(truth, name, id) ?? [])
      .flatMap((set) => usableCopy(truth, set) ?? []),
  );
  const call = () => world.call("volume.take-over", { name, nodeId });
  return world.said.say({ verb: "use-copy", name }, call);
}

/** Restores one name, or all data. */
export async function restore(world: World, wish: VolumeRestoreRequest): Promise<void> {
  const { restores, problems } = planRestores(world.managers.truth, world.snapshots, wish);
  if (restores.length === 0) throw problems[0] ?? new NothingToDo();
  for (const { NodeID: nodeId, Parts: parts } of restores) {
    await world.call("volume.start-job", { name: parts[0]!.Name, kind: "restore", nodeId, parts });
  }
}

export const setRepository = (world: World): Promise<unknown> =>
  world.call("repository.set", { url: "/backups", password: "a long password", env: {} });

export function planCopies(world: World, name = anyVolume(world).ID): Promise<unknown> {
  const plan = {
    Count: world.pick([1, 2, 2, 2, 2, 3]),
    EveryMs: 60_000,
    TakeOverMs: world.pick([0, 30_000, 30_000, 60_000]),
  };
  return world.call("volume.update", { name, plan });
}

export const VOLUME_COMMANDS: Readonly<Record<string, Step>> = {
  "move": {
    weight: 4,
    methods: ["volume.move"],
    run(world) {
      const { ID: name, Places } = anyVolume(world);
      return move(world, {
        name,
        ...(world.chance(0.3) ? { from: world.pick(Places).NodeID } : {}),
        ...(world.chance(0.6) ? { to: anyNodeId(world) } : {}),
      });
    },
  },
  "cancel a move": {
    weight: 10,
    methods: ["job.cancel"],
    run: (world) =>
      world.call("job.cancel", {
        name: world.pick(world.all("volume").filter(reservedMove)).ID,
        of: "volume",
        kinds: ["move"],
      }),
  },
  "copies": { weight: 4, methods: ["volume.update"], run: (world) => planCopies(world) },
  "use-copy": {
    weight: 2,
    methods: ["volume.take-over"],
    run: (world) => useCopy(world, anyVolume(world).ID),
  },
  "reset": { weight: 1, methods: ["volume.reset"], run: (w) => reset(w, anyVolume(w).ID) },
  "volume rm": {
    weight: 1,
    methods: ["volume.forget"],
    run(world) {
      const { ID: name, Places } = anyVolume(world);
      const { NodeID: nodeId, GoneAt } = world.pick(Places);
      const machine = world.machines.find((each) => each.name === machineOf(nodeId))!;
      return world.said.say({ verb: "rm", name, machine: machine.name }, async () => {
        if (!isPath(name) && !GoneAt && world.managers.truth.get("node", nodeId)) {
          const answers = machine.isReachable && machine.node!.id === nodeId;
          if (!answers || !world.managers.leader) throw new FleetError("unavailable", "no answer");
          removeVolume(machine, name);
        }
        await world.call("volume.forget", { name, nodeId });
      });
    },
  },
  "repository": {
    weight: 0.5,
    methods: ["repository.set", "repository.remove"],
    run: (world) => world.chance(0.7) ? setRepository(world) : world.call("repository.remove", {}),
  },
  "plan backups": {
    weight: 1,
    methods: ["volume.plan-backups"],
    run: (world) =>
      world.call("volume.plan-backups", {
        name: anyVolume(world).ID,
        plan: { Schedule: world.pick(["* * * * *", "* * * * *", ""]) },
      }),
  },
  "backup": {
    weight: 3,
    methods: ["volume.start-job"],
    run: (world) => world.call("volume.start-job", { name: anyVolume(world).ID, kind: "backup" }),
  },
  "restore": {
    weight: 3,
    run(world) {
      const { ID: snapshot, Volume: name } = world.pick(world.snapshots);
      if (world.chance(0.1)) {
        return world.call("volume.start-job", { name, kind: "check", snapshot });
      }
      if (world.chance(0.2)) return restore(world, {});
      return restore(world, {
        names: [name],
        ...(world.chance(0.3) ? { nodeId: anyNodeId(world) } : {}),
      });
    },
  },
  "cancel a job": {
    weight: 10,
    methods: ["job.cancel"],
    run(world) {
      const { ID: name, Reserved } = world.pick(
        world.all("volume").filter(({ Reserved }) => Reserved),
      );
      return world.call("job.cancel", { name, job: Reserved!.ID });
    },
  },
};
