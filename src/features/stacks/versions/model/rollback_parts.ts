/**
 * Reads the `Parts` of stacks' versions. A rollback needs them besides the compose file, so
 * clean-ups ask here what must stay.
 */
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";

type Parts = NonNullable<Version["Parts"]>;

const newestFirst = (a: Version, b: Version): number => b.Number - a.Number;

/** The stored version of a stack with the highest number. */
export const newestVersion = (view: View, stack: string): Version | undefined =>
  [...view.all("version")].filter(({ Stack }) => Stack === stack).sort(newestFirst)[0];

/** For each stack, the newest stored version that has run. */
export function currentVersions(view: View): Map<string, Version> {
  const oldestFirst = [...view.all("version")]
    .filter(({ Aborted }) => Aborted === undefined)
    .sort((a, b) => a.Number - b.Number);
  // A later entry of the same stack replaces the earlier one.
  return new Map(oldestFirst.map((version) => [version.Stack, version]));
}

/** The images of the {@link currentVersions}. */
export const currentImages = (view: View): string[] =>
  [...currentVersions(view).values()]
    .flatMap(({ Parts }) => Parts?.Services ?? [])
    .map(({ Image }) => Image);

/** The parts of all versions of all stacks. */
export function* keptParts(view: View): Iterable<Parts & { readonly Stack: string }> {
  for (const { Parts, Stack } of view.all("version")) if (Parts) yield { ...Parts, Stack };
}

/**
 * The images of each service in the stored versions, newest first, by the service's name. `Undone`
 * says that the stack has returned from that version to a checkpoint from before it.
 */
export function triedImages(view: View): Map<string, { Image: string; Undone: boolean }[]> {
  const images = [...view.all("version")].sort(newestFirst).flatMap(({ ID, Parts }) => {
    const Undone = view.get("deployment", ID)?.Undone === true;
    return Parts?.Services.map(({ Name, Image }) => ({ Name, Image, Undone })) ?? [];
  });
  return Map.groupBy(images, ({ Name }) => Name);
}

/** Two count: the current one, which `up` starts after a `down`, and the target of a rollback. */
const RECENT_VERSIONS = 2;

/** The images of each stack's newest versions, and of its newest versions that converged. */
export function recentImages(view: View): string[] {
  const versions = [...view.all("version")].filter(({ Parts }) => Parts).sort(newestFirst);
  const hasConverged = ({ ID }: Version) => view.get("deployment", ID)?.Result === "converged";
  const recent: Version[] = [];
  for (const history of Map.groupBy(versions, ({ Stack }) => Stack).values()) {
    recent.push(...history.slice(0, RECENT_VERSIONS));
    recent.push(...history.filter(hasConverged).slice(0, RECENT_VERSIONS));
  }
  return recent.flatMap(({ Parts }) => Parts!.Services.map(({ Image }) => Image));
}

/** The services that made the stack's last deployment fail. */
export function failedServices(view: View, stack: string): string[] {
  const deployment = view.get("deployment", newestVersion(view, stack)?.ID ?? "");
  if (deployment?.Result !== "failed") return [];
  return deployment.Services.filter(({ Reason }) => Reason).map(({ Name }) => Name);
}
