import { FleetError, kindOf, withCause } from "@/src/base/errors.ts";
import { checkFileObjectName } from "@/src/model/names.ts";
import type {
  ApiConfig,
  ApiInfo,
  ApiNetwork,
  ApiNode,
  ApiSecret,
  ApiService,
} from "@/src/client/api_types.ts";
import { type ApiClient, connect, ConnectError, isPermission } from "@/src/client/client.ts";
import { clientTls } from "@/src/client/client_tls.ts";
import type { CliEnvironment } from "../environment.ts";
import { EXIT } from "../exit_codes.ts";
import { putNode } from "../node/shared.ts";
import { segment } from "@/src/client/query.ts";
import { resolveReferences } from "../service/references.ts";
import { referencesOf, withIds } from "@/src/core/stack/plan/references.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { stackDetails, stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import { type Batch, batchOf, KINDS, stacksOf } from "./batches.ts";
import { type ClusterPicture, importLines, type ImportPlan, planImport } from "./plan.ts";
import { commonMounts } from "@/src/model/data/task_data.ts";
import type { Policy } from "@/src/model/cluster/cluster.ts";

export const verb = defineVerb({
  define: (command) =>
    command.value(
      "--from <host>",
      "Docker Engine of a Swarm manager (unix:///path or tcp://host:port)",
    )
      .flag("--dry-run", "Print the plan and do nothing")
      .value("--secret-dir <path>", "Folder with a file for each secret, named after it")
      .flag("--stopped", "Create replicated services with no replicas; fleet restart starts them")
      .flag("--new-subnets", "Let this cluster choose the networks' subnets")
      .addHelpText(
        "after",
        "\nThe Swarm is only read, and existing objects here are not changed, so you can run an interrupted import\n" +
          "again. A Swarm does not reveal the data of its secrets: create them first with fleet secret create,\n" +
          "or pass their files with --secret-dir.",
      )
      .examples(
        "fleet import swarm --from unix:///var/run/docker.sock --dry-run",
        "fleet import swarm --from tcp://10.0.0.1:2375 --secret-dir ./secrets --stopped",
      ),
  async run(context, _args, flags) {
    if (!flags.from) throw new FleetError("invalid", "name the Swarm: --from HOST");
    const source = await connectToEngine(flags.from, context.env);
    try {
      const from = await pictureOf(source, true);
      const to = await pictureOf(context.client, false);
      const secretData = await readSecrets(context, from.secrets, flags.secretDir);
      const plan = planImport(from, to, {
        secretData: new Set(secretData.keys()),
        stopped: flags.stopped === true,
        keepSubnets: flags.newSubnets !== true,
      });
      const lines = importLines(plan);
      for (const line of lines) context.print(line);
      if (lines.length === 0) context.print("nothing to import: everything already exists");
      await warnOfData(context, plan);
      return await apply(context, plan, secretData, flags.dryRun === true);
    } finally {
      source.close();
    }
  },
});

/** In Swarm, a task starts on any node, with or without its data. */
async function warnOfData({ client, warn }: VerbContext, { services }: ImportPlan): Promise<void> {
  const names = services.filter(({ Mode, TaskTemplate }) =>
    !Mode?.Global && !Mode?.GlobalJob && commonMounts(TaskTemplate).some(({ writes }) => writes)
  ).map(({ Name }) => Name);
  if (names.length === 0) return;
  const policy = await client.get<Policy>("/fleet/policy").catch(() => undefined);
  if (policy?.Volumes !== "stay") return;
  warn(
    `Unlike in Swarm, the tasks of ${
      names.join(", ")
    } wait for the node with their data, and the import copies no data. The label fleet.volumes=anywhere lets them start empty.`,
  );
}

async function connectToEngine(host: string, env: CliEnvironment): Promise<ApiClient> {
  const folder = env.variable("FLEET_CERT_PATH") || env.variable("DOCKER_CERT_PATH");
  if (isPlain(host, folder)) return connect(host, "none");
  // The empty token overrides FLEET_TOKEN, which must only be sent to fleet's agents.
  return connect(host, await clientTls(host, env, folder, ""));
}

/**
 * Whether to connect to an engine without TLS. True on port 2375, Docker's plain HTTP port. Also
 * true if no certificates are configured, as in Docker's client.
 */
export function isPlain(host: string, certPath: string | undefined): boolean {
  return host.startsWith("tcp://") && (!certPath || /:2375\/?$/.test(host));
}

