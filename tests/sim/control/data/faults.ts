import { isPath, type Program } from "./history.ts";
import type { Machine } from "./machine.ts";
import type { Step, World } from "./world.ts";

type Trouble = Parameters<Machine["troubles"]["add"]>[0];

/** A third of the faults last longer than a copy waits before it takes over. */
const drawDurationMs = (world: World) =>
  world.pick([
    () => 4_000 * world.random.float(),
    () => 40_000 * world.random.float(),
    () => 90_000 + 90_000 * world.random.float(),
  ])();

export function endTrouble(machine: Machine, trouble: Trouble): void {
  if (!machine.troubles.delete(trouble)) return;
  machine.world.trace(`${machine.name}: the fault "${trouble}" is over`);
  if (trouble === "cut") machine.isIsolated = false;
  if (trouble === "agent" && !machine.hasPower) {
    machine.hasPower = true;
    machine.bootedMs = machine.world.time.monotonic();
  }
  if (trouble === "engine") machine.executor.comeUp();
  else if (trouble === "agent") machine.node?.start();
  else if (machine.node) machine.node.connected = true;
}

/** Begins a fault on a machine that has none of this kind, and plans its end. */
function begin(world: World, trouble: Trouble, machine?: Machine): Machine {
  const chosen = machine ?? world.pick(world.machines.filter((m) => !m.troubles.has(trouble)));
  chosen.troubles.add(trouble);
  world.trace(`${chosen.name}: the fault "${trouble}" begins`);
  world.said.watch();
  world.later(drawDurationMs(world), () => endTrouble(chosen, trouble));
  return chosen;
}

async function losePower(world: World): Promise<Machine> {
  const machine = begin(world, "agent");
  machine.hasPower = false;
  machine.node?.stop(true);
  await machine.node?.settled();
  return machine;
}

/** A step that damages a volume or folder that no program uses. */
const damaging = (
  suits: (name: string) => boolean,
  damage: (machine: Machine, name: string, world: World) => void,
): Step => ({
  weight: 1,
  run(world) {
    const { machine, name } = world.pick(
      world.machines.flatMap((machine) =>
        [...machine.disk.dirs.keys()].filter((name) => suits(name) && !machine.disk.isUsed(name))
          .map((name) => ({ machine, name }))
      ),
    );
    world.trace(`${name} on ${machine.name} is damaged`);
    damage(machine, name, world);
  },
});

function stranger({ name: machine, world: { time } }: Machine): Program {
  const [createdMs, startedMs] = [time.now(), time.now()];
  return {
    service: "",
    slot: "a stranger",
    machine,
    createdMs,
    startedMs,
    dirs: new Map(),
    rounds: 0,
  };
}

export const FAULTS: Readonly<Record<string, Step>> = {
  "leader crash": { weight: 2, run: ({ managers }) => managers.elect(true) },
  "leader change": { weight: 2, run: ({ managers }) => managers.elect(false) },
  "no managers": {
    weight: 1,
    async run(world) {
      const { managers } = world;
      await managers.stop();
      world.later(drawDurationMs(world), () => {
        if (managers.leader) return;
        world.trace("the managers are back");
        void managers.elect(false);
      });
    },
  },
  "agent restart": { weight: 2, run: (world) => begin(world, "agent").node?.stop() },
  "power loss": { weight: 3, run: losePower },
  "engine restart": { weight: 1, run: (world) => begin(world, "engine").executor.goDown() },
  "partition": {
    weight: 4,
    run(world) {
      const machine = begin(world, "cut");
      machine.isIsolated = world.chance(0.7);
      if (machine.node) machine.node.connected = false;
    },
  },
  "program ends": {
    weight: 3,
    run(world) {
      const { executor } = world.pick(world.machines);
      executor.end(world.pick(executor.running()), { code: world.pick([0, 1]) });
    },
  },
  "slow stops": {
    weight: 2,
    run(world) {
      const isSlow = world.chance(0.7);
      for (const machine of world.machines) machine.hasSlowStops = isSlow;
    },
  },
  "deleted volume": damaging(() => true, ({ disk }, name) => disk.remove(name, "fault")),
  "emptied volume": damaging(() => true, ({ disk }, name) => disk.empty(name)),
  "replaced volume": damaging(
    () => true,
    (machine, name) => machine.disk.replace(name, stranger(machine)),
  ),
  "unmounted folder": damaging(isPath, (machine, path, world) => {
    const { disk } = machine;
    disk.unmount(path, disk.allDirs.length % 2 === 0 ? stranger(machine) : undefined);
    world.later(drawDurationMs(world), () => disk.mount(path));
  }),
  "wiped disk": {
    weight: 0.5,
    async run(world) {
      const { disk, executor, node } = await losePower(world);
      if (world.chance(0.5)) node?.forgetTasks();
      for (const id of [...executor.programs.keys()]) executor.remove(id);
      disk.wipe();
    },
  },
};
