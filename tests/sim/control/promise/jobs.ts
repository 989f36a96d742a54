/** The work that can be under way when an event begins. Each job returns once it has started. */
import type { ControlMethod } from "@/src/core/control/methods.ts";
import type { AppOptions } from "./options.ts";
import type { Person } from "./person.ts";
import type { World } from "./world.ts";
import { updateJobOf } from "@/src/features/updates/job/model/update.ts";

const LONGEST_JOB_MS = 180_000;
/** A new version runs for up to this long before the person goes back. It may get a copy. */
const LONGEST_USE_MS = 120_000;
/** A restore or a rollback takes about half of this time. */
const RETURN_MS = 15_000;

export interface Job {
  /** The control methods that the job calls, and that `data/` does not simulate. */
  readonly methods: readonly ControlMethod[];
  /** The longest time until the event, if the event must meet the job at its present step. */
  readonly pauseMs?: number;
  readonly start: (person: Person, app: AppOptions) => Promise<unknown>;
}

export const JOBS: Readonly<Record<string, Job>> = {
  "deployment": { methods: [], start: (person, app) => person.deploy(app) },
  "restart": {
    methods: ["stack.operate"],
    start: (person, { name }) => person.operate(name, "restart"),
  },
  "safe update": {
    methods: ["stack.deploy-safely", "update.progress"],
    start: (person, app) => person.deploy(app, { isSafe: true }),
  },
  "safe update in its trial": {
    methods: [],
    pauseMs: 10_000,
    async start(person, app) {
      const { world } = person;
      await person.deploy(app, { isSafe: true });
      const step = () => updateJobOf(world.managers.truth, app.name)?.Step ?? "judge";
      await world.passUntil(60_000, () => step() === "judge");
    },
  },
  "failing safe update": {
    methods: [],
    start: (person, app) => person.deploy(app, { isSafe: true, isBroken: app.data !== "none" }),
  },
  "move": {
    methods: ["stack.move"],
    start(person, { name }) {
      const { world } = person;
      return person.stack(name, "move", { Node: world.pick(world.machines).name });
    },
  },
  "backup": {
    methods: ["stack.backup"],
    start: (person, { name }) => person.stack(name, "backup"),
  },
  "restore": {
    methods: ["stack.restore"],
    pauseMs: RETURN_MS,
    async start(person, app) {
      const { world } = person;
      const backupMs = world.time.now();
      await person.stack(app.name, "backup");
      await untilJobsEnd(world);
      await person.deploy(app);
      await untilJobsEnd(world);
      await world.pass(world.random.float() * LONGEST_USE_MS);
      world.writes.allowReturn(app.name, backupMs);
      await person.stack(app.name, "restore");
    },
  },
  "rollback with the data": {
    methods: ["update.roll-back"],
    pauseMs: RETURN_MS,
    async start(person, app) {
      const { world } = person;
      const updateMs = world.time.now();
      await person.deploy(app, { isSafe: true });
      await untilJobsEnd(world);
      await world.pass(world.random.float() * LONGEST_USE_MS);
      world.writes.allowReturn(app.name, updateMs);
      await person.stack(app.name, "update/undo");
    },
  },
};

async function untilJobsEnd(world: World): Promise<void> {
  const haveEnded = await world.passUntil(LONGEST_JOB_MS, () => !world.hasJob);
  world.expect(haveEnded, "a job does not end although all is well");
}
