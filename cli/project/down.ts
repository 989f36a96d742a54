import { checkStackName, STACK_LABEL } from "../../src/core/stack/naming.ts";
import { mountsOf } from "../../src/core/stack/unnamed_volumes.ts";
import { FleetError } from "../../src/base/errors.ts";
import { managersStack } from "../stack/stack_details.ts";
import { defineVerb } from "../verb.ts";
import { oldContainers } from "./compose_project.ts";
import { addProjectFlags } from "./project_flags.ts";
import { removeServices } from "./remove_services.ts";
import { giveBack } from "./takeover.ts";
import { readTakeover } from "./takeover_record.ts";
import { nameOfProject } from "./project_name.ts";

export const verb = defineVerb({
  define: (command) =>
    addProjectFlags(
      command.usage("[options] [SERVICE...]").argument("[service...]", "Only these services"),
    )
      .flag(
        "--remove-orphans",
        "No effect: services that are no longer in the file are always removed",
      )
      .flag("-v, --volumes", "Refused: only fleet volume rm removes data")
      .examples("fleet down", "fleet down -p shop"),
  async run(context, names, flags) {
    const { client, print, warn } = context;
    if (flags.volumes) {
      throw new FleetError(
        "invalid",
        'fleet down keeps data: leave out --volumes, and remove the volumes that it lists with "fleet volume rm"',
      );
    }
    const stack = flags.projectName ?? await nameOfProject(context, flags);
    checkStackName(stack);
    await managersStack(client, stack);
    const [recorded, old] = await Promise.all([
      readTakeover(client, stack),
      oldContainers(client, stack),
    ]);
    const containers = recorded.containers.filter(({ id }) => old.some((each) => each.id === id));
    if (containers.length > 0 && names.length === 0) {
      return await giveBack(context, stack, { ...recorded, containers });
    }
    const services = await removeServices(context, stack, names);
    if (services.length === 0) {
      warn(
        old.length > 0
          ? `The project ${stack} belongs to Docker Compose: use "docker compose down".`
          : `Nothing found in stack: ${stack}`,
      );
    }
    const volumes = services.flatMap(({ Spec }) => mountsOf(Spec))
      .filter(({ VolumeOptions }) => VolumeOptions?.Labels?.[STACK_LABEL] === stack).map((
        { Source },
      ) => Source);
    if (volumes.length > 0) {
      print(`Volumes kept for the next fleet up: ${[...new Set(volumes)].sort().join(" ")}`);
    }
  },
});