/** @throws FleetError unavailable when no manager answers */
async function pictureOf(client: ApiClient, foreign: boolean): Promise<ClusterPicture> {
  const { Swarm } = await client.get<ApiInfo>("/info").catch((error: unknown) => {
    if (!foreign || !(error instanceof ConnectError) || isPermission(error.cause)) throw error;
    // The original error message mentions fleet's agent. Replace the message, because this client
    // connects to a Docker Engine.
    throw new FleetError(
      "unavailable",
      `no Docker Engine answers at ${client.host}: give --from the address of one that is a manager of the Swarm, ` +
        `as in --from unix:///var/run/docker.sock`,
      { cause: error },
    );
  });
  // A fleet node that is not a manager refuses the requests below, and names the way out.
  if (foreign && !Swarm?.ControlAvailable) {
    throw new FleetError(
      "unavailable",
      `the engine at ${client.host} is not a Swarm manager: name one, as in --from tcp://10.0.0.1:2375`,
    );
  }
  const [networks, secrets, configs, services, nodes] = await Promise.all([
    client.get<ApiNetwork[]>("/networks"),
    client.get<ApiSecret[]>("/secrets"),
    client.get<ApiConfig[]>("/configs"),
    client.get<ApiService[]>("/services"),
    client.get<ApiNode[]>("/nodes"),
  ]);
  return { networks, secrets, configs, services, nodes };
}

async function readSecrets(
  { env }: VerbContext,
  secrets: readonly ApiSecret[],
  folder: string | undefined,
): Promise<Map<string, string>> {
  const out = new Map<string, string>();
  if (folder === undefined) return out;
  for (const { Spec: { Name = "" } } of secrets) {
    try {
      // Validate the name, because it comes from the source cluster. With a slash, it could point
      // to a file outside the folder.
      checkFileObjectName("secret", Name);
      out.set(Name, (await env.readFile(`${folder}/${Name}`, "other")).toBase64());
    } catch (error) {
      // Ignore a secret that has no file: the plan reports it as missing.
      if (!["invalid", "not-found"].includes(kindOf(error))) throw error;
    }
  }
  return out;
}

/** Checks the stacks, and then applies the plan. A refused stack or object blocks no other. */
async function apply(
  { client, print, warn }: VerbContext,
  plan: ImportPlan,
  secretData: ReadonlyMap<string, string>,
  dryRun: boolean,
): Promise<number> {
  const all: Batch = {
    Networks: plan.networks,
    Secrets: plan.secrets.map(({ Spec }) => ({ ...Spec, Data: secretData.get(Spec.Name ?? "") })),
    Configs: plan.configs.map(({ Spec }) => Spec),
    Services: plan.services,
  };
  const failures: { what: string; error: FleetError }[] = [];
  const attempt = async (what: string, act: () => Promise<unknown>, parts: string[] = []) => {
    try {
      await act();
      for (const part of [...parts, what]) print(`done: ${part}`);
    } catch (error) {
      if (!(error instanceof FleetError)) throw error;
      failures.push({ what, error });
    }
  };
  const deploy = (stack: string, body: object) =>
    client.post(`${stackPath(stack)}/import`, { body });
  const stacks: string[] = [];
  for (const stack of stacksOf(all)) {
    await stackDetails(client, stack);
    await deploy(stack, { ...batchOf(all, stack, true), DryRun: true })
      .then(() => stacks.push(stack), (error) => {
        // A cluster that takes no work refuses every stack, so the import does not begin.
        if (!(error instanceof FleetError) || error.kind === "unavailable") throw error;
        failures.push({ what: `stack ${stack}`, error });
      });
  }
  if (!dryRun) {
    const title = (kind: string, name = "") => `${kind.toLowerCase().slice(0, -1)} ${name}`;
    const rest = batchOf(all, "");
    for (const kind of ["Networks", "Secrets", "Configs"] as const) {
      const path = `/${kind.toLowerCase()}/create`;
      for (const body of rest[kind]) {
        await attempt(title(kind, body.Name), () => client.post(path, { body }));
      }
    }
    for (const { id, hostname, labels } of plan.nodes) {
      await attempt(`labels of node ${hostname}`, async () => {
        const node = await client.get<ApiNode>(`/nodes/${segment(id)}`);
        await putNode(client, node, { ...node.Spec, Labels: { ...node.Spec.Labels, ...labels } });
      });
    }
    for (const stack of stacks) {
      const batch = batchOf(all, stack);
      const parts = KINDS.flatMap((kind) => batch[kind].map(({ Name }) => title(kind, Name)));
      await attempt(`stack ${stack}`, () => deploy(stack, batch), parts);
    }
    for (const spec of rest.Services) {
      await attempt(`service ${spec.Name}`, async () => {
        // Look up the secrets and configs by name, and replace their Swarm ids with this cluster's.
        const held = spec.TaskTemplate?.ContainerSpec?.Privileges?.CredentialSpec?.Config;
        const ids = await resolveReferences(client, { ...referencesOf(spec), networks: [] });
        const body = withIds(
          spec,
          ids,
          ({ ConfigID }) => ConfigID !== undefined && ConfigID === held,
        );
        await client.post("/services/create", { body });
      });
    }
  }
  const outcome = dryRun ? "would fail" : "has failed";
  for (const { what, error } of failures) warn(withCause(`${what} ${outcome}`, error));
  return failures.length > 0 ? EXIT.failed : EXIT.ok;
}
