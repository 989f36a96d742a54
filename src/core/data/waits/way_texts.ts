/** Puts a way out into words, with its command. */
import { shellWord } from "../../../base/shell_words.ts";
import type { View } from "../../../model/view.ts";
import type { Way } from "../../../model/tasks/wait.ts";
import type { WayOut } from "./loss.ts";
import { clockText, moveCommand, nameOfNode, risky } from "./phrases.ts";

type WayOfKind<Kind> = Extract<WayOut, { kind: Kind }>;

/** Puts a way out into words, with its command. */
export function worded(view: View, way: WayOut, nowMs: number): Way {
  switch (way.kind) {
    case "reset-uncopied": {
      const Text = `start from the copy, with ${way.names.join(", ")} empty: ${resetCommand(way)}`;
      return { Kind: "reset", Names: way.names, Text };
    }
    case "reset":
      return wordedReset(view, way);
    case "backup":
      return wordedBackup(way, clockText(way.at, nowMs));
    case "copy":
      return wordedCopy(view, way, clockText(way.at, nowMs));
    case "aside":
      return wordedAside(view, way, clockText(way.at, nowMs));
    case "older":
      return wordedOlder(view, way, clockText(way.at, nowMs));
  }
}

/** A reset gives up the lost data. The task then starts empty, or with other data that it finds. */
function wordedReset(view: View, way: WayOfKind<"reset">): Way {
  const Names = way.names;
  const Node = way.olderOn.map((id) => nameOfNode(view, id)).sort().join(" or ");
  if (!Node) return { Kind: "reset", Names, ...risky(`start empty: ${resetCommand(way)}`) };
  const data = way.isUnused ? "the data" : "older data";
  const Text = `start with ${data} on ${Node}: ${resetCommand(way)}`;
  return { Kind: "reset", Names, Node, ...risky(Text) };
}

function wordedBackup(way: WayOfKind<"backup">, time: string): Way {
  const Text = `restore the backup of ${time}: fleet volume restore ${shellWord(firstName(way))}`;
  const stack = way.stack ? { Stack: way.stack } : {};
  const facts = { Kind: way.kind, Names: way.names, At: way.at, ...stack };
  if (way.hasNode) return { ...facts, Text };
  const Needs = "add a node with restic that can run the service";
  return { ...facts, Needs, Text: `${Needs}, and ${Text}` };
}

function wordedCopy(view: View, way: WayOfKind<"copy">, time: string): Way {
  const Node = nameOfNode(view, way.nodeId);
  const copies = way.isOneMoment ? "the copy of" : "copies of different times since";
  const command = way.app
    ? `fleet stack failover ${shellWord(way.app)}`
    : `fleet volume use-copy ${shellWord(firstName(way))}`;
  const Text = `start from ${copies} ${time} on ${Node}: ${command}`;
  return { Kind: way.kind, Names: way.names, At: way.at, Node, Text };
}

/** Set-aside data was replaced by a move or a restore, and is still on its node's disk. */
function wordedAside(view: View, way: WayOfKind<"aside">, time: string): Way {
  const Node = nameOfNode(view, way.nodeId);
  const Aside = way.data.Time;
  const data = way.data.Kind === "replaced" ? "the replaced data" : "the set-aside data";
  const nextStep = way.mayRun ? "" : ", and then move it to a node that can run the service";
  const id = shellWord(`${firstName(way)}@${Aside}`);
  const command = `fleet volume restore --node ${shellWord(Node)} ${id}`;
  const Text = `restore ${data} of ${time} on ${Node}${nextStep}: ${command}`;
  const facts = { Kind: way.kind, Names: way.names, At: way.at, Node, Aside };
  if (!way.writer) return { ...facts, Text };
  // The tasks wait for their data, so the rollback can neither wait for them nor make a checkpoint.
  const { app, version } = way.writer;
  const rollback = `fleet stack rollback --detach --safe=false --to ${version} ${shellWord(app)}`;
  const Needs = `deploy the version that has written this data with ${rollback}`;
  return { ...facts, Needs, Text: `${Needs}, and ${Text}` };
}

/** Older data is moved to the node `toId`. Without that node, a reset starts the task beside it. */
function wordedOlder(view: View, way: WayOfKind<"older">, time: string): Way {
  const Node = nameOfNode(view, way.nodeId);
  const facts = { Kind: way.kind, Names: way.names, At: way.at, Node };
  const start = `start with older data from ${Node}, left at ${time}`;
  if (way.toId === undefined) return { ...facts, Text: `${start}: ${resetCommand(way)}` };
  const To = nameOfNode(view, way.toId);
  const command = moveCommand(view, firstName(way), way.nodeId, shellWord(To));
  return { ...facts, To, Text: `${start}: ${command}` };
}

const resetCommand = ({ names }: WayOut): string =>
  `fleet volume reset ${names.map(shellWord).join(" ")}`;

/** A command that brings data back names only the first volume, and includes the others. */
const firstName = ({ names }: WayOut): string => names[0] ?? "";
