/** Decides where the files of a project may be written again, and has that node write them. */
import { messageOf } from "../../../base/errors.ts";
import { nameOfNode } from "../../../core/data/reasons.ts";
import { originalFiles } from "../../../core/stack/original_files.ts";
import type { readProject } from "../../../core/stack/pasted_project.ts";
import { NO_NEEDS } from "../../../core/stack/unread_files.ts";
import { callNode } from "../../../model/call_node.ts";
import type { NodeLink } from "../../../model/call_node.ts";
import { stackService } from "../../../model/compose_labels.ts";
import { nodeName } from "../../../model/node.ts";
import { knowsCall } from "../../../model/node_call.ts";
import type { Originals } from "../../../model/originals_schema.ts";
import { isInside, writtenSources } from "../../../model/task_data.ts";
import type { View } from "../../../model/view.ts";
import { BACKUP_CALLS } from "../model/backup_calls.ts";
import type { ProjectOrder, WrittenProject } from "../model/project_folder.ts";
import { PIECE_CHARS } from "../model/stack_backup.ts";
import type { StackState } from "../model/stack_backup.ts";
import { projectItems } from "./project_items.ts";
import type { Project } from "./project_items.ts";
import { isOnNoNode, isTrusted } from "./project_trust.ts";
import { versionInUse } from "../../stacks/model/revival.ts";
import { currentVersions } from "../../stacks/model/parts.ts";

const WRITE = BACKUP_CALLS["project-write"];

interface Means {
  readonly link: NodeLink;
  readonly read: typeof readProject;
  readonly look: <T>(at: (view: View) => T) => T | Promise<T>;
  readonly signal: AbortSignal;
}

interface Wish {
  readonly stack: string;
  readonly state: StackState;
  /** The manager that gets the files if the cluster lacks the project's node. */
  readonly managerId: string;
  readonly isRecovery: boolean;
}

export interface ReturnedProject {
  /** Absent if no file was missing. */
  readonly note?: string;
  readonly hasFailed?: boolean;
  readonly isVouched?: boolean;
  /** The written files that each service can mount in place. */
  readonly written?: Record<string, Originals>;
}

/** A failure becomes a note, because the app must come back without its folder too. */
export async function returnProject(means: Means, wish: Wish): Promise<ReturnedProject> {
  const { stack, state } = wish;
  const [version, Folder] = [state.Version, state.Version?.Folder];
  if (!version || !Folder || isOnNoNode(version)) return {};
  // A second folder would invite deployments of the past.
  const now = await means.look((view) => versionInUse(view, stack)?.Folder?.Path);
  if (now !== undefined && now !== Folder.Path) return {};
  try {
    const { file } = await means.read(stack, version, NO_NEEDS);
    const project = { stack, state, version, Folder, file };
    const { NodeID, node, isAble, order, command, isVouched } = await means.look((view) =>
      planned(view, project, wish)
    );
    if (!isAble) {
      return {
        note: `the files of ${Folder.Path} are not checked, because ${node} needs an upgrade`,
      };
    }
    const answer = await send(means, NodeID, order);
    const note = noteOf(order, answer, { node, command });
    const isBack = (path = ""): boolean => answer.written.includes(path);
    const written = Object.entries(file.services).map(([key, { volumes = [] }]) => {
      const Files = originalFiles(project, key, volumes).filter(({ Source }) => isBack(Source));
      return [stackService(stack, key), { NodeID, Files }] as const;
    }).filter(([, { Files }]) => Files.length > 0);
    return { ...(note && { note }), isVouched, written: Object.fromEntries(written) };
  } catch (error) {
    means.signal.throwIfAborted();
    return {
      note: `the files of ${Folder.Path} are not written: ${messageOf(error)}`,
      hasFailed: true,
    };
  }
}

function planned(view: View, project: Project, { managerId, isRecovery }: Wish) {
  const { stack, state, version, Folder: { Path: folder, Origin } } = project;
  const isWithin = (path: string, outer: string): boolean => isInside(`${path}/`, outer);
  const began = state.Data.find(({ Path, Source }) => Path && isWithin(Source, folder))?.Node;
  const known = [...view.all("node")]
    .find((node) => Origin?.Node ? node.ID === Origin.Node : nodeName(node) === began);
  const NodeID = known?.Status.State === "ready" ? known.ID : managerId;
  const { items, command } = projectItems(project);
  // Only its own restore writes into data. Other files there would count as data that has survived.
  const data = [
    ...state.Services.flatMap(({ TaskTemplate }) => writtenSources(TaskTemplate)),
    ...state.Data.map(({ Source }) => Source).filter((name) => view.get("volume", name)?.Awaited),
  ];
  const isLost = [...view.all("volume")].some(({ ID, Awaited, Places }) =>
    isWithin(folder, ID) && (Awaited || Places.some((one) => one.NodeID === NodeID && one.GoneAt))
  );
  const own = items.map(({ path }) => path).filter((path) => isWithin(path, folder));
  const isVouched = isTrusted(view, stack, state, own);
  // Each version has only its own part of a common `.env`.
  const isCommon = [...currentVersions(view)].some(([other, { Folder }]) =>
    other !== stack && Folder?.Path === folder
  );
  const named = ["mount", "named", "secret"] as const;
  const order: ProjectOrder = {
    ...{ stack, folder, version: version.Number },
    items: items.filter(({ path }) => !data.some((name) => isWithin(path, name))),
    // The variables may have come from a shell, and people delete the files of Swarm's secrets.
    completes: isRecovery ? [...named, "variables"] : project.Folder.Paths ? named : [],
    inPlace: !isLost && !isCommon && isVouched,
  };
  const isAble = knowsCall(view.get("node", NodeID), WRITE);
  return { NodeID, node: nameOfNode(view, NodeID), isAble, order, command, isVouched };
}

async function send(
  { link, signal }: Means,
  nodeId: string,
  order: ProjectOrder,
): Promise<WrittenProject> {
  const whole = JSON.stringify(order);
  for (let offset = 0;; offset += PIECE_CHARS) {
    const end = offset + PIECE_CHARS;
    const piece = { offset, text: whole.slice(offset, end), isLast: end >= whole.length };
    const answer = await callNode(link, nodeId, WRITE, { stack: order.stack, ...piece }, {
      signal,
    });
    if (piece.isLast) return answer;
  }
}

function noteOf(
  { folder, items }: ProjectOrder,
  { written, spare }: WrittenProject,
  { node, command }: { readonly node: string; readonly command: string },
): string {
  const hasSecrets = items.some(({ role, path }) => role === "secret" && written.includes(path));
  return [
    written.length > 0 &&
    `the project's missing files are back in ${folder} on ${node}, for ${command}`,
    hasSecrets && "only their owner can read the files of secrets",
    spare &&
    `files that fleet may not write to their old paths are in ${spare} on ${node}: check them, and copy them there`,
  ].filter(Boolean).join("; ");
}
