/**
 * Builds the deployment of `fleet stack update` and of scheduled updates. It gives a stack's
 * services the newer images of the tags that they already run, and changes nothing else.
 */
import { FleetError } from "@/src/base/errors.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { View } from "@/src/model/view.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { type ServiceUpdates, type Update, updateText } from "../../newer_images/model/outdated.ts";
import { DEFAULT_MIN_AGE_MS } from "../../job/model/update.ts";
import { servicesOf, versionWithFilesOf } from "../../job/core/records.ts";
import { listUpdates, movedTag } from "../../newer_images/core/outdated_report.ts";
import { outsideImages, type Watched } from "../../newer_images/core/watched_services.ts";
import { withInstructions } from "../../newer_images/core/update_commands.ts";
import { keptParts } from "@/src/features/stacks/versions/model/rollback_parts.ts";
import type { DeploymentOrder } from "@/src/features/stacks/plan/deploy_arguments.model.ts";
import type { Tag } from "../../newer_images/model/tag.ts";

/** Watchtower's label for "report, but do not update". A schedule obeys it. */
const MONITOR_ONLY = "com.centurylinklabs.watchtower.monitor-only";

interface Choice {
  readonly author: string;
  readonly nowMs: number;
  /** Whether a person allows major steps. */
  readonly major?: boolean;
  /** Set for a schedule, which is more careful than a person. */
  readonly isUnattended?: boolean;
}

export interface NewImages {
  /** The deployment to make. Undefined if no service gets a new image. */
  readonly order: DeploymentOrder | undefined;
  /** One line for each service that `order` updates. */
  readonly lines: readonly string[];
  /** The report of all updates of the stack. `order` lacks those that need an edit of the files. */
  readonly listed: readonly ServiceUpdates[];
  /** A sentence for each other update that `order` lacks, with the reason. */
  readonly skipped: readonly string[];
}

/** @throws FleetError not-found, conflict */
export function newImages(view: View, stack: string, choice: Choice): NewImages {
  const services = servicesOf(view, stack);
  const current = versionInUse(view, stack);
  if (services.length === 0) {
    throw new FleetError("not-found", `the stack ${stack} has no services: see fleet stack ls`);
  }
  if (!current) {
    throw new FleetError("conflict", `fleet has no file of ${stack}: deploy it with fleet once`);
  }
  const report = listUpdates(view, choice.nowMs).filter((entry) => entry.Stack === stack);
  const listed = withInstructions(view, report);
  const { writes, lines, skipped } = chooseImages(view, stack, listed, choice);
  if (writes.length === 0) return { order: undefined, lines, listed, skipped };
  const order = {
    name: stack,
    author: choice.author,
    basedOn: current.Number,
    // The deployment is given no services to wait for. The safe update adds them when it deploys.
    services: [],
    version: versionWithFilesOf(current, lines.map((line) => `${line}\n`).join("")),
    others: services.map(({ Spec }) => Spec.Name!),
    writes,
  };
  return { order, lines, listed, skipped };
}

/** Decides for each service with a newer image whether it is updated, and says why not. */
function chooseImages(
  view: View,
  stack: string,
  listed: readonly ServiceUpdates[],
  choice: Choice,
) {
  const allWatched = outsideImages(view);
  const writes: ReturnType<typeof imageWrite>[] = [];
  const lines: string[] = [];
  const skipped: string[] = [];
  for (const { ID, Service: name, Updates } of listed) {
    // `digest` is a new image under the same tag. An update with a `Change` needs an edit of files.
    const hasImageToTake = Updates.some(({ Kind, Change }) => Kind === "digest" && !Change);
    if (!hasImageToTake) continue;
    const watched = allWatched.find(({ service }) => service.ID === ID)!;
    const { update, problem } = offeredUpdate(view, stack, watched, choice);
    if (!update) continue;
    if (!choice.major && (problem || update.Step === "major")) {
      const why = problem ?? `${updateText(update)}: read its release notes first`;
      skipped.push(`${name} stays (${why}); --major takes it`);
    } else if (!canBeTried(watched.image, stack, allWatched)) {
      skipped.push(`${name} stays (it is stopped, so its new image cannot be tried)`);
    } else {
      writes.push(imageWrite(watched.service, `${update.Image}@${update.Digest}`));
      // The report's entry also tells whether this image was undone before.
      const reported = Updates.find(({ Digest }) => Digest === update.Digest) ?? update;
      lines.push(`${name}: ${update.Image}, ${updateText(reported)}`);
    }
  }
  return { writes, lines, skipped };
}

