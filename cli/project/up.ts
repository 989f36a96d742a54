/** `fleet up`: deploys the project in the current folder as `docker compose up` would. */
import { NS_PER_MS, parseDuration } from "@/src/base/duration.ts";
import { FleetError } from "@/src/base/errors.ts";
import { choice } from "../spec/values.ts";
import { deployFiles, type DeployFlags, imageCheck } from "../stack/deploy.ts";
import { ACCEPT_DATA, START_EMPTY } from "../stack/deploy_sender.ts";
import {
  readUncheckedInput,
  type StackInput,
} from "@/src/features/stacks/read/client/stack_input.ts";
import { DEFAULT_TIMEOUT_MS } from "@/src/features/stacks/records/model/stack.ts";
import type { ReadStack } from "@/src/features/stacks/read/client/read_compose.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { followWithMembers, isOwner } from "../compose/until_started.ts";
import { addressLines, afterPending, readEntrances, untilPortsOpen } from "./addresses.ts";
import { addProjectFlags, composeFlags } from "./project_flags.ts";
import { providing } from "./providers.ts";
import type { Entrance } from "@/src/features/domains/model/served.ts";
import type { DeployTarget } from "@/src/features/stacks/overview/project_state.model.ts";
import type { DeployResult, Selection } from "@/src/features/stacks/request/request.model.ts";
import { unknownService } from "@/src/features/stacks/request/unknown_service.model.ts";
import { SAFE } from "../stack/follow_update.ts";
import { SHOW_VALUES } from "../stack/compose_flags.ts";

/** When the manager asks the registry for a digest, for each value of `--pull`. */
export const RESOLVE = {
  always: "always",
  missing: "changed",
  never: "never",
  if_not_present: "changed",
  build: "never",
} as const;
export const parsePull = choice(...Object.keys(RESOLVE) as (keyof typeof RESOLVE)[]);

/** `fleet compose up` sets the fields that are no flags. */
type UpFlags = FlagsOf<typeof define> & Pick<DeployFlags, "builds" | "follow"> & {
  readonly onResult?: (result: DeployResult) => void;
  readonly start?: boolean;
  readonly alwaysRecreateDeps?: boolean;
  readonly renewAnonVolumes?: boolean;
  /** The named services are missing, and all others must stay as they are. */
  readonly noRecreate?: boolean;
};

/** The flags that mean the same to `fleet up` and `fleet compose up`. */
export const addUpFlags = <F>(command: FleetCommand<F>) =>
  command.usage("[options] [SERVICE...]")
    .argument("[service...]", "Only these, and the services that they depend on")
    .value("--build-on <node>", "Build them on this node's engine")
    .flag("--dry-run", "Only show the changes")
    .flag("--force-recreate", "Replace the tasks even if nothing has changed")
    .flag("--no-deps", "Leave out the services that the named ones depend on")
    .value(
      "--pull <word>",
      "When to look for newer images: always, missing or never (default pull_policy, or missing)",
      parsePull,
    )
    .flag("-q, --quiet", "Print problems only")
    .flag("--remove-orphans", "Remove services that are no longer in the file")
    .flag(...SAFE)
    .list("--scale <service=number>", "Run this number of replicas", parseScale)
    .flag(...SHOW_VALUES)
    .list(...START_EMPTY)
    .list(...ACCEPT_DATA)
    .value(
      "--wait-timeout <seconds>",
      "Time to wait for the services (default 10m)",
      (text) => parseDuration(/^\d+$/.test(text) ? `${text}s` : text),
    )
    .flag("--with-registry-auth", "Send your registry login to the nodes")
    .flag("-y, --yes", "Do not ask, also before a takeover from Docker Compose");

const NOTES = `Without downtime: give the service a healthcheck and these lines, so that the old
container serves until the new one is healthy. Never do that for a database.
  deploy:
    update_config: {order: start-first, failure_action: rollback}

From CI: give the job an SSH key for a manager, and the compose file a "name:".
The exit code is not 0 if the deployment fails.
  FLEET_HOST=ssh://root@MACHINE fleet up --safe

With a domain or a login: x-domains and fleet.domain.logins in the compose file.
"fleet domain --help" has an example.`;

const define = (command: FleetCommand) =>
  addUpFlags(addProjectFlags(command))
    .flag("--build", "Build the images of services with build: (default true)")
    .flag("-d, --detach", "Wait until the services have started, but not until they are healthy")
    .flag("--no-build", "Pull the images of services with build:")
    .flag("--wait", "Wait until the services are healthy (default without --detach)")
    .addHelpText("after", `\n${NOTES}`)
    .examples(
      "fleet up",
      "fleet up --pull always web",
      "fleet up -f compose.yaml -f production.yaml -p shop",
    );

