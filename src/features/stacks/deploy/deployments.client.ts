/** Submits a deployment to the cluster and follows it, for the command line and for Git. */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { ApiClient } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import type { DeployAnswer, DeployRequest } from "../request/request.model.ts";
import type { StackDetails } from "../overview/listed_stack.model.ts";
import type { Deployment } from "../records/model/stack.ts";
import { hasSucceeded } from "../records/model/goals.ts";
import { BuildError } from "@/src/core/stack/build/build_error.ts";
import type { JobSource } from "@/src/client/until_ended.ts";

/** A verdict that is this late will not come, because the cluster has no leader. */
const MAX_LATE_MS = 120_000;

export const stackPath = (stack: string): string => `/fleet/stacks/${segment(stack)}`;

/** Reads the stack's services, versions and data from the manager. */
export const stackDetails = (client: ApiClient, stack: string): Promise<StackDetails> =>
  client.get<StackDetails>(stackPath(stack));

export const submit = (
  client: ApiClient,
  stack: string,
  body: DeployRequest,
): Promise<DeployAnswer> => client.post(`${stackPath(stack)}/deploy`, { body });

/** Records why a file was not deployed. The caller reports `error`, even if this fails. */
export async function recordAborted(
  client: ApiClient,
  stack: string,
  log: Pick<DeployRequest, "File" | "Warnings" | "Output">,
  error: unknown,
): Promise<void> {
  const body = { ...log, Reason: error instanceof BuildError ? error.reason : messageOf(error) };
  await client.post(`${stackPath(stack)}/aborted`, { body }).catch(() => {});
}

/**
 * Returns a poller for the deployment's record. It has its result once the deployment has met the
 * goal or has its verdict.
 * @param first the record as the manager has answered it
 * @param show gets each state of the record, the first one too
 */
export function deploymentSource(
  { client, env }: { readonly client: ApiClient; readonly env: { now(): number } },
  first: Deployment,
  show?: (record: Deployment) => void,
): JobSource<Deployment> {
  const path = `${stackPath(first.Stack)}/deployments/${first.ID.slice(first.Stack.length + 1)}`;
  let record = first;
  let changedMs = env.now();
  return {
    title: `deployment of ${first.Stack}`,
    async poll(signal) {
      show?.(record);
      if (record.Result !== "deploying" || hasSucceeded(record, first.Goal)) {
        return { result: record };
      }
      if (env.now() > changedMs + record.TimeoutMs + MAX_LATE_MS) {
        throw new FleetError("timeout", `no leader has judged ${first.Stack}: see "fleet doctor"`);
      }
      const after = record.Version.Index;
      const next = await client.get<Deployment>(path, { query: { after }, signal });
      if (next.Version.Index > after) {
        record = next;
        changedMs = env.now();
      }
      return "waited";
    },
  };
}
