import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { confirm } from "../confirm.ts";
import { bytesText } from "../render/text.ts";
import { defineVerb } from "../verb.ts";
import { listData } from "./ls.ts";
import {
  type KeptTree,
  onSeveralNodes,
  UNIQUE_TEXT,
  whyPruneSpares,
} from "@/src/features/volumes/kept/kept_tree.model.ts";

interface Pruned {
  readonly Deleted: readonly KeptTree[];
  readonly Problems: readonly string[];
}

/** Gives the room that a deletion frees, if that is known. */
function title({ ID, Node, Bytes, SharedBytes = 0 }: KeptTree): string {
  if (Bytes === undefined) return `${ID} on ${Node}`;
  const freed = SharedBytes > 0 ? `, frees ${bytesText(Bytes - SharedBytes)}` : "";
  return `${ID} on ${Node} (${bytesText(Bytes)}${freed})`;
}

const isCalled = ({ ID, Name }: KeptTree, name: string) => name === ID || name === Name;

export const verb = defineVerb({
  define: (command) =>
    command.argument("[name...]", "Volumes, folders, or entries such as NAME@TIME (default: all)")
      .value("--node <node>", "Only the data on this node")
      .flag("-y, --yes", "Do not ask")
      .addHelpText(
        "after",
        "\nRemoves the old data that fleet volume ls lists as NAME@TIME. Volumes in use stay: fleet volume rm removes them.\n" +
          "Without a terminal, it needs --yes. Data that may have writes which exist nowhere else, a previous copy and a\n" +
          "checkpoint are removed only if you name their NAME@TIME.",
      )
      .examples("fleet volume prune", "fleet volume prune db_data@2026-11-20T09:30:00.000Z"),
  async run(context, given, { node, yes }) {
    const { client, env, print, warn } = context;
    const listed = await listData(context);
    // A volume with `o=bind` is set aside under its folder's name.
    const names = given.map((name) =>
      listed.Kept.some((row) => isCalled(row, name))
        ? name
        : listed.Volumes.find(({ Aliases }) => Aliases?.includes(name))?.Name ?? name
    );
    const chosen = choose(listed.Kept, { names, node }, warn);
    if (chosen.length === 0) {
      print("Nothing to delete");
      return listed.Problems.length > 0 ? 1 : undefined;
    }
    const lines = chosen.map((row) => {
      const risk = riskOf(row);
      return `  ${title(row)}${risk ? `, which ${risk}` : ""}\n`;
    });
    await confirm(env, `This deletes for good:\n${lines.join("")}Continue?`, yes);
    const Trees = chosen.map(({ ID, NodeID }) => ({ ID, NodeID, Named: names.includes(ID) }));
    const { Deleted, Problems } = await client.post<Pruned>("/fleet/volumes/prune-listed", {
      body: { Trees },
    });
    const isDeleted = ({ ID, NodeID }: KeptTree) =>
      Deleted.some((row) => row.ID === ID && row.NodeID === NodeID);
    for (const row of chosen.filter(isDeleted)) print(`Deleted ${title(row)}`);
    const left = chosen.filter((row) => !isDeleted(row));
    for (const row of left) warn(`${title(row)} was not deleted: see fleet volume ls`);
    for (const problem of Problems) warn(problem);
    if (left.length + Problems.length + listed.Problems.length > 0) return 1;
  },
});

/** Why the deletion could lose data, as the end of a sentence about that data. */
function riskOf({ LastBecause, IsUnique }: KeptTree): string | undefined {
  if (LastBecause) return `may be the only copy (${LastBecause})`;
  return IsUnique ? UNIQUE_TEXT : undefined;
}

/**
 * Returns the entries to delete, and says why others stay.
 * @throws FleetError not-found; invalid if an id does not tell which data a person gives up
 */
function choose(
  all: readonly KeptTree[],
  { names, node }: { readonly names: readonly string[]; readonly node: string | undefined },
  warn: (text: string) => void,
): KeptTree[] {
  const rows = all.filter(({ Node }) => node === undefined || Node === node);
  for (const name of names) checkName(rows, name, node);
  const chosen: KeptTree[] = [];
  for (const row of rows) {
    if (names.length > 0 && !names.some((name) => isCalled(row, name))) continue;
    if (!whyPruneSpares(row, names.includes(row.ID))) chosen.push(row);
    const reason = sparingText(all, row, names.includes(row.ID));
    if (reason) warn(`${title(row)} stays, because ${reason}`);
  }
  return chosen;
}

/** Why a tree stays. Undefined if it goes, or if it stays as an ordinary way back. */
function sparingText(
  all: readonly KeptTree[],
  row: KeptTree,
  isNamed: boolean,
): string | undefined {
  switch (whyPruneSpares(row, isNamed)) {
    case "needed":
      return `a ${row.NeededBy} runs`;
    case "folder": {
      const advice = `to give it up, delete ${row.Name} on ${row.Node} yourself`;
      return `fleet deletes no folder of yours; it ${riskOf(row)}; ${advice}`;
    }
    case "unnamed": {
      const risk = riskOf(row);
      return risk && `it ${risk}; to delete it: ${command(all, row)}`;
    }
  }
}

function checkName(rows: readonly KeptTree[], name: string, node: string | undefined): void {
  if (!rows.some((row) => isCalled(row, name))) {
    const where = node === undefined ? "" : ` on ${node}`;
    throw new FleetError(
      "not-found",
      `no old data of ${name} is kept${where}: see fleet volume ls`,
    );
  }
  const namesakes = rows.filter(({ ID }) => ID === name);
  if (namesakes.length < 2 || !namesakes.some(({ IsUnique }) => IsUnique)) return;
  throw onSeveralNodes(name, namesakes);
}

function command(all: readonly KeptTree[], row: KeptTree): string {
  const hasNamesake = all.some((other) => other !== row && other.ID === row.ID);
  const node = hasNamesake ? `--node ${shellWord(row.Node)} ` : "";
  return `fleet volume prune ${node}${shellWord(row.ID)}`;
}
