import { FleetError } from "@/src/base/errors.ts";
import { builtImage, localImage } from "@/src/core/stack/naming.ts";
import { ownBuild, storedImage } from "@/src/features/stacks/build/client/own_build.ts";
import type { BuildFlags } from "@/src/features/stacks/build/client/build_context.ts";
import { engineImage } from "@/src/features/stacks/build/client/existing_image.ts";
import { unknownService } from "@/src/features/stacks/request/unknown_service.model.ts";
import { hasSucceeded } from "@/src/features/stacks/records/model/goals.ts";
import { taggedImage } from "@/src/model/images/tagged_image.ts";
import { EXIT } from "../exit_codes.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { addUpFlags, up } from "../project/up.ts";
import { putService } from "../service/shared.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { followDeployment } from "../stack/follow.ts";
import { addTimeoutFlag, checkTimeout, startServices } from "./lifecycle.ts";
import {
  isQuiet,
  type Project,
  projectFlags,
  projectInCluster,
  readProject,
  withDependencies,
} from "./project.ts";
import { isOwner, untilStarted } from "./until_started.ts";
import { createUnused } from "./unused.ts";
import { linesOf, verdictsOn } from "../jobs/readiness.ts";
import { containersOf, graceMs, tasksOf } from "./containers.ts";
import { isOnlyCreated } from "@/src/model/containers/kept_containers.ts";
import { DEFAULT_TIMEOUT_MS } from "@/src/features/stacks/records/model/stack.ts";

export type Flags = FlagsOf<typeof define>;

const define = (command: FleetCommand) =>
  addTimeoutFlag(addUpFlags(command))
    .flag("--abort-on-container-exit", "Stop the services when a container ends")
    .flag("--abort-on-container-failure", "Stop the services when a container fails")
    .flag("--always-recreate-deps", "Replace the containers of the named services' dependencies")
    .list("--attach <service>", "Show the output of these services only")
    .flag("--attach-dependencies", "Also show the output of the named services' dependencies")
    .flag("--build", "Build the images, even if the cluster has them")
    .flag("-d, --detach", "Return once the containers have started, and show no output")
    .value(
      "--exit-code-from <service>",
      "Stop them when a container ends, and return this one's code",
    )
    .list("--no-attach <service>", "Do not show the output of this service")
    .flag("--no-build", "Build nothing, even if an image is missing")
    .flag("--no-log-prefix", "Print the lines without their origin")
    .flag("--no-recreate", "Leave the services that exist as they are, and only start them")
    .flag("--no-start", "Create the services, but start none")
    .flag("-V, --renew-anon-volumes", "Give the services new containers with new anonymous volumes")
    .flag("--timestamps", "Show the time of each line")
    .flag("--wait", "Like --detach, but wait until the services are healthy")
    .ignored("--menu", "--no-color", "--quiet-build", "--quiet-pull")
    .refused("-w, --watch", 'is not possible: run "fleet compose up -d --build" after a change')
    .examples("fleet compose up -d", "fleet compose up --build --exit-code-from tests");

export const verb = defineVerb({
  define,
  async run(given, keys, typed) {
    const flags = { ...typed, quiet: isQuiet(given, typed) };
    checkFlags(flags);
    const inFiles = await readProject(given, keys);
    const findProject = () => projectInCluster(given, keys, inFiles);
    const project = await projectInCluster(given, keys, inFiles, { target: true });
    const all = Object.keys(project.file!.services);
    const named = [
      ...flags.attach ?? [],
      ...flags.noAttach ?? [],
      flags.exitCodeFrom ?? [],
    ];
    const unknown = [...named.flat(), ...(flags.scale ?? []).map(([key]) => key)]
      .find((key) => !all.includes(key));
    if (unknown !== undefined) throw unknownService(unknown, all);
    const wanted = keys.length === 0
      ? all
      : flags.noDeps
      ? keys
      : withDependencies(project.file, keys);
    if (flags.exitCodeFrom !== undefined && !wanted.includes(flags.exitCodeFrom)) {
      throw new FleetError(
        "invalid",
        `${flags.exitCodeFrom} would not start: name it as a service too`,
      );
    }
    const existing = project.deployed.filter(({ key }) => wanted.includes(key));
    checkTimeout({ services: existing }, flags.timeout);
    const dryRun = flags.dryRun ?? projectFlags(given).dryRun ?? false;
    if (projectFlags(given).allResources) {
      await createUnused(given, project, dryRun);
      if (all.length === 0) return EXIT.ok;
    }
    // Standard output belongs to the containers.
    const context = dryRun ? given : { ...given, print: given.warn };
    const isDetached = flags.detach || flags.wait || flags.noStart || dryRun;
    const attachment = isDetached ? undefined : new (await import("./attachment.ts")).Attachment(
      given,
      { keys, wanted, findProject },
      flags,
    );
    const fail = async (error: unknown): Promise<never> => {
      await attachment?.close();
      throw error;
    };
    const kept = flags.noRecreate ? existing : [];
    const deployed = wanted.filter((key) => !kept.some((one) => one.key === key));
    if (kept.length > 0 && !dryRun) await keep(context, { ...project, services: kept }, flags);
    const files = inFiles.forDeployment();
    // A provider's program can run for minutes, and `keep` changes the stack.
    const target = files && kept.length === 0 ? project.target : undefined;
    let isSettled = false;
    const code = kept.length > 0 && deployed.length === 0 ? EXIT.ok : await up(
      context,
      kept.length > 0 ? deployed : keys,
      {
        ...{ ...projectFlags(given), ...flags, dryRun, detach: true },
        ...(kept.length > 0 && {
          noDeps: true,
          scale: (flags.scale ?? []).filter(([key]) => deployed.includes(key)),
        }),
        ...await buildFlags(context, project, deployed, flags),
        start: !flags.noStart,
        onResult: (result) => isSettled = result.IsSettled,
        async follow(deployment, how) {
          await attachment?.begin(deployment.UpdatedAt);
          const hasMembers = project.deployed.some(({ service }) => isOwner(service.Spec));
          // The manager's answer has the whole result, so no further request is needed.
          if (how.isUnchanged && hasSucceeded(deployment) && !hasMembers) {
            return await followDeployment(context, deployment, { ...how, quiet: flags.quiet });
          }
          return await untilStarted(
            context,
            deployment,
            { ...flags, ...how },
            attachment?.interrupted,
          );
        },
      },
      { files, target },
    ).catch(fail);
    if (!code && !dryRun) {
      const now = flags.noStart ? (await findProject()).deployed : [];
      const created = now.filter(({ key, service }) =>
        wanted.includes(key) && isOnlyCreated(service)
      );
      const touched = [...existing, ...project.orphans, ...created];
      if (!isSettled) await untilSettled(context, touched).catch(fail);
      for (const { name } of containersOf({ ...project, services: created, tasks: [] })) {
        context.warn(`Container ${name} Created`);
      }
    }
    return attachment ? await attachment.end(!code) : code ? EXIT.failed : EXIT.ok;
  },
});

