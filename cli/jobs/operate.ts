/** Asks the leader to stop, start or restart services, and follows that. */
import type { ApiService } from "@/src/client/api_types.ts";
import {
  failureOf,
  type NewOperation,
  type Operation,
  type OperationRequest,
  queuedNames,
  type Target,
} from "@/src/features/stacks/operations/operation.model.ts";
import { NotConvergedError } from "../exit_codes.ts";
import type { ProjectFlags } from "../project/project_flags.ts";
import type { VerbContext } from "../verb.ts";
import { followJob } from "./follow.ts";

interface Following {
  readonly detach?: boolean | undefined;
  /** Each gets a service once: when its turn comes, and when it is done. */
  readonly begun?: (target: Target) => void;
  readonly done?: (target: Target) => void;
  /** Gets the reasons for which services wait. */
  readonly waits?: ((line: string) => void) | undefined;
}

/** Returns the last record, whatever its result. @throws InterruptedError */
export async function followOperation(
  context: VerbContext,
  body: OperationRequest,
  { detach, begun, done, waits }: Following = {},
): Promise<NewOperation> {
  const { client, warn } = context;
  const said = new Set<string>();
  const isNew = (key: string): boolean => said.size < said.add(key).size;
  const show = ({ Services, Warnings, Result }: NewOperation): void => {
    for (const one of Services) {
      const { Name, State, Reason } = one;
      // Until the last service has started, an earlier one can still fail.
      const isDone = State === "done" && (body.Kind !== "start" || Result !== "running");
      if (State !== "queued" && isNew(`begun ${Name}`)) begun?.(one);
      if ((isDone || detach) && isNew(`done ${Name}`)) done?.(one);
      if (State === "working" && Reason && isNew(`${Name}: ${Reason}`)) {
        waits?.(`${Name}: ${Reason}`);
      }
    }
    for (const line of Warnings.filter(isNew)) warn(line);
  };
  let record = await client.post<Operation>("/fleet/operations", { body });
  return await followJob(context, {
    title: body.Kind === "wait" ? "start" : body.Kind,
    jobs: () => [],
    async poll(signal) {
      show(record);
      if (detach || record.Result !== "running") return { result: record };
      const after = record.Version.Index;
      record = await client.get(`/fleet/operations/${record.ID}`, { query: { after }, signal });
      return "waited";
    },
  });
}

/** @throws NotConvergedError if the operation fails; InterruptedError */
export async function operate(
  context: VerbContext,
  body: OperationRequest,
  how?: Following,
): Promise<void> {
  if (body.Services.length === 0) return;
  const record = await followOperation(context, body, how);
  if (record.Result !== "failed") return;
  const rest = queuedNames(record).join(", ");
  if (rest) context.warn(`Not ${body.Kind === "stop" ? "stopped" : `${body.Kind}ed`}: ${rest}`);
  throw new NotConvergedError(failureOf(record));
}

/** Stores the project's edited files, and returns them as a part of each service's request. */
export async function editedFiles(
  context: VerbContext,
  services: readonly ApiService[],
  project: ProjectFlags,
): Promise<(service: ApiService) => Pick<Target, "Files">> {
  const { sendEditedFiles } = await import("../everyday/edited_files.ts");
  const all = (await sendEditedFiles(context, services, project)).filter(({ Edited }) => Edited[0]);
  for (const { Name, Edited } of all) context.print(`${Name} gets the edited ${Edited.join(", ")}`);
  return ({ Spec }) => {
    const own = all.find(({ Name }) => Name === Spec.Name);
    return own ? { Files: { Secrets: own.Secrets, Configs: own.Configs } } : {};
  };
}
