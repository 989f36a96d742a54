import { FleetError } from "@/src/base/errors.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { hasSchedule } from "@/src/model/services/schedule_labels.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { isImageReference } from "@/src/model/images/image_reference.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { writtenSources } from "@/src/model/data/task_data.ts";
import { registryAuth } from "../registry_auth.ts";
import { withValue } from "../spec/environment_file.ts";
import { checkLoginHasDomain } from "../spec/label_flags.ts";
import type { ResolvedReferences } from "@/src/core/stack/plan/references.ts";
import type { UpdateFlags } from "../spec/service_flags.ts";
import { updateReferencesOf, updateServiceSpec } from "../spec/update_service.ts";
import type { Verb } from "../verb.ts";
import { addServiceFlags, LISTS, REMOVAL_KEYS } from "./flags.ts";
import { pinImage } from "./image_digest.ts";
import { resolveReferences } from "./references.ts";
import { getService, putService } from "./shared.ts";
import { waitForService } from "./wait.ts";
import { tellNextJob } from "../next_run.ts";

export const verb: Verb<UpdateFlags> = {
  define(command) {
    command.usage("[options] SERVICE").argument("<service>", "Name or id")
      .value("--image <string>", "Image that the tasks run")
      .value("--args <command>", "Arguments of the command, as one string")
      .flag("--force", "Replace the tasks even if nothing else changes")
      .flag("--rollback", "Go back to the previous spec");
    for (const [name, , what] of LISTS) {
      command.list(`--${name}-add <list>`, `Add or change: ${what}`)
        .list(`--${name}-rm <list>`, `Remove by ${REMOVAL_KEYS[name]}`);
    }
    addServiceFlags(command, false).examples(
      "fleet service update --image nginx:1.27 --update-order start-first web",
      "fleet service update --env-add MODE=fast --publish-rm 80 web",
      "fleet service update --force web",
    );
  },
  async run(context, [reference = ""], flags) {
    checkFlags(flags);
    const service = await getService(context, reference);
    if (flags.force) checkMayRun(service.Spec);
    if (flags.rollback) {
      await putService(context, service, service.Spec, { query: { rollback: "previous" } });
    } else {
      const { env } = context;
      const resolved = flags.envAdd
        ? {
          ...flags,
          envAdd: flags.envAdd.map((text) => withValue(text, (name) => env.variable(name))),
        }
        : flags;
      const ids = await resolveReferences(context.client, updateReferencesOf(resolved));
      const draft = updateServiceSpec(service.Spec, resolved, ids);
      checkLoginHasDomain(draft.Labels, flags);
      for (const flag of vainRemovals(service.Spec, flags, ids)) {
        context.warn(`${flag}: ${reference} has no such entry, so nothing was removed`);
      }
      const pin = flags.image !== undefined && !flags.noResolveImage;
      const spec = pin ? await pinImage(context, draft, service.Spec) : draft;
      const image = spec.TaskTemplate?.ContainerSpec?.Image ?? "";
      await putService(context, service, spec, {
        query: flags.withRegistryAuth ? {} : { registryAuthFrom: "spec" },
        headers: flags.withRegistryAuth
          ? { "X-Registry-Auth": await registryAuth(env, image) }
          : {},
      });
      if (flags.schedule || flags.timeZone) tellNextJob(context, spec);
      const stack = spec.Labels?.[STACK_LABEL];
      const isNewImage = image !== service.Spec.TaskTemplate?.ContainerSpec?.Image;
      if (stack && isNewImage && writtenSources(spec.TaskTemplate).length > 0) {
        context.warn(
          `${reference} gets another image without a checkpoint of its data, and ${stack}'s file lacks it: for a safe update, change the file and deploy it with --safe.`,
        );
      }
    }
    context.print(reference);
    if (flags.detach) return;
    await waitForService(context, service.ID, {
      quiet: flags.quiet === true,
      rollback: flags.rollback === true,
    });
  },
};

/** `--force` runs a scheduled service now, so it must not report success for a stopped one. */
function checkMayRun(spec: ServiceSpec): void {
  if (!hasSchedule(spec) || !isStopped(spec)) return;
  throw new FleetError(
    "conflict",
    `${spec.Name} is stopped, and so cannot run now: run "fleet start ${spec.Name}" first`,
  );
}

/**
 * Returns the `--…-rm` flags that match nothing in the service, in the form the user typed them.
 */
function vainRemovals(
  spec: ServiceSpec,
  flags: UpdateFlags,
  ids: ResolvedReferences,
): string[] {
  const after = (removal: UpdateFlags) => JSON.stringify(updateServiceSpec(spec, removal, ids));
  const untouched = after({});
  return LISTS.flatMap(([name]) => {
    const flag = `${name.replaceAll(/-(.)/g, (_, c: string) => c.toUpperCase())}Rm`;
    const removed = (flags as Readonly<Record<string, readonly string[] | undefined>>)[flag] ?? [];
    return removed.filter((value) => after({ [flag]: [value] } as UpdateFlags) === untouched)
      .map((value) => `--${name}-rm ${value}`);
  });
}

function checkFlags(flags: UpdateFlags): void {
  const { rollback, detach: _detach, quiet: _quiet, ...others } = flags;
  if (rollback && Object.keys(others).length > 0) {
    throw new FleetError("invalid", "--rollback can only be combined with --detach and --quiet");
  }
  if (flags.image !== undefined && !isImageReference(flags.image)) {
    throw new FleetError("invalid", `"${flags.image}" is not an image reference (name[:tag])`);
  }
  // Apply the flags to an empty spec first, to find errors before the first request.
  const { replicas: _replicas, maxConcurrent: _maxConcurrent, ...rest } = flags;
  const references = updateReferencesOf(rest);
  const blank = (names: readonly string[]) => Object.fromEntries(names.map((name) => [name, ""]));
  updateServiceSpec({}, rest, {
    networks: {},
    secrets: blank(references.secrets),
    configs: blank(references.configs),
  });
}
