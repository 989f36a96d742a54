import { FleetError } from "@/src/base/errors.ts";
import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { confirm } from "../confirm.ts";
import { bytesText } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import {
  type AsideVolume,
  isPrunedOnlyById,
  nameOfAside,
  UNIQUE_TEXT,
} from "@/src/features/volumes/set_aside/aside_volume.model.ts";

interface Pruned {
  readonly Deleted: readonly AsideVolume[];
  readonly Problems: readonly string[];
}

interface Listed {
  readonly Aside: readonly AsideVolume[];
  readonly Volumes: readonly ListedVolume[];
  readonly Problems: readonly string[];
}

const title = ({ ID, Node, Bytes }: AsideVolume) => `${ID} on ${Node} (${bytesText(Bytes)})`;

const isCalled = ({ ID }: AsideVolume, name: string) => name === ID || name === nameOfAside(ID);

export const verb = defineVerb({
  define: (command) =>
    command.argument("[name...]", "Volumes, folders, or entries such as NAME@TIME (default: all)")
      .value("--node <node>", "Only the data on this node")
      .flag("-y, --yes", "Do not ask")
      .addHelpText(
        "after",
        "\nWhen moved or restored data or a copy takes the place of a volume's data, the old data is set aside on its\n" +
          "node. This command removes it there. Volumes stay: fleet volume rm removes them. Without a terminal, it\n" +
          "needs --yes. Data that may have writes which exist nowhere else, a previous copy and a checkpoint are\n" +
          "removed only if you name their NAME@TIME.",
      )
      .examples("fleet volume prune", "fleet volume prune db_data@2026-11-20T09:30:00.000Z"),
  async run({ client, env, print, warn }, given, { node, yes }) {
    const listed = await client.get<Listed>("/fleet/volumes");
    for (const problem of listed.Problems) warn(problem);
    // A volume with `o=bind` is set aside under its folder's name.
    const names = given.map((name) =>
      listed.Aside.some((row) => isCalled(row, name))
        ? name
        : listed.Volumes.find(({ Aliases }) => Aliases?.includes(name))?.Name ?? name
    );
    const chosen = choose(listed.Aside, { names, node }, warn);
    if (chosen.length === 0) {
      print("Nothing to delete");
      return listed.Problems.length > 0 ? 1 : undefined;
    }
    const lines = chosen.map((row) => {
      const risk = riskOf(row);
      return `  ${title(row)}${risk ? `, which ${risk}` : ""}\n`;
    });
    await confirm(env, `This deletes for good:\n${lines.join("")}Continue?`, yes);
    const body = { Aside: chosen.map(({ ID, Node }) => ({ ID, Node, Named: names.includes(ID) })) };
    const { Deleted, Problems } = await client.post<Pruned>("/fleet/volumes/prune-listed", {
      body,
    });
    for (const row of Deleted) print(`Deleted ${title(row)}`);
    const left = chosen.filter(({ ID, Node }) =>
      Deleted.every((row) => row.ID !== ID || row.Node !== Node)
    );
    for (const row of left) warn(`${title(row)} was not deleted: see fleet volume ls`);
    for (const problem of Problems) warn(problem);
    if (left.length + Problems.length + listed.Problems.length > 0) return 1;
  },
});

/** Why the deletion could lose data, as the end of a sentence about that data. */
function riskOf({ LastBecause, IsUnique }: AsideVolume): string | undefined {
  if (LastBecause) return `may be the only copy (${LastBecause})`;
  return IsUnique ? UNIQUE_TEXT : undefined;
}

/**
 * Returns the entries to delete, and says why others stay.
 * @throws FleetError not-found; invalid if an id does not tell which data a person gives up
 */
function choose(
  all: readonly AsideVolume[],
  { names, node }: { readonly names: readonly string[]; readonly node: string | undefined },
  warn: (text: string) => void,
): AsideVolume[] {
  const rows = all.filter(({ Node }) => node === undefined || Node === node);
  for (const name of names) checkName(rows, name, node);
  const chosen: AsideVolume[] = [];
  for (const row of rows) {
    if (names.length > 0 && !names.some((name) => isCalled(row, name))) continue;
    const risk = riskOf(row);
    if (row.NeededBy) warn(`${title(row)} stays, because a ${row.NeededBy} runs`);
    else if (!isPrunedOnlyById(row) || names.includes(row.ID)) chosen.push(row);
    else if (risk) {
      warn(`${title(row)} stays, because it ${risk}; to delete it: ${command(all, row)}`);
    }
  }
  return chosen;
}

/** A move sets the data of its source and of its target aside under the same id. */
function checkName(rows: readonly AsideVolume[], name: string, node: string | undefined): void {
  if (!rows.some((row) => isCalled(row, name))) {
    const where = node === undefined ? "" : ` on ${node}`;
    throw new FleetError(
      "not-found",
      `nothing of ${name} is set aside${where}: see fleet volume ls`,
    );
  }
  const namesakes = rows.filter(({ ID }) => ID === name);
  if (namesakes.length < 2 || !namesakes.some(({ IsUnique }) => IsUnique)) return;
  const nodes = namesakes.map(({ Node }) => Node).sort().join(", ");
  throw new FleetError("invalid", `${name} is on ${nodes}: name one with --node`);
}

function command(all: readonly AsideVolume[], row: AsideVolume): string {
  const hasNamesake = all.some((other) => other !== row && other.ID === row.ID);
  const node = hasNamesake ? `--node ${shellWord(row.Node)} ` : "";
  return `fleet volume prune ${node}${shellWord(row.ID)}`;
}
