/** What a plan starts from: the request, its parsed files, and the version that it builds on. */
import type { PastedProject } from "@/src/core/stack/load/pasted_project.ts";
import type { Needs } from "@/src/core/stack/load/unread_files.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { View } from "@/src/model/view.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { Source, Version } from "../../records/model/stack.ts";
import type { TakenPorts } from "../../placement/taken_ports.model.ts";
import { currentVersion, findVersion } from "../../versions/core/history.ts";
import { wholeProject } from "../../versions/model/version_files.ts";

/** A request, with what was found out about it before the plan. */
export interface PlanInput {
  readonly stack: string;
  readonly request: DeployRequest;
  /** Undefined for a client of the manager's socket, which has all rights. */
  readonly person: Person | undefined;
  /** The request's file, with the variables and other files that it is read with. */
  readonly source: Source;
  /** The result of parsing `source`. */
  readonly parsed: PastedProject;
  /** The version that an edit or a rollback starts from. */
  readonly base: Version | undefined;
  /** The version that a rollback restores. Undefined for all other requests. */
  readonly rollbackTo: Version | undefined;
  /** The node that has the request. */
  readonly nodeId: string;
  /** The names of the networks that only that node's engine has. */
  readonly localNetworks: readonly string[];
  /** The ports at which other programs listen. Undefined until the nodes have been asked. */
  readonly takenPorts?: TakenPorts;
}

/** The version that an edit or a rollback builds on. Undefined if a client has sent its files. */
export function baseVersion(
  view: View,
  stack: string,
  request: DeployRequest,
): Version | undefined {
  if (request.Folder) return undefined;
  if (request.From === undefined) return currentVersion(view, stack);
  return findVersion(view, stack, request.From).version;
}

/** In an edit or a rollback, the version `base` supplies whatever the request leaves out. */
export function sourceOf(request: DeployRequest, base: Version | undefined): Source {
  const sent = request.Folder;
  // A client may send `.env` as a file. Undefined allows that only if `base` has such a file.
  const allowsDotEnv = sent ? true : undefined;
  // The variables and the other files, with the values of `base` where the request has none.
  const project = wholeProject(request.Project, base, allowsDotEnv);
  const overrides = sent ? sent.Overrides : base?.Overrides;
  const folder = sent ? storedFolder(sent) : base?.Folder;
  return {
    File: request.File,
    ...(project && { Project: project }),
    ...(overrides?.length && { Overrides: overrides }),
    ...(folder && { Folder: folder }),
  };
}

/**
 * A client's folder in the form that a version stores. `Parts`, the secrets with a path's content,
 * stays empty until the plan has chosen them.
 */
function storedFolder(sent: NonNullable<DeployRequest["Folder"]>): NonNullable<Source["Folder"]> {
  const Paths = sent.Paths?.map((path) => ({
    Source: path.source,
    IsShort: path.isShort,
    State: path.state,
    Parts: [],
  }));
  return { Path: sent.Path, Home: sent.Home, ...(Paths && { Paths }) };
}

/** The services whose files must exist, because the request starts them. Undefined means all. */
export function startingServices({ Run, Selection }: DeployRequest): Needs | undefined {
  if (Run) return { services: [Run.Service], noDeps: true };
  if (!Selection || Selection.Services.length === 0) return undefined;
  return { services: Selection.Services, noDeps: Selection.NoDeps };
}
