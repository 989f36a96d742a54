/** Starts a project with the real Docker Compose, on the connected node's engine. */
import { FleetError, withCause } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { ignoreMissing } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import { childConfig } from "@/src/features/stacks/docker_config/child_config.client.ts";
import type { StackInput } from "@/src/features/stacks/read/client/stack_input.ts";
import type { EjectPlan } from "@/src/features/stacks/takeover/eject.model.ts";
import { keyParts } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { localImage, nameOf } from "@/src/core/stack/naming.ts";
import { PROJECT_LABEL, SERVICE_LABEL, stackService } from "@/src/model/stacks/compose_labels.ts";
import type { VerbContext } from "../verb.ts";
import { oldContainers, type OldNetwork, oldNetworks } from "./compose_project.ts";
import type { ProjectFlags } from "./project_flags.ts";
import { AGAIN, poll } from "../poll.ts";

const PROGRAMS = [["docker", "compose"], ["docker-compose"]] as const;
/** The node releases a removed stack's ports and networks within this time. */
const RELEASE_MS = 30_000;
const RETRY_MS = 250;
/** The engine's words for a port that is taken. */
const PORT_TAKEN = /port is already allocated|address already in use/;
const KEPT_CHARS = 2_000;
/** An image without files. */
const PLACEHOLDER = "fleet-placeholder";

export interface Compose {
  /** The command that starts the project, for messages. */
  readonly up: string;
  /** Compose 1 ignores `pull_policy`, and its `up` has no `--pull`. */
  readonly isFirstVersion?: boolean;
  /** Undefined if Compose is not installed. Resolves to the end of the output if Compose fails. */
  readonly attempt?: (args: readonly string[], isQuiet?: boolean) => Promise<string | undefined>;
}

export async function findComposeProgram(
  context: VerbContext,
  { file = [], envFile = [], profile = [], projectName, projectDirectory }: ProjectFlags,
): Promise<Compose> {
  const { client, env } = context;
  const each = (flag: string, values: readonly (string | undefined)[]) =>
    values.flatMap((value) => value === undefined ? [] : [flag, value]);
  const flags = [
    ...[...each("-p", [projectName]), ...each("--project-directory", [projectDirectory])],
    ...[...each("-f", file), ...each("--env-file", envFile), ...each("--profile", profile)],
  ];
  const upOf = (program: readonly string[]) =>
    [...program, ...flags, "up", "-d"].map(shellWord).join(" ");
  const variables = { DOCKER_HOST: client.host, DOCKER_CONTEXT: "" };
  for (const [command, ...first] of PROGRAMS) {
    const attempt = async (args: readonly string[], isQuiet = false) => {
      let said = "";
      const output = (text: string) => {
        said = (said + text).slice(-KEPT_CHARS);
        if (!isQuiet) env.stderr.write(text);
      };
      const all = [...first, ...flags, ...args];
      await using config = await childConfig(context);
      const options = { variables: { ...variables, ...config.variables }, output };
      return await env.runProgram(command, all, options) === 0 ? undefined : said.trim();
    };
    let version = "";
    const output = (text: string) => void (version ||= text);
    const code = await env.runProgram(command, [...first, "version"], { variables, output });
    const isFirstVersion = version.startsWith("docker-compose version 1.");
    if (code === 0) return { up: upOf([command, ...first]), attempt, isFirstVersion };
  }
  return { up: upOf(PROGRAMS[0]) };
}

/** Builds and pulls the missing images while the app still runs. @throws FleetError */
export async function fetchImages(
  { client }: VerbContext,
  { attempt }: Compose,
  { desired: { name: stack }, file }: StackInput,
): Promise<void> {
  const must = async (...args: string[]) => {
    if (await attempt?.(args) === undefined) return;
    throw new FleetError(
      "unavailable",
      `Docker Compose cannot ${
        args[0]
      } an image, so the stack stays: mend that, and run "fleet eject" again`,
    );
  };
  const lacks = async (key: string): Promise<boolean> =>
    !await client.get(`/images/${localImage(stack, key, file.services[key]!)}/json`).catch(
      ignoreMissing,
    );
  const services = Object.entries(file.services);
  const unbuilt: string[] = [];
  for (const [key, { build }] of services) if (build && await lacks(key)) unbuilt.push(key);
  if (unbuilt.length > 0) await must("build", ...unbuilt);
  for (const [key, { image, build }] of services) {
    if (!build && image && await lacks(key)) await must("pull", key);
  }
}

/**
 * Compose passes anonymous volumes on only from a container that it replaces. So each replica with
 * such volumes gets a container that has them, cannot start, and matches no compose file.
 */
