/**
 * Finds the deployments that `fleet up` from an older folder would undo. They came from elsewhere
 * after this folder's last deployment: from another folder, from Git, or as an edit in the cluster.
 * One rule covers all of them: their files had a change, and this folder's files take it back.
 */
import type { View } from "@/src/model/view.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { Version } from "../../records/model/stack.ts";
import { hasRun, historyOf } from "./history.ts";
import { takesBack, type Texts, textsOfVersion } from "./version_texts.ts";

type SentFolder = NonNullable<DeployRequest["Folder"]>;

/** A sentence names this many files, and there are sentences for this many deployments. */
const MAX_NAMED = 5;

interface NextDeployment {
  readonly stack: string;
  readonly folder: SentFolder;
  /** Reads the files that the folder has now. */
  readonly texts: () => Texts;
  /** The secrets that keep their data, whatever the folder's files have. */
  readonly keptSecrets: readonly string[];
  /** Set if the person has already agreed to undo the edits in the cluster. */
  readonly dropsEdits: boolean;
}

/** One sentence for each deployment that the folder's files would undo, oldest first. */
export function undoneDeployments(view: View, next: NextDeployment): string[] {
  const history = historyOf(view, next.stack).filter(hasRun).map(({ version }) => version);
  const known = lastKnownVersion(history, next);
  if (!known) return [];
  const newer = history.filter(({ Number }) => Number > known.Number).toReversed();
  const foreign = newer.filter((version) => !isFromFolder(version, next.folder));
  if (foreign.length === 0) return [];

  const undone = undoneFiles(
    textsOfVersion(view, known),
    textsOfVersion(view, foreign.at(-1)!),
    next.texts(),
  ).filter((name) => !next.keptSecrets.some((secret) => name === `secret ${secret}`));
  if (undone.length === 0) return [];
  const sentences: string[] = [];
  let before = textsOfVersion(view, known);
  for (const version of newer) {
    const after = textsOfVersion(view, version);
    const names = undone.filter((name) => before.get(name) !== after.get(name));
    const isAgreed = next.dropsEdits && isEdit(version);
    if (names.length > 0 && foreign.includes(version) && !isAgreed) {
      sentences.push(undoSentence(view, version, names));
    }
    before = after;
  }
  return sentences.slice(-MAX_NAMED);
}

/**
 * The newest version that the folder has deployed, or from which it was checked out. Without one,
 * the folder can be of any age, so the oldest version stands in.
 */
function lastKnownVersion(
  history: readonly Version[],
  { folder }: NextDeployment,
): Version | undefined {
  const own = history.filter((version) =>
    isFromFolder(version, folder) || version.Number === folder.CheckedOut
  );
  // After `fleet up db`, the other services still run what came from elsewhere.
  return own.find(({ Skipped }) => !Skipped) ?? own[0] ?? history.at(-1);
}

/** An edit or a rollback keeps the folder of the version that it starts from, and has `Base`. */
const isEdit = ({ Base }: Version): boolean => Base !== undefined;

function isFromFolder(version: Version, sent: SentFolder): boolean {
  if (isEdit(version) || version.Folder?.Path !== sent.Path) return false;
  // The node is empty for a laptop, and absent if it is unknown.
  const nodeId = version.Folder.Origin?.Node;
  return nodeId === undefined || nodeId === (sent.Node ?? "");
}

function undoneFiles(known: Texts, newest: Texts, next: Texts): string[] {
  return [...new Set([...known.keys(), ...newest.keys()])]
    .filter((name) => takesBack(known.get(name), newest.get(name), next.get(name)));
}

function undoSentence(view: View, version: Version, names: readonly string[]): string {
  const { Number, Author, Time } = version;
  const time = `${Time.slice(0, 10)} ${Time.slice(11, 16)} UTC`;
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
  const files = names.slice(0, MAX_NAMED).join(", ") + more;
  const deployed = `${Author} deployed at ${time} ${originText(view, version)}`;
  return `these files would undo version ${Number}, which ${deployed}: they lack its changes of ${files}`;
}

function originText(view: View, version: Version): string {
  const { Folder, Author } = version;
  if (Author.startsWith("repo ")) return "from Git";
  if (!Folder || isEdit(version)) return "as an edit in the cluster";
  const nodeId = Folder.Origin?.Node;
  return `from ${Folder.Path}${nodeId ? ` on ${nameOfNode(view, nodeId)}` : ""}`;
}
