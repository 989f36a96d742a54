/** The work that can be under way when an event begins. Each job returns once it has started. */
import type { ControlMethod } from "@/src/core/control/methods.ts";
import type { AppOptions } from "./options.ts";
import type { Person } from "./person.ts";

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
      const step = () => world.managers.truth.get("update", app.name)?.Job?.Step ?? "judge";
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
    methods: ["stack.backup", "stack.job-progress", "stack.job-ended"],
    start: (person, { name }) => person.stack(name, "backup"),
  },
};
