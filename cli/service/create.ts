import { FleetError } from "@/src/base/errors.ts";
import { fileText } from "@/src/base/text_file.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { checkName } from "@/src/model/names.ts";
import type { CliEnvironment } from "../environment.ts";
import type { FleetCommand } from "../fleet_command.ts";
import { registryAuth } from "../registry_auth.ts";
import { createServiceSpec } from "../spec/create_service.ts";
import { parseEnvironmentFile, withValue } from "../spec/environment_file.ts";
import { referencesOf, withIds } from "@/src/core/stack/plan/references.ts";
import type { CreateFlags } from "../spec/service_flags.ts";
import { choice } from "../spec/values.ts";
import type { Verb } from "../verb.ts";
import { addServiceFlags, LISTS } from "./flags.ts";
import { pinImage } from "./image_digest.ts";
import { resolveReferences } from "./references.ts";
import { waitForService } from "./wait.ts";
import { tellNextJob } from "../next_run.ts";

/** Arguments and flags that `service create` and `fleet run` share. */
export function defineCreate<F>(command: FleetCommand<F>) {
  command.usage("[options] IMAGE [COMMAND] [ARG...]")
    .argument("<image>", "Image that the tasks run")
    .argument("[command...]", "Command and its arguments")
    .value("--name <string>", "Name (default: a generated one)")
    .value(
      "--mode <word>",
      "replicated, global, replicated-job or global-job (default replicated)",
      choice("replicated", "global", "replicated-job", "global-job"),
    );
  for (const [name, short, what] of LISTS) command.list(`${short}--${name} <list>`, what);
  command.list("--env-file <path>", "File of environment variables");
  return addServiceFlags(command, true);
}

export const verb: Verb<CreateFlags> = {
  define(command) {
    defineCreate(command).endFlagsAtFirstArgument().examples(
      "fleet service create --name web --replicas 3 --publish 8080:80 nginx",
      "fleet service create --mode global --mount type=bind,src=/var/log,dst=/logs,ro agent:2",
      "fleet service create --detach --restart-condition none busybox sleep 60",
    );
  },
  async run(context, [image = "", ...args], flags) {
    const { client, env } = context;
    if (!isImageReference(image)) {
      throw new FleetError("invalid", `"${image}" is not an image reference (name[:tag])`);
    }
    if (flags.name !== undefined) checkName("service", flags.name);
    const environment = await environmentOf(env, flags);
    // `createServiceSpec` validates all flags. Call it first, so that an invalid flag is reported
    // before any request is sent.
    const named = createServiceSpec(flags, image, args, environment);
    const draft = withIds(named, await resolveReferences(client, referencesOf(named)));
    // Hold warnings back until the service exists. If the request to create the service is refused,
    // the user only needs to see the error.
    const doubts: string[] = [];
    const patient = { ...context, warn: (line: string) => void doubts.push(line) };
    const spec = flags.noResolveImage ? draft : await pinImage(patient, draft);
    const created = await client.post<{ ID: string; Warnings?: readonly string[] | null }>(
      "/services/create",
      {
        body: spec,
        headers: flags.withRegistryAuth
          ? { "X-Registry-Auth": await registryAuth(env, image) }
          : {},
      },
    );
    for (const warning of [...doubts, ...created.Warnings ?? []]) context.warn(warning);
    context.print(created.ID);
    tellNextJob(context, spec);
    if (!flags.detach) await waitForService(context, created.ID, { quiet: flags.quiet === true });
  },
};

/**
 * Collects the variables from `--env-file` and then from `--env`, so that `--env` takes precedence.
 */
async function environmentOf(env: CliEnvironment, flags: CreateFlags): Promise<string[]> {
  const variable = (name: string) => env.variable(name);
  const entries: string[] = [];
  for (const path of flags.envFile ?? []) {
    const text = fileText(path, await env.readFile(path, "variables"));
    entries.push(...parseEnvironmentFile(path, text, variable));
  }
  for (const text of flags.env ?? []) entries.push(withValue(text, variable));
  return entries;
}