/** Docker Compose removes surplus replicas and orphans before `up` returns. */
async function untilSettled(context: VerbContext, chosen: Project["services"]): Promise<void> {
  const services = chosen.map(({ service }) => service);
  const timeoutMs = DEFAULT_TIMEOUT_MS + Math.max(0, ...services.map(graceMs));
  const [failure] = linesOf(
    await verdictsOn(context, { services, goal: "settled", timeoutMs }),
    "failed",
  );
  if (failure) throw new FleetError("unavailable", failure);
}

function checkFlags(flags: Flags): void {
  const pairs: [unknown, string, unknown, string][] = [
    [flags.forceRecreate, "--force-recreate", flags.noRecreate, "--no-recreate"],
    [flags.alwaysRecreateDeps, "--always-recreate-deps", flags.noRecreate, "--no-recreate"],
    [flags.renewAnonVolumes, "--renew-anon-volumes", flags.noRecreate, "--no-recreate"],
    [flags.build, "--build", flags.noBuild, "--no-build"],
    [
      flags.detach || flags.wait || flags.noStart,
      flags.detach ? "--detach" : flags.wait ? "--wait" : "--no-start",
      flags.abortOnContainerExit || flags.abortOnContainerFailure || flags.exitCodeFrom,
      flags.exitCodeFrom ? "--exit-code-from" : "--abort-on-container-…",
    ],
  ];
  for (const [one, name, other, otherName] of pairs) {
    if (one && other) {
      throw new FleetError("invalid", `${name} and ${otherName} exclude each other: give one`);
    }
  }
}

/** Scales and starts services, and changes nothing else. */
async function keep(context: VerbContext, project: Project, { noStart, scale = [] }: Flags) {
  for (const { key, service } of project.services) {
    const Replicas = new Map(scale).get(key);
    if (Replicas === undefined) continue;
    await putService(context, service, { ...service.Spec, Mode: { Replicated: { Replicas } } });
  }
  if (noStart) return;
  const tasks = await tasksOf(context.client, project.services);
  await startServices(context, { ...project, tasks });
}

/** As Compose does, builds only missing images, so that `up` runs what `build` has made. */
async function buildFlags(
  { client }: VerbContext,
  { name, file, services: current }: Project,
  wanted: readonly string[],
  { build, noBuild, pull }: Flags,
): Promise<Pick<BuildFlags, "builds"> & { build: boolean; noBuild: boolean }> {
  const { services } = file!;
  const imageOf = (key: string) => taggedImage(builtImage(name, key, services[key]!));
  const needed = Object.keys(services)
    .filter((key) => services[key]!.build && wanted.some((one) => imageOf(one) === imageOf(key)));
  for (const key of noBuild ? needed : []) {
    const now = current.find((one) => one.key === key)?.service.Spec.TaskTemplate?.ContainerSpec
      ?.Image;
    const running = now?.startsWith(`${imageOf(key)}@`) ? now : undefined;
    const own = await ownBuild(client, name, services, { key, running });
    if (own && await storedImage(client, own)) continue;
    if (await engineImage(client, localImage(name, key, services[key]!))) continue;
    if (services[key]!.image !== undefined) return { build: false, noBuild: true };
    throw new FleetError("not-found", `${key} has no image yet: run "fleet compose build"`);
  }
  const isForced = (key: string) =>
    !noBuild && (build || (pull ?? services[key]!.pull_policy) === "build");
  const builds = (key: string) =>
    !needed.includes(key) ? "never" : isForced(key) ? "always" : noBuild ? "existing" : "missing";
  return { build: true, noBuild: false, builds };
}