export const verb = defineVerb({ define, run: up });

/** What the caller of {@link up} has read already. */
interface Earlier {
  readonly files?: ReadStack | undefined;
  readonly target?: DeployTarget | undefined;
}

/**
 * Deploys the project, or only `services` and what they depend on. Returns the exit code.
 */
export async function up(
  context: VerbContext,
  services: readonly string[],
  given: UpFlags,
  earlier: Earlier = {},
): Promise<number | void> {
  const flags = deployFlags(context, services, given);
  const inputFlags = { ...flags, hasImage: imageCheck(context) };
  const input = await readUncheckedInput(context, given.projectName, inputFlags, earlier.files);
  const { name: stack, services: specs } = input.desired;
  if (specs.length === 0) {
    throw new FleetError(
      "invalid",
      `the project ${stack} has no service to start: add one, or select it with --profile`,
    );
  }
  const selection = selectionOf(input, services, given);
  const orphans = orphanFlags(input, given);
  // Services that share the namespaces of another service need their own way of waiting.
  const follow: DeployFlags["follow"] = (deployment, how) =>
    followWithMembers(context, deployment, { ...how, quiet: given.quiet });
  const allFlags = { ...(specs.some(isOwner) && { follow }), ...flags, ...orphans };
  let known: Entrance[] | undefined;
  const onResult = (result: DeployResult): void => {
    known = result.Entrances;
    given.onResult?.(result);
  };
  const { target } = earlier;
  const code = await deployFiles(context, input, allFlags, { selection, target, onResult });
  if (code || given.dryRun) return code;
  const timeoutMs = given.waitTimeout ? given.waitTimeout / NS_PER_MS : DEFAULT_TIMEOUT_MS;
  const opened = flags.until === "healthy" &&
    await untilPortsOpen(context, stack, { keys: services, timeoutMs, known });
  if (given.quiet) return code;
  const entrances = opened
    ? await afterPending(context, stack, opened)
    : known ?? await readEntrances(context, stack);
  for (const line of addressLines(stack, entrances)) context.print(line);
}

/** The flags of `up` in the terms of `fleet stack deploy`. */
function deployFlags(
  context: VerbContext,
  services: readonly string[],
  given: UpFlags,
): DeployFlags {
  return {
    ...given,
    ...composeFlags(given, services),
    ...(!given.dryRun && { provide: providing(context, "up") }),
    ...(given.noBuild ? { build: false } : {}),
    ...(given.waitTimeout ? { timeout: given.waitTimeout } : {}),
    // A safe update would stop the services that run.
    ...(given.noRecreate && { safe: given.safe ?? false }),
    detach: false,
    resolveImage: given.pull ? RESOLVE[given.pull] : "as-compose",
    until: given.detach && !given.wait ? "started" : "healthy",
  };
}

/** @throws FleetError invalid for a service that the project lacks */
function selectionOf(input: StackInput, services: readonly string[], given: UpFlags): Selection {
  const Scale = Object.fromEntries(given.scale ?? []);
  const keys = Object.keys(input.file.services);
  const unknown = [...services, ...Object.keys(Scale)].find((key) => !keys.includes(key));
  if (unknown !== undefined) throw unknownService(unknown, keys);
  return {
    Services: services,
    Inactive: input.inactive,
    Scale,
    NoDeps: given.noDeps === true,
    ForceRecreate: given.forceRecreate === true,
    ...(given.alwaysRecreateDeps && { RecreateDeps: true }),
    ...(given.renewAnonVolumes && { RenewVolumes: true, ForceRecreate: true }),
    ...(given.noRecreate && { NoRecreate: true }),
    ...(given.start !== undefined && { Start: given.start }),
  };
}

/** What happens to orphans: the services that run, but are no longer in the file. */
function orphanFlags(
  input: StackInput,
  given: UpFlags,
): { prune: boolean; ignoresOrphans: boolean } {
  const isSet = (name: string) => /^(1|t|true|y)$/i.test(input.lookup(name)?.trim() ?? "");
  const prune = given.removeOrphans ?? isSet("COMPOSE_REMOVE_ORPHANS");
  const ignoresOrphans = isSet("COMPOSE_IGNORE_ORPHANS");
  if (prune && ignoresOrphans) {
    throw new FleetError(
      "invalid",
      "removing orphans and COMPOSE_IGNORE_ORPHANS exclude each other: unset one of them",
    );
  }
  return { prune, ignoresOrphans };
}

export function parseScale(text: string): [string, number] {
  const [, service, count] = /^(.+)=(\d+)$/.exec(text) ?? [];
  if (service === undefined) throw new FleetError("invalid", "write it as SERVICE=NUMBER");
  return [service, Number(count)];
}
