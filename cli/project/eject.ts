/** Hands a stack back to Docker Compose. See DESIGN.md for the order. */
import { FleetError, kindOf, messageOf, withCause } from "@/src/base/errors.ts";
import { ignoreMissing, parseHost } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import { readStackInput } from "@/src/features/stacks/read/client/stack_input.ts";
import type { EjectPlan, EjectRequest } from "@/src/features/stacks/takeover/eject.model.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { confirm } from "../confirm.ts";
import { settleFiles } from "../stack/left_behind.ts";
import { thisMachine } from "../stack/machine.ts";
import { managersStack } from "../stack/stack_details.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { moveTo } from "../volume/move.ts";
import {
  fetchImages,
  findComposeProgram,
  placePlaceholders,
  startProject,
} from "./compose_program.ts";
import { oldContainers } from "./compose_project.ts";
import { checkContainers, composeSide, ejectLines } from "./eject_plan.ts";
import { advanceTags, checkNoUndoneTag, checkTags, tagUses } from "./engine_tags.ts";
import { addProjectFlags, composeFlags } from "./project_flags.ts";
import { removeServices } from "./remove_services.ts";
import { readTakeover } from "./takeover_record.ts";
import { InterruptedError } from "../exit_codes.ts";

export const verb = defineVerb({
  define: (command) =>
    addProjectFlags(command)
      .flag("--dry-run", "Only show the plan")
      .flag("-y, --yes", "Do not ask")
      .addHelpText(
        "after",
        "\nRun it in the project's folder, on the manager where Compose will run. It moves the stack's data there,\n" +
          'removes its services, and runs "docker compose up -d". If it is interrupted, run it again.\n' +
          '"fleet up" takes the project over again.',
      )
      .examples("fleet eject", "fleet eject --dry-run -p shop"),
  async run(context, _, flags) {
    const { client, env, via, print } = context;
    if (
      via !== undefined || parseHost(client.host).socket === undefined || flags.file?.includes("-")
    ) {
      throw new FleetError(
        "invalid",
        "Docker Compose needs the project's files beside its data: copy the project to a manager, and run fleet eject in its folder there",
      );
    }
    const read = await readStackInput(context, flags.projectName, composeFlags(flags));
    const stack = read.desired.name;
    const details = await managersStack(client, stack);
    const { input, consent } = await settleFiles(context, read, details, flags);
    const Folder = await thisMachine(context, input, details, { dryRun: true });
    const Deploy = {
      ...{ ...input.request, ...consent },
      Folder: { ...Folder, Logins: {} },
      Resolve: "never" as const,
    };
    const body: EjectRequest = { Deploy, ...composeSide(input) };
    const [plan, containers, takeover, compose] = await Promise.all([
      client.post<EjectPlan>(`${stackPath(stack)}/eject-plan`, { body }),
      oldContainers(client, stack),
      readTakeover(client, stack),
      findComposeProgram(context, flags),
    ]);
    if (takeover.containers.some(({ id }) => containers.some((each) => each.id === id))) {
      throw new FleetError(
        "conflict",
        `the takeover of ${stack} is unfinished: "fleet down" gives the project back to Docker Compose`,
      );
    }
    checkContainers(stack, containers, plan, details.Services.length === 0);
    checkNoUndoneTag(stack, input.file, plan);
    const tags = tagUses(stack, input.file, plan);
    await checkTags(context, tags);
    const refusal = await compose.attempt?.(["config", "-q"], true);
    if (refusal !== undefined) {
      throw new FleetError(
        "invalid",
        withCause("Docker Compose does not accept these files", refusal),
      );
    }
    for (const line of ejectLines(stack, plan, details.Services)) print(line);
    print(
      compose.attempt
        ? `Then "${compose.up}" starts the project.`
        : `Docker Compose was not found, so the app is down until you run "${compose.up}".`,
    );
    if (flags.dryRun) return;
    await confirm(env, `Hand ${stack} back?`, flags.yes);

    await advanceTags(context, tags);
    const arrived = new Set<string>();
    await bringHome(context, plan, details.NodeID, { isDown: false, arrived });
    await fetchImages(context, compose, input);
    try {
      await removeServices(context, stack);
      await bringHome(context, plan, details.NodeID, { isDown: true, arrived });
      await client.post(`${stackPath(stack)}/eject`, { body });
      await placePlaceholders(context, input, plan.Anonymous);
    } catch (error) {
      const state =
        `${stack} may be down: "fleet eject" continues, and "fleet up" starts it under fleet`;
      if (!(error instanceof InterruptedError)) {
        throw new FleetError("unavailable", `${messageOf(error)}; ${state}`);
      }
      context.warn(state);
      throw error;
    }
    if (!await startProject(context, compose, input, plan.Subnets)) {
      throw new FleetError(
        "unavailable",
        `the data of ${stack} is here, but Docker Compose has failed: mend that and run "${compose.up}", or go back with "fleet up"`,
      );
    }
    print(
      compose.attempt
        ? `${stack} runs under Docker Compose. "fleet up" takes it over again.`
        : `The data of ${stack} is here. Start it with "${compose.up}".`,
    );
  },
});

/**
 * Moves data while its services run, so that a failure leaves the app up. What the services keep
 * from moving, for example by a constraint, moves once they are gone.
 * @param options.arrived the data that has moved. The old node can report its leftovers for a while,
 * and a second move would put these in the data's place.
 */
export async function bringHome(
  context: VerbContext,
  { Data, Node }: EjectPlan,
  nodeId: string,
  { isDown, arrived }: { readonly isDown: boolean; readonly arrived: Set<string> },
): Promise<void> {
  const { client } = context;
  const pathOf = (name: string) => `/fleet/volumes/${segment(name)}`;
  // The cluster forgets an empty volume once its tasks are gone.
  const isOn = async (name: string, id: string) =>
    (await client.get<Volume>(pathOf(name)).catch(ignoreMissing))?.Places.some(({ NodeID }) =>
      NodeID === id
    );
  const away = Data.filter(({ NodeID }) => NodeID !== nodeId);
  if (!isDown && away.some(({ Inner }) => Inner.length > 0)) return;
  // An inner folder travels within the outer one. This removes only its record.
  for (const { Inner, NodeID: node } of away) {
    for (const name of Inner) await client.remove(pathOf(name), { query: { node } });
  }
  for (const { Name: name, NodeID: from } of away) {
    if (arrived.has(name) || !await isOn(name, from)) continue;
    try {
      const others = await moveTo(context, { name, from, to: Node });
      for (const each of [name, ...others]) arrived.add(each);
    } catch (error) {
      if (isDown || kindOf(error) !== "conflict") throw error;
    }
  }
}
