import { FleetError, messageOf } from "@/src/base/errors.ts";
import { builtImage } from "@/src/core/stack/naming.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { buildImages } from "@/src/features/stacks/build/client/build.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import { readCompose } from "@/src/features/stacks/read/client/read_compose.ts";
import {
  readUncheckedInput,
  type StackInput,
} from "@/src/features/stacks/read/client/stack_input.ts";
import type { RunRequest } from "@/src/features/stacks/request/run_request.model.ts";
import type { DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import { unknownService } from "@/src/features/stacks/request/unknown_service.model.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { composeFlags } from "../project/project_flags.ts";
import { providing } from "../project/providers.ts";
import { removeServices } from "../project/remove_services.ts";
import { findTakeover } from "../project/takeover.ts";
import { parsePull, RESOLVE, up } from "../project/up.ts";
import { ACCEPT_DATA, DeploySender, START_EMPTY } from "../stack/deploy_sender.ts";
import {
  readDockerConfig,
  textOf,
} from "@/src/features/stacks/docker_config/docker_config.client.ts";
import { thisMachine } from "../stack/machine.ts";
import { deployTarget } from "../stack/stack_details.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { warningOnce } from "../warning_once.ts";
import {
  isQuiet,
  type Project,
  projectFlags,
  projectInCluster,
  withDependencies,
} from "./project.ts";
import { folderTargets, folderWarner, withFolderAdvice } from "./run_folders.ts";
import { overrideText } from "./run_override.ts";
import { followRun, sizeOf } from "./run_streams.ts";
import { wantsTerminal } from "./terminal.ts";
import type { BuildFlags } from "@/src/features/stacks/build/client/build_context.ts";
import { startServices } from "./lifecycle.ts";
import { EXIT, InterruptedError } from "../exit_codes.ts";

type Flags = FlagsOf<typeof define>;

/** A service's name has 63 characters, and these are for the stack and the service. */
const MAX_NAME_START = 52;

const define = (command: FleetCommand) =>
  command.usage("[options] SERVICE [COMMAND] [ARG...]").endFlagsAtFirstArgument()
    .argument("<service>", "Service whose settings, networks and data the container gets")
    .argument("[command...]", "Command and its arguments (default the service's)")
    .flag("--build", "Build the images, even if the cluster has them")
    .list("--cap-add <name>", "Add a Linux capability")
    .list("--cap-drop <name>", "Drop a Linux capability")
    .flag("-d, --detach", "Return once it has started, and print its name")
    .value("--entrypoint <command>", "Replace the image's entrypoint")
    .list("-e, --env <variable>", "Set a variable (NAME=value, or NAME for its value here)")
    .list("--env-from-file <path>", "Add a file of variables to the service's env_file")
    .flag("-i, --interactive", "Pass standard input to the command (default true)")
    .list("-l, --label <label>", "Set a label (NAME=value)")
    .alsoNamed("--labels <label>")
    .value("--name <name>", "Name it PROJECT_NAME")
    .flag("--no-deps", "Do not start the services that it depends on, nor wait for them")
    .flag("-T, --no-tty", "Give it no terminal (default without a terminal here)")
    .alsoNamed("--no-TTY")
    .list("-p, --publish <port>", "Publish a port, such as 8080:80")
    .value(
      "--pull <word>",
      "When to look for newer images: always, missing or never",
      parsePull,
    )
    .flag("-q, --quiet", "Print only problems and the command's output")
    .flag("--remove-orphans", "First remove services that are no longer in the file")
    .flag("--rm", "Remove it at its end, even with --detach or --name")
    .flag("-P, --service-ports", "Publish the service's ports")
    .list(...START_EMPTY)
    .list(...ACCEPT_DATA)
    .flag("--use-aliases", "Let the service's names on its networks lead to it too")
    .value("-u, --user <user>", "Run as this user or UID")
    .list("-v, --volume <mount>", "Mount a volume or folder (SOURCE:TARGET[:ro])")
    .alsoNamed("--volumes <mount>")
    .flag("--with-registry-auth", "Send your registry login to the node")
    .value("-w, --workdir <folder>", "Folder in the container to run in")
    .ignored("-t, --tty", "--quiet-build", "--quiet-pull")
    .examples(
      "fleet compose run --rm web ./manage.py migrate",
      "fleet compose run --rm -e DEBUG=1 web sh",
    );

export const verb = defineVerb({
  define,
  /** Resolves to the command's own exit code. */
  async run(given, [key = "", ...words], typed) {
    const flags = {
      ...typed,
      build: typed.build || typed.pull === "build",
      quiet: isQuiet(given, typed),
    };
    const { env, client } = given;
    // Standard output belongs to the command.
    const context = warningOnce({ ...given, print: flags.quiet ? () => {} : given.warn });
    const { detach: Detach = false } = flags;
    const tty = wantsTerminal(env, flags);
    const streams = { tty, input: !Detach && flags.interactive !== false };
    const command = words[0] === "--" ? words.slice(1) : words;
    const input = await readProject(context, key, {
      ...flags,
      tty,
      input: flags.interactive !== false,
      command,
    });
    const stack = input.desired.name;
    const Size = tty && sizeOf(env);
    const request: RunRequest = {
      ...{ Service: key, Name: flags.name ?? newName(stack, key), Detach, ...(Size && { Size }) },
      Keep: !flags.rm && (Detach || flags.name !== undefined),
      NoDeps: flags.noDeps === true,
      Ports: flags.servicePorts === true || flags.publish !== undefined,
      Aliases: flags.useAliases === true,
    };
    const targets = folderTargets(flags.volume);
    const created = await create(context, input, request, flags)
      .catch((error) => Promise.reject(withFolderAdvice(error, targets)));
    if (typeof created === "number") return created;
    const onPlaced = await folderWarner(context, created, targets);
    let isInterrupted = false;
    const stopListening = env.onInterrupt(() => {
      if (isInterrupted) env.exit(EXIT.interrupted);
      isInterrupted = true;
      client.remove(`/services/${created.ID}`).catch(() => env.exit(EXIT.interrupted));
    });
    const detachKeys = tty && textOf(await readDockerConfig(env), "detachKeys");
    const query = detachKeys ? `?${new URLSearchParams({ detachKeys })}` : "";
    const end = await client.upgradeConnection(`${stackPath(stack)}/runs/${created.ID}${query}`, {})
      .then((upgraded) => followRun(context, upgraded, streams, onPlaced)).finally(stopListening);
    if (isInterrupted) return EXIT.interrupted;
    if (!end) {
      throw new FleetError(
        "unavailable",
        `the connection to ${created.Name} ended before the command, so its output may be incomplete, and the cluster stops it: check what it has done before you run it again`,
      );
    }
    if (end.Problem) context.warn(`${created.Name}: ${end.Problem}`);
    else if (Detach) given.print(created.Name);
    return end.Code;
  },
});

const newName = (stack: string, key: string): string =>
  `${key.slice(0, Math.max(1, MAX_NAME_START - stack.length - 1))}-run-${
    crypto.randomUUID().slice(0, 6)
  }`;

/** Reads the files with the flags merged over them. @throws FleetError invalid */
async function readProject(
  context: VerbContext,
  key: string,
  given: Flags & Parameters<typeof overrideText>[3],
): Promise<StackInput> {
  const project = projectFlags(context);
  if (project.file?.includes("-")) {
    throw new FleetError("invalid", "standard input belongs to the command: name a file with -f");
  }
  if (given.servicePorts && given.publish) {
    throw new FleetError("invalid", "--service-ports and --publish exclude each other: give one");
  }
  const flags = composeFlags({ ...project, noDeps: true }, [key]);
  const runProvider = providing(context, "up");
  const input = await readUncheckedInput(context, project.projectName, {
    ...flags,
    override: (unparsed) => overrideText(context.env, unparsed, key, given),
    // A provider has no container to run, so the command is refused below.
    provide: (provider) => provider.key === key ? Promise.resolve({}) : runProvider(provider),
  }).catch(async (error: unknown) => {
    // The flags add a service that the files lack. Only the files alone show the true mistake.
    const { file } = await readCompose(context, flags, { stack: project.projectName });
    checkNames(file, key, given.name);
    throw error;
  });
  checkNames(input.file, key, given.name);
  return input;
}

/** @throws FleetError invalid if the project lacks the service `key`, or has one called `name` */
function checkNames({ services }: StackFile, key: string, name: string | undefined): void {
  if (!Object.hasOwn(services, key)) throw unknownService(key, Object.keys(services));
  if (name !== undefined && Object.hasOwn(services, name)) {
    throw new FleetError("invalid", `${name} is a service of the project: choose another --name`);
  }
}

/** Lists the project's services in the cluster, without another reading of its files. */
function projectOf(context: VerbContext, input: StackInput, key: string): Promise<Project> {
  const { desired: { name }, file, lookup, inactive } = input;
  const active = Object.keys(file.services);
  return projectInCluster(context, [key], { name, file, lookup, active, inactive, providers: [] });
}

/** Returns the one-off container's service, or the exit code if its dependencies do not start. */
async function create(
  context: VerbContext,
  input: StackInput,
  Run: RunRequest,
  flags: Flags,
): Promise<{ ID: string; Name: string; hereId: string | undefined } | number> {
  const { name: stack } = input.desired;
  const target = await deployTarget(context.client, stack);
  if ((await findTakeover(context, input.desired, target))?.containers.length) {
    throw new FleetError(
      "conflict",
      `Docker Compose still has the containers of ${stack}: take the project over with "fleet up", or use "docker compose run"`,
    );
  }
  if (flags.removeOrphans) {
    const { orphans } = await projectOf(context, input, Run.Service);
    const Services = orphans.map(({ key }) => key);
    if (Services.length > 0) await removeServices(context, stack, { Services });
  }
  const code = Run.NoDeps ? 0 : await startDependencies(context, input, Run.Service, flags);
  if (code) return code;
  const builds = buildsOf(input, [Run.Service], flags.build);
  const options = { lookup: input.lookup, flags: { ...flags, builds } };
  const Built = await buildImages(context, stack, input.file, options);
  const request: DeployRequest = {
    ...{ ...input.request, Run, Selection: { Services: [Run.Service], Inactive: [] } },
    Folder: { ...await thisMachine(context, input, target, {}), Built },
    Resolve: flags.pull ? RESOLVE[flags.pull] : "as-compose",
    SendLogins: flags.withRegistryAuth === true,
  };
  const sender = new DeploySender(context, stack, flags, { input, target });
  const answer = await sender.send(request, { pulls: true });
  for (const warning of answer.Warnings) context.warn(warning);
  return { ...answer.Services[0]!, hereId: request.Folder?.Node };
}

/** Deploys the dependencies that are missing, and starts those that do not run. None is replaced. */
async function startDependencies(
  context: VerbContext,
  input: StackInput,
  key: string,
  { build, quiet = false, pull, acceptData, startEmpty, withRegistryAuth = false }: Flags,
): Promise<number | void> {
  const { desired, file } = input;
  const needed = withDependencies(file, [key]).filter((one) => one !== key);
  if (needed.length === 0) return;
  const { deployed, tasks } = await projectOf(context, input, key);
  const services = deployed.filter((one) => needed.includes(one.key));
  const keys = needed.filter((one) => !services.some(({ key }) => key === one));
  // The container's own wait finds out whether it can do without a dependency that has failed.
  const mayFail = [key, ...needed].some((one) =>
    Object.values(file.services[one]?.depends_on ?? {}).some(({ required }) => required === false)
  );
  await startServices({ ...context, warn: context.print }, { name: desired.name, services, tasks })
    .catch((error) => {
      if (!mayFail || error instanceof InterruptedError) throw error;
      context.warn(messageOf(error));
    });
  if (keys.length === 0) return;
  const code = await up(context, keys, {
    ...{ ...projectFlags(context), detach: true, noDeps: true, quiet, withRegistryAuth },
    ...{ noRecreate: true, removeOrphans: false },
    profile: [...projectFlags(context).profile ?? [], ...file.services[key]?.profiles ?? []],
    builds: buildsOf(input, keys, build),
    ...(pull && { pull }),
    ...(acceptData && { acceptData }),
    ...(startEmpty && { startEmpty }),
  });
  if (code && !mayFail) return EXIT.failed;
}

/** As Compose does, builds only the images that these services run, and only if they are missing. */
function buildsOf(
  { desired: { name: stack }, file }: StackInput,
  keys: readonly string[],
  isForced = false,
): NonNullable<BuildFlags["builds"]> {
  const imageOf = (key: string) => taggedImage(builtImage(stack, key, file.services[key]!));
  const images = keys.map(imageOf);
  return (key) =>
    !Object.hasOwn(file.services, key) || !images.includes(imageOf(key))
      ? "never"
      : isForced || file.services[key]!.pull_policy === "build"
      ? "always"
      : "missing";
}
