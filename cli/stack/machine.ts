/** Adds to a request what only the machine with the project's files knows. */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import type { ApiNode, ApiService } from "@/src/client/api_types.ts";
import { parseHost } from "@/src/client/client.ts";
import { newFolders } from "@/src/core/stack/project_files/project_paths.ts";
import { rulesOf } from "@/src/core/stack/rules.ts";
import type { FilesRequest, StackInput } from "@/src/features/stacks/read/client/stack_input.ts";
import type { StackDetails } from "@/src/features/stacks/overview/listed_stack.model.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { registryOf } from "@/src/model/images/registry_login.ts";
import { registryAuth } from "../registry_auth.ts";
import type { VerbContext } from "../verb.ts";
import {
  proxyEntry,
  proxyVariables,
  readDockerConfig,
} from "@/src/features/stacks/docker_config/docker_config.client.ts";
import { onDisk } from "@/src/features/stacks/read/client/files_on_disk.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

export async function thisMachine(
  context: VerbContext,
  input: StackInput,
  details: StackDetails,
  { dryRun }: { readonly dryRun?: boolean },
): Promise<FilesRequest["Folder"]> {
  const { client, env, via, warn } = context;
  const { desired, file, unsent } = input;
  const config = await readDockerConfig(env, warn) ?? {};
  // Docker's own `stack deploy` gives services no proxies.
  const entry = rulesOf(file) === "compose" && await proxyEntry(env, config, context);
  const Folder = { ...input.request.Folder, ...(entry && { Proxies: proxyVariables(entry) }) };
  const images = desired.services.map((spec) => spec.TaskTemplate?.ContainerSpec?.Image ?? "")
    .map(withoutDigest);
  const Logins: Record<string, string> = {};
  for (const same of Map.groupBy(images, registryOf).values()) {
    const login = await registryAuth(env, same[0]!);
    for (const image of same) Logins[image] = login;
  }
  const { Paths = unsent } = Folder;
  // Such a checkout lacks the app's data, so it counts as a folder on a machine outside the cluster.
  if (input.isCheckoutElsewhere) {
    checkNoNodePaths(unsent);
    return { ...Folder, Logins };
  }
  if (Paths.length === 0 && rulesOf(file) === "swarm") return { ...Folder, Logins };
  // An SSH tunnel ends in a local socket too.
  const isLocal = via === undefined && parseHost(client.host).socket !== undefined;
  const hereId = isLocal ? details.NodeID : await idOfThisMachine(context);
  if (unsent.length > 0 && hereId === undefined) {
    const names = unsent.map(({ relative }) => relative).join(", ");
    warn(`${names}: the nodes need these paths too; "fleet up" sends a project's files`);
  } else if (unsent.length > 0 && !dryRun) {
    const running = (await client.get<ApiService[]>("/services")).map(({ Spec }) => Spec);
    const nodes = await client.get<ApiNode[]>("/nodes");
    const here = nodes.find(({ ID }) => ID === hereId)!;
    const node = { ...here, Role: here.Spec.Role } as Node;
    for (const folder of newFolders(file, unsent, { here: node, running })) {
      // A folder that the stack has used may be on a disk that is not mounted.
      if (details.Rules === "compose" && details.Folders.includes(folder)) continue;
      await env.createFolder?.(folder)
        .catch((error) => warn(`${folder} cannot be created: ${messageOf(error)}`));
    }
  }
  const Gone = await goneNeighbours(context, Folder.Path, details);
  if (hereId === undefined) return { ...Folder, Logins, ...(Gone.length > 0 && { Gone }) };
  for (const folder of details.Folders) {
    if (Paths.some(({ source }) => source === folder)) continue;
    const found = await env.examinePath?.(folder, true).catch(() => undefined);
    if (found && found.state !== "filled") Gone.push(folder);
  }
  return { ...Folder, Logins, Gone, Node: hereId, OnDisk: await onDisk(env, input) };
}

/**
 * The other stacks' project folders beside `folder` that no longer exist, as after a rename.
 * Folders elsewhere are not examined, because they can be on a share that does not answer.
 */
async function goneNeighbours(
  { env }: VerbContext,
  folder: string,
  { OtherProjects = [] }: StackDetails,
): Promise<string[]> {
  const parentOf = (path: string) => path.slice(0, path.lastIndexOf("/"));
  const gone: string[] = [];
  for (const other of OtherProjects) {
    if (parentOf(other) === parentOf(folder) && !await env.exists(other)) gone.push(other);
  }
  return gone;
}

/** By Swarm's rules, `./data` in a checkout would become another path on the nodes. */
function checkNoNodePaths(unsent: StackInput["unsent"]): void {
  if (unsent.length === 0) return;
  const names = unsent.map(({ relative }) => relative).join(", ");
  throw new FleetError(
    "invalid",
    `${names} would mean a new path in this checkout: write the path that the nodes have (fleet stack export shows it)`,
  );
}

/** The id of the node on which this command runs, if the machine is one. */
async function idOfThisMachine({ client, env }: VerbContext): Promise<string | undefined> {
  const nodes = await client.get<ApiNode[]>("/nodes");
  return nodes.find(({ Description, Status }) =>
    env.isMachine?.(Description?.Hostname ?? "", Status.Addr ?? "")
  )?.ID;
}
