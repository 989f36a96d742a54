/**
 * What fleet tells people unasked about newer images: a notification when checks have found some,
 * and a problem when the checks of a registry have failed for days.
 */
import { withCause } from "@/src/base/errors.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { Notice, Problem } from "@/src/model/problem.ts";
import { registryOf } from "@/src/model/images/registry_login.ts";
import type { View } from "@/src/model/view.ts";
import { updateText } from "../model/outdated.ts";
import type { Tag } from "../model/tag.ts";
import { DAY_MS, dueTags, MAX_TRIES } from "./tag_checks.ts";
import { watchedTags } from "./watched_services.ts";
import { listUpdates } from "./outdated_report.ts";
import { isOfClone } from "@/src/model/stacks/clone.ts";

/** A registry's outage passes by itself, so only checks that fail for this long are a problem. */
const FAILING_DAYS = 3;

/**
 * The notification about the updates that were first seen after `sinceMs`. Undefined if there are
 * none, and also while checks are still due, so that one message has all results.
 */
export function notice(view: View, sinceMs: number, nowMs: number): Notice | undefined {
  const isNew = ({ SeenAt }: { readonly SeenAt: string }) => timeMs(SeenAt) > sinceMs;
  // A quick test that spares the whole report. A tag's only digest is no update, however new it is.
  const hasNewEntries = ({ Digests, Versions }: Tag) =>
    (Digests.length > 1 && Digests.some(isNew)) || Versions.some(({ Tags }) => Tags.some(isNew));
  // `Tries` counts the checks that have ended without a stored result. A tag with too many of them
  // must not hold back the notification about all others.
  const isAwaited = (image: string) => (view.get("tag", image)?.Tries ?? 0) <= MAX_TRIES;
  if (![...view.all("tag")].some(hasNewEntries)) return undefined;
  if (dueTags(view, nowMs).some(([image]) => isAwaited(image))) return undefined;
  const outdated = listUpdates(view, nowMs).filter(({ Service, Updates }) =>
    Updates.some(isNew) && !isOfClone(view.byName("service", Service)?.Spec.TaskTemplate)
  );
  if (outdated.length === 0) return undefined;
  const subject = outdated.length === 1 ? "1 service has" : `${outdated.length} services have`;
  return {
    Kind: "images-outdated",
    Subject: "Updates",
    Title: `${subject} newer images`,
    Lines: outdated.map(({ Service, Image, Updates }) =>
      `${Service}, ${Image.split("/").at(-1)}: ${Updates.map(updateText).join("; ")}`
    ),
    WayOut:
      "Update on the app's card is a safe update, which undoes a bad version with its data. So is fleet up --safe after a change of the tag: fleet stack outdated names the lines and commands.",
  };
}

/** One problem of low severity for each registry whose checks have failed for days. */
export function problems(view: View, nowMs: number): Problem[] {
  const failing = [...view.all("tag")]
    .filter(({ Failure }) => Failure && timeMs(Failure.Since) + FAILING_DAYS * DAY_MS < nowMs);
  if (failing.length === 0) return [];
  const used = watchedTags(view);
  const failingInUse = failing.filter((tag) => used.has(tag.ID));
  const byRegistry = Map.groupBy(failingInUse, (tag) => registryOf(tag.ID));
  return [...byRegistry].map(([registry, tags]) => failingCheckProblem(registry, tags[0]!));
}

function failingCheckProblem(registry: string, example: Tag): Problem {
  const reason = example.Failure!.Reason;
  return {
    Kind: "image-check-fails",
    Severity: "notice",
    Title: "Newer images are not found",
    Subject: `registry ${registry}`,
    Sentence: withCause(
      `checks of ${example.ID} have failed for ${FAILING_DAYS} days or more`,
      reason,
    ),
    WayOut: "try again with fleet stack outdated --refresh, which names all such images",
  };
}
