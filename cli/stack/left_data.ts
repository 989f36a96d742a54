/** What `fleet down` and `fleet stack rm` say about the data that they delete or leave. */
import { FleetError } from "@/src/base/errors.ts";
import { type ApiClient, ignoreMissing } from "@/src/client/client.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { StackDetails } from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { Removal } from "@/src/features/stacks/down/down_request.model.ts";
import type { KeptData } from "@/src/features/stacks/data/kept_data.model.ts";
import { dataTitle } from "@/src/model/data/task_data.ts";
import { isVolumeName } from "@/src/model/data/volume.ts";
import type { VerbContext } from "../verb.ts";

/** The volumes and folders that the stack has used. */
export async function usedData(client: ApiClient, stack: string): Promise<readonly KeptData[]> {
  const details = await client.get<StackDetails>(stackPath(stack)).catch(ignoreMissing);
  return details?.UsedData ?? [];
}

const withoutOtherApp = (data: readonly KeptData[]): KeptData[] =>
  data.filter(({ OtherApp }) => OtherApp === undefined);

/** The names of the volumes that no other app uses. */
export const volumeNames = (data: readonly KeptData[]): string[] => [
  ...new Set(withoutOtherApp(data).map(({ Name }) => Name).filter(isVolumeName)),
];

export const dataLine = ({ Name, Node, IsMissing }: KeptData): string =>
  `  ${dataTitle(Name)} on ${Node}${IsMissing ? " (missing there)" : ""}`;

export function printRemovals({ print, warn }: VerbContext, removals: readonly Removal[]): void {
  for (const { Name, Node, Stays } of removals) {
    if (Stays === undefined) print(`Removing volume ${Name} on ${Node}`);
    else warn(`volume ${Name} stays on ${Node}: ${Stays}`);
  }
}

/** Names the data that outlives a removed stack. Standard output stays as Docker's, for scripts. */
export function tellLeftData(
  context: VerbContext,
  stack: string,
  left: readonly KeptData[],
): void {
  for (const [app, used] of Map.groupBy(left, ({ OtherApp }) => OtherApp)) {
    if (app === undefined) continue;
    context.warn(`This data stays, and ${app} uses it:`);
    for (const data of used) context.warn(dataLine(data));
  }
  tellUnusedData(context, stack, withoutOtherApp(left));
}

function tellUnusedData({ warn }: VerbContext, stack: string, left: readonly KeptData[]): void {
  if (left.length === 0) return;
  warn(`This data of ${stack} stays:`);
  for (const data of left) warn(dataLine(data));
  if (left.some(({ Name }) => isVolumeName(Name))) warn("To delete a volume: fleet volume rm NAME");
  if (left.some(({ Name }) => !isVolumeName(Name))) {
    warn("Delete a folder yourself, on its machine.");
  }
}

/**
 * Ends a command that should delete the volumes of a stack, if neither the cluster nor this folder
 * has the stack's file.
 * @throws FleetError conflict
 */
export function checkNoVolumeIsLeft(stack: string, left: readonly KeptData[]): void {
  const names = volumeNames(left);
  if (names.length === 0) return;
  throw new FleetError(
    "conflict",
    `${stack} is removed, and only its compose file tells its own volumes from external ones: run "fleet down --volumes" in its folder, or "fleet volume rm NAME" for any of ${
      names.join(", ")
    }`,
  );
}
