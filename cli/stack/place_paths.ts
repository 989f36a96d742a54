import { messageOf } from "../../src/base/errors.ts";
import type { ApiClient } from "../../src/client/client.ts";
import type { PlannedFile } from "../../src/core/stack/apply_plan.ts";
import { desiredStack } from "../../src/core/stack/desired.ts";
import { keptText } from "../../src/core/stack/pasted.ts";
import { placedFile } from "../../src/core/stack/placed_file.ts";
import { newFolders, planPaths } from "../../src/core/stack/project_paths.ts";
import type { Surroundings, UsedData } from "../../src/core/stack/project_paths.ts";
import { rulesOf } from "../../src/core/stack/rules.ts";
import type { Node } from "../../src/model/node.ts";
import type { ApiInfo, ApiNode, ApiService } from "../../src/client/api_types.ts";
import { ApiError, parseHost } from "../../src/client/client.ts";
import type { VerbContext } from "../verb.ts";
import { requireManager } from "./observe.ts";
import { stackFilter } from "../../src/features/stacks/client/stack_filter.ts";
import { packedSecrets } from "../../src/core/stack/packed_secrets.ts";
import type { StackSecrets } from "../../src/core/stack/packed_secrets.ts";
import { filtersText, segment } from "../../src/client/query.ts";
import type { StackInput } from "../../src/features/stacks/client/stack_input.ts";

export interface PlacedInput extends StackInput {
  /** The secrets to create for the project's files that have changed. */
  readonly packed?: readonly PlannedFile[];
}

/**
 * Gives the project's files and folders their places in the cluster. By Swarm's rules a path is a
 * path on the nodes, so the specs stay as they are.
 * @throws FleetError invalid
 */
export async function placePaths(
  context: VerbContext,
  input: StackInput,
  { dryRun, quiet }: { readonly dryRun?: boolean; readonly quiet?: boolean },
): Promise<PlacedInput> {
  if (!input.mounted) return input;
  const { paths, isCheckout } = input.mounted;
  const stack = input.desired.name;
  await requireManager(context.client);
  const around = await surroundings(context, stack, isCheckout);
  if (!isCheckout && rulesOf(input.file) === "swarm") {
    if (!dryRun) await createFolders(context, newFolders(input.file, paths, around));
    if (!around.here) {
      const names = paths.map(({ relative }) => relative).join(", ");
      context.warn(`${names}: the nodes need these paths too; "fleet up" sends a project's files`);
    }
    return input;
  }
  const binds = planPaths(input.file, paths, around);
  for (const { note } of binds) if (note && !quiet) context.warn(note);
  const { parts, packed } = await packedSecrets(binds, around, secretsOf(context.client, stack));
  const file = placedFile(input.file, binds, parts);
  const desired = desiredStack(stack, file);
  if (JSON.stringify(desired) === JSON.stringify(input.desired)) return input;
  return { ...input, file, desired, packed, kept: () => keptText(stack, [], file) };
}

function secretsOf(client: ApiClient, stack: string): StackSecrets {
  return {
    list: () => client.get("/secrets", { query: { filters: filtersText([], stackFilter(stack)) } }),
    async holds(id, Data) {
      const path = `/fleet/secrets/${segment(id)}/compare`;
      return (await client.post<{ Same: boolean }>(path, { body: { Data } })).Same;
    },
  };
}

async function createFolders({ env, warn }: VerbContext, folders: string[]): Promise<void> {
  for (const folder of folders) {
    await env.createFolder?.(folder)
      .catch((error) => warn(`${folder} cannot be created: ${messageOf(error)}`));
  }
}

async function usedData(client: ApiClient): Promise<UsedData[]> {
  try {
    const { Volumes } = await client.get<{ Volumes: UsedData[] }>("/fleet/volumes?brief=1");
    return Volumes.sort((a, b) => (a.UsedAt ?? "") > (b.UsedAt ?? "") ? -1 : 1);
  } catch (error) {
    // Managers of 0.1 know nothing about data.
    if (error instanceof ApiError && error.status === 404) return [];
    throw error;
  }
}

async function surroundings(
  { client, env, via }: VerbContext,
  stack: string,
  isCheckout: boolean,
): Promise<Surroundings> {
  const [info, listed, services, used] = await Promise.all([
    client.get<ApiInfo>("/info"),
    client.get<ApiNode[]>("/nodes"),
    client.get<ApiService[]>("/services"),
    usedData(client),
  ]);
  const nodes = listed.map((node) => ({ ...node, Role: node.Spec.Role }) as Node);
  const isHere = ({ ID, Description, Status }: Node) =>
    // An SSH tunnel ends in a local socket too.
    via === undefined && parseHost(client.host).socket !== undefined
      ? ID === info.Swarm?.NodeID
      : env.isMachine?.(Description?.Hostname ?? "", Status.Addr ?? "");
  const here = isCheckout ? undefined : nodes.find(isHere);
  return { stack, nodes, here, used, running: services.map(({ Spec }) => Spec) };
}
