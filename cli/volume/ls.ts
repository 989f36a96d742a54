import type { ListedVolume } from "@/src/features/volumes/inventory/volume_list.model.ts";
import { minuteText } from "@/src/model/meta.ts";
import { addFormatFlags } from "../list_flags.ts";
import { type ListShape, renderList } from "../render/list.ts";
import { ago, bytesText } from "../render/text.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { show } from "../show.ts";
import {
  keptText,
  type KeptTree,
  UNIQUE_TEXT,
} from "@/src/features/volumes/kept/kept_tree.model.ts";

interface ListedData {
  readonly Volumes: readonly ListedVolume[];
  readonly Kept: readonly KeptTree[];
  readonly Problems: readonly string[];
}

const SHAPE: ListShape = {
  headers: {
    Name: "VOLUME",
    Node: "NODE",
    Size: "SIZE",
    Tasks: "USED BY",
    UsedAt: "SINCE",
    Copies: "COPIES",
    Backup: "BACKUP",
    Note: "NOTE",
  },
  columns: ["Name", "Node", "Size", "Tasks", "Copies", "Backup", "Note"],
};

export const verb = defineVerb({
  define: (command) =>
    addFormatFlags(command)
      .addHelpText(
        "after",
        "\nShows the volumes and folders whose data is on one node. Old data is listed as VOLUME@TIME: what was set aside\n" +
          "or left behind, checkpoints and previous copies. fleet volume restore brings it back, and fleet volume prune\n" +
          "removes it.",
      )
      .examples("fleet volume ls", "fleet volume ls --format '{{.Name}} {{.Node}} {{.Size}}'"),
  async run(context, _args, flags) {
    const { env } = context;
    const { Volumes, Kept } = await listData(context);
    const now = env.now();
    const rows = Volumes.filter(({ KeptID }) => KeptID === undefined).map((volume) => ({
      Name: volume.Name,
      Node: volume.Node,
      Size: volume.Missing ? "-" : sizeText(volume),
      Tasks: volume.Tasks.join(", "),
      UsedAt: volume.UsedAt === undefined ? "" : ago(volume.UsedAt, now),
      Copies: volume.Copies.map(({ Node, At }) => `${Node} (${ago(At, now)})`).join(", "),
      Backup: volume.BackupAt === undefined ? "" : ago(volume.BackupAt, now),
      Note: noteOf(volume),
    }));
    const old = Kept.map((tree) => ({
      Name: tree.ID,
      Node: tree.Node,
      Size: sizeText(tree),
      Tasks: "",
      UsedAt: "",
      Copies: "",
      Backup: "",
      Note: keptNote(tree, Volumes),
    }));
    show(env, renderList(SHAPE, [...rows, ...old], flags));
  },
});

/** Asks all nodes for their data, and warns of those that fail. */
export async function listData({ client, warn }: VerbContext): Promise<ListedData> {
  const listed = await client.get<ListedData>("/fleet/volumes");
  for (const problem of listed.Problems) warn(problem);
  return listed;
}

const sizeText = ({ Bytes }: Pick<KeptTree, "Bytes">): string =>
  Bytes === undefined ? "?" : bytesText(Bytes);

function keptNote(tree: KeptTree, volumes: readonly ListedVolume[]): string {
  const { ID, NodeID, Reason, Until, SharedBytes, IsUnique, LastBecause } = tree;
  const place = volumes.find((volume) => volume.KeptID === ID && volume.NodeID === NodeID);
  return [
    keptText(tree) + (Until ? `, until ${minuteText(Until)}` : ""),
    IsUnique && UNIQUE_TEXT,
    // The text of such a copy already names the loss.
    Reason !== "copy" && LastBecause,
    SharedBytes && `shares ${bytesText(SharedBytes)} with newer copies`,
    place && noteOf(place),
  ].filter(Boolean).join("; ");
}

function noteOf(volume: ListedVolume): string {
  const { Available, Missing, Removed, Move, Note, CopyProblem, BackupProblem } = volume;
  if (Removed) return "the node was removed from the cluster";
  if (volume.Replaced) return "the data was replaced by other data";
  if (Missing) return "the data is missing on the node";
  if (!Available) return "the node does not answer";
  if (Move) {
    const { Bytes = 0, Total = 0, ToName } = Move;
    const percent = Total > 0 ? ` (${Math.min(99, Math.floor(100 * Bytes / Total))}%)` : "";
    return `is being moved to ${ToName}${percent}`;
  }
  // The problems of copies and backups belong to the data that is in use.
  if (volume.KeptID) return Note ?? "";
  const also = volume.Aliases ? `also named ${volume.Aliases.join(", ")}` : "";
  return Note ?? CopyProblem ?? BackupProblem ?? also;
}