function imageWrite({ ID: id, Version, Spec }: Service, Image: string) {
  const ContainerSpec = { ...Spec.TaskTemplate?.ContainerSpec, Image };
  const spec = { ...Spec, TaskTemplate: { ...Spec.TaskTemplate, ContainerSpec } };
  return { method: "service.update", args: { id, version: Version.Index, spec } } as const;
}

/**
 * Whether any service of the stack runs the image. So a stopped worker is updated together with the
 * app that shares its image. Otherwise it would later start old code on new data.
 */
function canBeTried(image: string, stack: string, allWatched: readonly Watched[]): boolean {
  return allWatched.some((watched) => {
    const { Spec, Schedule } = watched.service;
    const runs = Schedule !== undefined || Spec.Mode?.Replicated?.Replicas !== 0;
    return watched.image === image && Spec.Labels?.[STACK_LABEL] === stack && runs;
  });
}

/**
 * The image that the service could get; empty if there is none. A `problem` beside the `update`
 * means that it may be a major step. A person gets the tag's newest image. A schedule gets only an
 * image that is old enough.
 * @param watched the service, with the tag and the digest that it runs
 */
function offeredUpdate(
  view: View,
  stack: string,
  watched: Watched,
  { isUnattended, nowMs }: Choice,
): { update?: Update; problem?: string } {
  const tag = view.get("tag", watched.image)!;
  if (!isUnattended) return movedTag(view, tag, watched);
  if (isMonitorOnly(watched.service)) return {};
  const minAgeMs = view.get("update", stack)?.Settings.MinAgeMs ?? DEFAULT_MIN_AGE_MS;
  const digest = newestDigestSeenBy(tag, watched.digest, nowMs - minAgeMs);
  // An image that has run before has failed, or a person has gone back from it.
  if (!digest || hasRunBefore(view, stack, watched.service, digest)) return {};
  // `movedTag` compares the running image with the tag's newest, so this digest stands in for that.
  return movedTag(view, { ...tag, Newest: digest }, watched);
}

function isMonitorOnly({ Spec }: Service): boolean {
  const label = Spec.TaskTemplate?.ContainerSpec?.Labels?.[MONITOR_ONLY] ??
    Spec.Labels?.[MONITOR_ONLY];
  return /^(true|t|1)$/i.test(label ?? "");
}

/**
 * The newest digest after the running one that fleet had seen by `latestMs`, if there is one. A
 * schedule takes this one, because with frequent releases the very newest is never old enough.
 */
function newestDigestSeenBy(tag: Tag, runningDigest: string, latestMs: number): string | undefined {
  const runningIndex = tag.Digests.findIndex(({ Digest }) => Digest === runningDigest);
  const later = tag.Digests.slice(runningIndex + 1);
  // Without `WasNewest`, fleet has only seen a service run the digest, which may then be older.
  return later.findLast(({ WasNewest, SeenAt }) => WasNewest && timeMs(SeenAt) <= latestMs)?.Digest;
}

/** Whether a version in the stack's history gave the service this image. */
function hasRunBefore(view: View, stack: string, service: Service, digest: string): boolean {
  return [...keptParts(view)].some(({ Stack, Services }) =>
    Stack === stack &&
    Services.some(({ Name, Image }) => Name === service.Spec.Name && Image.endsWith(`@${digest}`))
  );
}
