/** Decides whether a deployment's request may give its services originals. */
import { mayMountHosts } from "@/src/core/access/service_change.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import type { CheckContext } from "./check_context.ts";
import type { PlanInput } from "./plan_input.ts";
import {
  plannedOriginals,
  type StackOriginals,
} from "../../project_files/core/planned_originals.ts";
import { keptSecrets } from "../../project_files/core/updated_files.ts";

/** The id of the node whose project files the tasks may mount in place, if there is one. */
export function nodeWithOriginals(
  { view, input: { request, person } }: CheckContext,
): string | undefined {
  // A checkout of Git is temporary, and an original is a path of the host, which needs rights.
  if (request.Folder?.Checkout || !mayMountHosts(view, person)) return undefined;
  return request.Folder?.Node;
}

/** The originals that the services will mount on the node `NodeID`. None without that node. */
export function originalsOn(
  { view, input, draft }: CheckContext,
  NodeID: string | undefined,
  services: readonly ServicePlan[],
): StackOriginals {
  const { Folder, Selection } = input.request;
  if (!Folder || !NodeID) return {};
  const { stack, parsed: { file } } = input;
  // With `--no-recreate`, existing services keep their containers, and so their mounts.
  const mounting = services.filter(({ current }) => !current || !Selection?.NoRecreate);
  const { paths: { binds }, files } = draft;
  const project = { stack, file, binds, Folder, NodeID, keptSecrets: keptSecrets(files) };
  return plannedOriginals(view, project, mounting);
}

/**
 * Whether updated services lose their originals. They do if a client deploys files that cannot be
 * mounted in place, as from another machine, and in a rollback to a version that is not trusted.
 */
export function getsCopies(input: PlanInput, originalsNode: string | undefined): boolean {
  // A version is trusted if its files are from people who may write to the hosts. A rollback must
  // not give the host's files to a program that anybody else has chosen.
  if (input.rollbackTo) return !input.rollbackTo.Folder?.Origin?.IsTrusted;
  return input.request.Folder !== undefined && !originalsNode;
}
