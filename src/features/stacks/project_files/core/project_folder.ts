/**
 * Prepares for the loss of a project's folder. Each version records the origin of its files, so
 * that a restore can write the folder again, and a deployment notices files that have vanished.
 */
import type { Rules } from "@/src/core/stack/rules.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import type { View } from "@/src/model/view.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { FolderOrigin, Source, Version } from "../../records/model/stack.ts";
import { isWrittenBy } from "./gets_copy.ts";
import type { PlannedBind } from "./planned_bind.ts";
import { matchingOriginals } from "@/src/model/project_files/originals.ts";
import { sameValue } from "@/src/core/dispatcher/assignments.ts";

type SentFolder = NonNullable<DeployRequest["Folder"]>;

interface Request {
  /** The folder from which the client has sent the files. An edit or a rollback has none. */
  readonly sent: SentFolder | undefined;
  /** The version that an edit or a rollback starts from. */
  readonly base: Version | undefined;
  readonly rules: Rules;
  /** Whether the person may write to the hosts. */
  readonly IsTrusted: boolean;
}

/**
 * Records in a new version where its files come from, and whether a restore may trust them. The
 * version stays as it is if it has no folder.
 */
export function withOrigin<S extends Source>(view: View, source: S, request: Request): S {
  const { Folder } = source;
  if (!Folder) return source;
  const Origin = request.sent
    ? originOfFolder(request.sent, request)
    : originOfEdit(view, withoutOutdatedFiles(source, request.base), request);
  return Origin ? { ...source, Folder: { ...Folder, Origin } } : source;
}

function originOfFolder(sent: SentFolder, { rules, IsTrusted }: Request): FolderOrigin {
  const Node = nodeOfFolder(sent, rules);
  return {
    ...(Node !== undefined && { Node }),
    ...(sent.File && { File: sent.File }),
    // `OnDisk` has the owners and modes of the files, with which a restore writes them to the host.
    ...(sent.OnDisk && IsTrusted && { OnDisk: sent.OnDisk }),
    ...(sent.InactiveMounts && IsTrusted && { InactiveMounts: sent.InactiveMounts }),
    IsTrusted,
  };
}

/**
 * The id of the node with the folder. Empty if no node has it, and undefined if that is unknown.
 */
export function nodeOfFolder(sent: SentFolder, rules: Rules): string | undefined {
  const isFromGitOrInput = sent.Checkout || sent.File === "-";
  if (isFromGitOrInput) return "";
  // By Compose's rules, a client always finds out whether it is on a node, so no id means no node.
  // By Swarm's rules, it does not always ask.
  return sent.Node ?? (rules === "compose" ? "" : undefined);
}

/**
 * The origin for an edit or a rollback, which keeps that of the version it starts from. A person
 * who may not write to the hosts makes it untrusted. An administrator never makes it trusted again,
 * because it can still have that person's files.
 */
function originOfEdit(
  view: View,
  origin: FolderOrigin | undefined,
  { base, IsTrusted }: Request,
): FolderOrigin | undefined {
  if (!IsTrusted) return { ...origin, IsTrusted };
  // `HasOtherFiles` says that the version runs with data that is not from the folder.
  return origin && hasReplacedFiles(view, base) ? { ...origin, HasOtherFiles: true } : origin;
}

/** The origin without the `Unshown` files that would undo an edit of `base`. */
function withoutOutdatedFiles(edited: Source, base: Source | undefined): FolderOrigin | undefined {
  const origin = edited.Folder?.Origin;
  if (!origin?.OnDisk?.Unshown) return origin;
  const { Unshown: unshown, ...OnDisk } = origin.OnDisk;
  if (unshown.File !== undefined) {
    const isUnedited = edited.File === base?.File && sameValue(edited.Project, base.Project);
    return isUnedited ? origin : { ...origin, OnDisk };
  }
  const textIn = (source: Source | undefined, name: string) =>
    source?.Project?.Files.find(({ Name }) => Name === name)?.Value;
  const Files = unshown.Files.filter(({ Name }) => textIn(edited, Name) === textIn(base, Name));
  return { ...origin, OnDisk: { ...OnDisk, Unshown: { ...unshown, Files } } };
}

/** Whether somebody has replaced a secret or config of the version since its deployment. */
function hasReplacedFiles(view: View, version: Version | undefined): boolean {
  return (version?.Parts?.Files ?? []).some(({ Kind, Name, ID }) => {
    const current = view.byName(Kind, Name);
    return current !== undefined && current.ID !== ID;
  });
}

/** A refusal for each mount that would get a new, empty folder in place of its read-only files. */
export function vanishedFiles(
  binds: readonly PlannedBind[],
  current: Version | undefined,
): string[] {
  return binds
    .filter(({ path }) => path.state === "missing" && !isWrittenBy(binds, path.source))
    .filter(({ path }) => hasStoredFiles(current, path.relative))
    .map(({ service, path }) =>
      `service ${service} would lose its files in ${path.relative}, which is missing here: put it back, or create it empty`
    );
}

/**
 * Whether the version has the files of this path in secrets, whose names are the path's `Parts`.
 */
function hasStoredFiles(version: Version | undefined, relative: string | undefined): boolean {
  return (version?.Folder?.Paths ?? []).some((path) =>
    path.Relative === relative && path.State === "filled" && path.Parts.length > 0
  );
}

/**
 * Runs after all machines were lost, for each service that mounts originals. The recovery may write
 * the files of secrets so that only their owner can read them. With `NeedsReadable`, a container
 * gets the stored copy of each file that not all users can read. Awaited files need no such care,
 * because a backup brings them back with their owners and modes.
 */
export function requireReadableOriginals(tx: Transaction): void {
  for (const { Originals, ...service } of [...tx.all("service")]) {
    if (!Originals) continue;
    const files = matchingOriginals(Originals, service.Spec.TaskTemplate?.ContainerSpec);
    if (files.length > 0 && files.every(({ Source }) => tx.get("volume", Source)?.Awaited)) {
      continue;
    }
    tx.update("service", { ...service, Originals: { ...Originals, NeedsReadable: true } });
  }
}