export async function placePlaceholders(
  { client }: VerbContext,
  { desired: { name: stack }, file }: StackInput,
  anonymous: EjectPlan["Anonymous"],
): Promise<void> {
  const present = (await oldContainers(client, stack)).filter(({ isOneOff }) => !isOneOff);
  for (const key of Object.keys(file.services)) {
    const service = stackService(stack, key);
    if (present.some((one) => one.service === service)) continue;
    const volumes = Object.entries(anonymous[service] ?? {})
      .map(([volume, name]) => ({ ...keyParts(volume), name }));
    for (const [number, own] of Map.groupBy(volumes, ({ replica }) => replica)) {
      await importPlaceholder(client);
      await client.post("/containers/create", {
        query: { name: `${stack}-${key}-${number}` },
        body: {
          Image: PLACEHOLDER,
          Cmd: ["/use-docker-compose-up"],
          Labels: {
            [PROJECT_LABEL]: stack,
            [SERVICE_LABEL]: key,
            "com.docker.compose.oneoff": "False",
            "com.docker.compose.container-number": number,
            "com.docker.compose.config-hash": PLACEHOLDER,
            "com.docker.compose.version": "2.0.0",
          },
          HostConfig: {
            NetworkMode: "none",
            Mounts: own.map(({ path, name }) => ({ Type: "volume", Source: name, Target: path })),
          },
        },
      });
    }
  }
}

async function importPlaceholder(client: VerbContext["client"]): Promise<void> {
  if (await client.get(`/images/${PLACEHOLDER}/json`).catch(ignoreMissing)) return;
  const query = { fromSrc: "-", repo: PLACEHOLDER };
  // Two blocks of zeros are an empty tar archive.
  const bytes = new Uint8Array(1024);
  await (await client.request("POST", "/images/create", { query, bytes })).text();
}

/** Compose would take the engine's first free subnet, but uses a network that has its labels. */
async function createNetworks(
  { client, warn }: VerbContext,
  { desired: { name: stack, networks }, file }: StackInput,
  subnets: EjectPlan["Subnets"] = {},
): Promise<void> {
  const present = await oldNetworks(client, stack);
  for (const [Name, { Subnet, Gateway }] of Object.entries(subnets)) {
    const isIt = (one: { readonly Name: string }): boolean => one.Name === Name;
    if (!networks.some(isIt) || present.some(isIt)) continue;
    const [key = "default", entry] = Object.entries(file.networks)
      .find(([key, entry]) => nameOf(stack, key, entry) === Name) ?? [];
    if (entry?.ipam?.config?.length || (entry?.driver ?? "bridge") !== "bridge") continue;
    const body = {
      ...{ Name, Driver: "bridge", Options: entry?.driver_opts, CheckDuplicate: true },
      ...{
        Internal: entry?.internal,
        Attachable: entry?.attachable,
        EnableIPv6: entry?.enable_ipv6,
      },
      IPAM: { Config: [{ Subnet, Gateway }] },
      Labels: { ...entry?.labels, [PROJECT_LABEL]: stack, "com.docker.compose.network": key },
    };
    await client.post("/networks/create", { body }).catch((error) =>
      warn(
        withCause(
          `network ${Name} cannot keep the subnet ${Subnet}, so Compose chooses one`,
          error,
        ),
      )
    );
  }
}

/** Waits until the node has released the stack's networks, and runs `up`. Returns false if it fails. */
export async function startProject(
  context: VerbContext,
  { attempt, isFirstVersion }: Compose,
  input: StackInput,
  subnets: EjectPlan["Subnets"],
): Promise<boolean> {
  const { client, env } = context;
  const untilMs = env.now() + RELEASE_MS;
  for (const { Name } of input.desired.networks) {
    await poll(env, { everyMs: RETRY_MS }, async () => {
      if (env.now() >= untilMs) return;
      const found = await client.get<OldNetwork>(`/networks/${segment(Name)}`).catch(ignoreMissing);
      if (found?.Name === Name && !found.Labels?.[PROJECT_LABEL]) return AGAIN;
    });
  }
  await createNetworks(context, input, subnets);
  if (!attempt) return true;
  // These policies would bring another image than the stack's.
  const renews = Object.values(input.file.services)
    .some(({ pull_policy: policy }) => policy === "always" || policy === "build");
  const isUp = await poll(env, { everyMs: RETRY_MS }, async () => {
    const said = await attempt([
      "up",
      "-d",
      ...renews && !isFirstVersion ? ["--pull", "missing"] : [],
    ]);
    if (said === undefined) return true;
    return PORT_TAKEN.test(said) && env.now() <= untilMs ? AGAIN : false;
  });
  if (!isUp) return false;
  await client.remove(`/images/${PLACEHOLDER}`).catch(() => {});
  return true;
}
