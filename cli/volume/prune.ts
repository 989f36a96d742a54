import { FleetError, kindOf } from "@/src/base/errors.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { confirmOnTerminal } from "../confirm.ts";
import { bytesText } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import {
  type AsideVolume,
  isPrunedOnlyById,
  nameOfAside,
} from "@/src/features/volumes/set_aside/aside_volume.model.ts";

interface Pruned {
  /** Older managers leave it out. */
  readonly Deleted?: readonly AsideVolume[];
  readonly Problems: readonly string[];
}

const title = ({ ID, Node, Bytes }: AsideVolume) => `${ID} on ${Node} (${bytesText(Bytes)})`;

const isCalled = ({ ID }: AsideVolume, name: string) => name === ID || name === nameOfAside(ID);

export const verb = defineVerb({
  define: (command) =>
    command.argument("[name...]", "Volumes, folders, or entries such as NAME@TIME (default: all)")
      .flag("-y, --yes", "Do not ask")
      .addHelpText(
        "after",
        "\nWhen moved or restored data or a copy takes the place of a volume's data, the old data is set aside on its\n" +
          "node. This command removes it there. Volumes stay: fleet volume rm removes them. A previous copy, and\n" +
          "data that may be the only copy, are removed only if you name their NAME@TIME.",
      )
      .examples("fleet volume prune", "fleet volume prune db_data"),
  async run({ client, env, print, warn }, given, { yes }) {
    const listed = await client.get<Pruned & { Aside: AsideVolume[]; Volumes?: ListedVolume[] }>(
      "/fleet/volumes",
    );
    for (const problem of listed.Problems) warn(problem);
    // A volume with `o=bind` is set aside under its folder's name.
    const names = given.map((name) =>
      listed.Aside.some((row) => isCalled(row, name))
        ? name
        : listed.Volumes?.find(({ Aliases }) => Aliases?.includes(name))?.Name ?? name
    );
    const chosen = choose(listed.Aside, names, warn);
    if (chosen.length === 0) {
      print("Nothing to delete");
      return listed.Problems.length > 0 ? 1 : undefined;
    }
    const lines = chosen.map((row) =>
      `  ${title(row)}${row.LastBecause ? `, maybe the only copy: ${row.LastBecause}` : ""}\n`
    );
    await confirmOnTerminal(env, `This deletes for good:\n${lines.join("")}Continue?`, yes);
    const body = { Aside: chosen.map(({ ID, Node }) => ({ ID, Node, Named: names.includes(ID) })) };
    const { Deleted, Problems } = await client.post<Pruned>("/fleet/volumes/prune-listed", { body })
      .catch((error: unknown) => {
        if (kindOf(error) !== "not-found") throw error;
        if (names.length === 0) return client.post<Pruned>("/fleet/volumes/prune");
        throw new FleetError("invalid", "this manager cannot prune by name: upgrade the node");
      });
    if (!Deleted && Problems.length === 0) print("Removed what was set aside");
    for (const row of Deleted ?? []) print(`Deleted ${title(row)}`);
    const left = chosen.filter(({ ID, Node }) =>
      Deleted?.every((row) => row.ID !== ID || row.Node !== Node)
    );
    for (const row of left) warn(`${title(row)} was not deleted: see fleet volume ls`);
    for (const problem of Problems) warn(problem);
    if (left.length + Problems.length + listed.Problems.length > 0) return 1;
  },
});

/**
 * Returns the entries to delete, and says why others stay.
 * @throws FleetError not-found
 */
function choose(
  all: readonly AsideVolume[],
  names: readonly string[],
  warn: (text: string) => void,
): AsideVolume[] {
  const unknown = names.find((name) => !all.some((row) => isCalled(row, name)));
  if (unknown !== undefined) {
    throw new FleetError("not-found", `nothing of ${unknown} is set aside: see fleet volume ls`);
  }
  const chosen: AsideVolume[] = [];
  for (const row of all) {
    if (names.length > 0 && !names.some((name) => isCalled(row, name))) continue;
    if (row.NeededBy) warn(`${title(row)} stays, because a ${row.NeededBy} runs`);
    else if (!isPrunedOnlyById(row) || names.includes(row.ID)) chosen.push(row);
    else if (row.LastBecause) {
      warn(
        `${title(row)} stays, because it may be the only copy (${row.LastBecause}); ` +
          `to delete it: fleet volume prune ${shellWord(row.ID)}`,
      );
    }
  }
  return chosen;
}
