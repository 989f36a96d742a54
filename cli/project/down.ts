import { checkStackName } from "@/src/core/stack/naming.ts";
import { keptVolumes } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import type { DownRequest } from "@/src/features/stacks/down/down_request.model.ts";
import type { StackDetails } from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { KeptData } from "@/src/features/stacks/data/kept_data.model.ts";
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import {
  checkNoVolumeIsLeft,
  dataLine,
  printRemovals,
  tellLeftData,
  usedData,
} from "../stack/left_data.ts";
import { EXIT } from "../exit_codes.ts";
import { managersStack } from "../stack/stack_details.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { oldContainers } from "./compose_project.ts";
import { addProjectFlags, type ProjectFlags } from "./project_flags.ts";
import { removeServices } from "./remove_services.ts";
import { giveBack } from "./takeover.ts";
import { readTakeover } from "./takeover_record.ts";
import { nameOfProject } from "./project_name.ts";
import { parseUint } from "../spec/values.ts";
import { ownAmong, volumesOfFile } from "./file_volumes.ts";

export const verb = defineVerb({
  define: (command) =>
    addProjectFlags(
      command.usage("[options] [SERVICE...]").argument("[service...]", "Only these services"),
    )
      .flag(
        "--remove-orphans",
        "No effect: services that are no longer in the file are always removed",
      )
      .flag(
        "-v, --volumes",
        "Also delete the named and anonymous volumes on all nodes, except external ones",
      )
      .value(
        "-t, --timeout <seconds>",
        "Time until a container is killed (default its stop_grace_period)",
        parseUint,
      )
      .addHelpText(
        "after",
        "\nTo remove an app for good, with its history and data: fleet stack rm --volumes APP",
      )
      .examples("fleet down", "fleet down -p shop", "fleet down --volumes"),
  run: (context, names, { timeout, ...flags }) =>
    down(context, names, { ...flags, how: timeout === undefined ? {} : { GraceSeconds: timeout } }),
});

/** Removes the project's services, or only `names`. Of its volumes, at most `only` are deleted. */
export async function down(
  context: VerbContext,
  names: readonly string[],
  flags: ProjectFlags & {
    readonly volumes?: boolean;
    readonly only?: readonly string[];
    readonly how?: Pick<DownRequest, "GraceSeconds" | "AsCompose">;
  },
): Promise<number | void> {
  const { client, print, warn } = context;
  const stack = flags.projectName ?? await nameOfProject(context, flags);
  checkStackName(stack);
  const details = await managersStack(client, stack);
  const [recorded, old] = await Promise.all([
    readTakeover(client, stack),
    oldContainers(client, stack),
  ]);
  const containers = recorded.containers.filter(({ id }) => old.some((each) => each.id === id));
  if (containers.length > 0 && names.length === 0) {
    if (flags.volumes) warn(`The volumes stay, because ${stack} goes back to Docker Compose.`);
    return await giveBack(context, stack, { ...recorded, containers });
  }
  const file = flags.volumes ? await volumesOfFile(context, stack, flags) : undefined;
  const isRemoved = details.Versions.length === 0 && details.Services.length === 0;
  const only = isRemoved && file ? ownAmong(details.UsedData ?? [], file, flags.only) : flags.only;
  const { services, Kept, Removals } = await removeServices(context, stack, {
    ...flags.how,
    Services: names,
    ...(only && { Only: only }),
    ...(flags.volumes && { Volumes: true, External: file?.external ?? [] }),
  });
  const left = isRemoved ? await usedData(client, stack) : [];
  if (services.length + Removals.length === 0) {
    if (old.length > 0) {
      warn(`The project ${stack} belongs to Docker Compose: use "docker compose down".`);
    } else if (left.length === 0) warn(`Nothing found in stack: ${stack}`);
  }
  printRemovals(context, Removals);
  for (const line of keptLines(Kept, services, details)) print(line);
  tellLeftData(context, stack, left);
  if (Removals.some(({ HasFailed }) => HasFailed)) return EXIT.failed;
  if (flags.volumes && !file) checkNoVolumeIsLeft(stack, left);
}

/** Names the node of each volume and folder, and warns if Compose would not find one of them. */
function keptLines(
  kept: readonly KeptData[],
  services: readonly ApiService[],
  { NodeID: here, IsClone }: StackDetails,
) {
  if (kept.length === 0) return [];
  const unnamed = services.flatMap(({ Spec }) => Object.values(keptVolumes(Spec)));
  const hidden = kept.filter(({ Name, NodeID, IsMissing }) =>
    !IsMissing &&
    (NodeID !== here || unnamed.includes(Name) || Name.startsWith(`${STACKS_FOLDER}/`))
  );
  const lines = kept.map(dataLine);
  const names = [...new Set(hidden.map(({ Name }) => Name))].join(", ");
  const hint =
    `"docker compose up" would start without ${names}: "fleet eject" hands the project back with its data.`;
  // Docker Compose would run a clone's file on the original's data.
  const needsHint = hidden.length > 0 && !IsClone;
  return ["Kept for the next fleet up:", ...lines, ...needsHint ? [hint] : []];
}
