/** What the simulated person does to a stack under Compose's rules, through the real routes. */
import { FleetError } from "@/src/base/errors.ts";
import { StackClient } from "../stacks/client.ts";
import { IMAGES } from "./specs.ts";
import { NothingToDo, type Step, type World } from "./world.ts";

export const STACK = "site";

/** The plan cannot ask the machines here, so only their own check protects the data. */
const withClient = (
  weight: number,
  methods: NonNullable<Step["methods"]>,
  act: (client: StackClient, world: World) => Promise<unknown>,
): Step => ({
  weight,
  methods,
  passesTime: true,
  async run(world) {
    const { ID } = world.pick(world.all("node"));
    try {
      await act(new StackClient(world.managers, ID, (work) => world.passWhile(work)), world);
    } catch (error) {
      if (error instanceof NothingToDo || !/: 4\d\d /.test(String(error))) throw error;
      throw new FleetError("conflict", String(error));
    }
  },
});

export const STACK_COMMANDS: Readonly<Record<string, Step>> = {
  "up": withClient(5, ["stack.deploy"], (client, world) => {
    const service = (volumes: string[]) => (
      { image: world.chance(0.8) ? world.pick(IMAGES.slice(0, 4)) : world.pick(IMAGES), volumes }
    );
    const services = {
      db: { ...service(["data:/data"]), restart: "always" },
      web: { ...service(["/srv/site:/files"]), restart: "always" },
    };
    const File = JSON.stringify({ "x-fleet-rules": "compose", services, volumes: { data: {} } });
    return client.deploy(STACK, { File, Prune: true, TimeoutMs: 60_000 });
  }),
  "roll a stack back": withClient(
    2,
    [],
    (client, world) => client.rollBack(STACK, world.pick(world.all("version")).Number),
  ),
  "down": withClient(3, ["stack.down"], (client) => client.down(STACK)),
};
