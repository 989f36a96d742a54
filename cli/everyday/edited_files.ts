/** Under Docker Compose, a restart shows a service its edited files. So it renews their copies. */
import { messageOf } from "@/src/base/errors.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type {
  FilesAnswer,
  ServiceFiles,
} from "@/src/features/stacks/project_files/model/service_files.ts";
import {
  followsCompose,
  projectLabels,
  SERVICE_LABEL,
  stackService,
} from "@/src/model/stacks/compose_labels.ts";
import { copiedPaths } from "../service/copied_paths.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import { composeFlags, type ProjectFlags } from "../project/project_flags.ts";
import { managersStack } from "../stack/stack_details.ts";
import type { VerbContext } from "../verb.ts";
import { findCompose } from "@/src/features/stacks/read/client/find_compose.ts";
import { FOLDERS_LABEL } from "@/src/model/containers/bind_settings.ts";

/**
 * Sends the edited files of the project in this folder, and returns the services' new references.
 * A restart may be urgent, so whatever prevents this is only a warning.
 */
export async function sendEditedFiles(
  context: VerbContext,
  services: readonly ApiService[],
  project: ProjectFlags,
): Promise<readonly ServiceFiles[]> {
  // A writable file can have moved to another node.
  const mayHaveMoved = services.some(({ Spec }) => Spec.Labels?.[FOLDERS_LABEL]) &&
    (await context.client.get<unknown[]>("/nodes")).length > 1;
  const holders = services.filter(({ Spec: { Labels, TaskTemplate } }) => {
    const { Secrets = [], Configs = [] } = TaskTemplate?.ContainerSpec ?? {};
    return followsCompose(Labels) && !Labels?.[REPO_LABEL] &&
      (Secrets.length + Configs.length > 0 || mayHaveMoved && Labels?.[FOLDERS_LABEL]);
  });
  if (holders.length === 0) return [];
  let [why, answer]: [string, FilesAnswer | undefined] = ["", undefined];
  try {
    answer = await send(context, holders, project);
  } catch (error) {
    why = ` (${messageOf(error)})`;
  }
  for (const warning of answer?.Warnings ?? []) context.warn(warning);
  for (const name of answer?.Unsent ?? []) {
    context.warn(
      `The ${name} differs from its file, and was replaced after the last deployment: "fleet up" sends the file.`,
    );
  }
  for (const service of holders) {
    const { Spec } = service;
    if (answer?.Services.some(({ Name }) => Name === Spec.Name)) continue;
    const { all, mounts: paths } = await copiedPaths(context, service);
    if (all.length === 0) continue;
    const what = paths.length > 0 ? paths.join(", ") : "its secrets and configs";
    context.warn(
      `${Spec.Name} keeps its copy of ${what}${why}: "fleet up" in the project's folder sends edited files.`,
    );
  }
  return answer?.Services ?? [];
}

/** Returns undefined if this folder has no project with any of the services. */
async function send(
  given: VerbContext,
  services: readonly ApiService[],
  project: ProjectFlags,
): Promise<FilesAnswer | undefined> {
  const context = { ...given, warn: () => {} };
  const keys = services.map(({ Spec: { Name = "", Labels } }) =>
    projectLabels(Name, Labels)[SERVICE_LABEL]!
  );
  const flags = composeFlags({ ...project, noDeps: true }, keys);
  if (project.file?.includes("-") || !await findCompose(context, flags).catch(() => undefined)) {
    return;
  }
  // Most restarts send no file, and need not load this code.
  const { readStackInput } = await import("@/src/features/stacks/read/client/stack_input.ts");
  const { thisMachine } = await import("../stack/machine.ts");
  const input = await readStackInput(context, project.projectName, flags);
  const { name } = input.desired;
  const Services = Object.keys(input.file.services)
    .filter((key) => services.some(({ Spec }) => Spec.Name === stackService(name, key)));
  if (Services.length === 0) return;
  const Folder = await thisMachine(context, input, await managersStack(context.client, name), {});
  const body = { ...input.request, Folder, Selection: { Services, Inactive: [], NoDeps: true } };
  return await context.client.post<FilesAnswer>(`${stackPath(name)}/files`, { body });
}
