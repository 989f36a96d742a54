/**
 * Reads the `Parts` of stacks' versions. A rollback needs them besides the compose file, so
 * clean-ups ask here what must stay.
 */
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";

type Parts = NonNullable<Version["Parts"]>;

/** The labels of the config in which 0.2.0 has stored a version. */
export const OLD_LABELS = {
  author: "io.fleet.stack-author",
  result: "io.fleet.stack-result",
  reason: "io.fleet.stack-reason",
  warnings: "io.fleet.stack-warnings",
  parts: "io.fleet.stack-parts",
} as const;

/**
 * Reads the parts of a version of 0.2.0, and the names of the services that it has changed. Each
 * line of the label is `KIND NAME VALUE [PLATFORMS]`.
 */
export function oldParts(
  labels: Readonly<Record<string, string>> | undefined,
): { changed: string[]; Parts?: Parts } {
  const text = labels?.[OLD_LABELS.parts];
  if (text === undefined) return { changed: [] };
  const changed: string[] = [];
  const Services: Parts["Services"][number][] = [];
  const Files: Parts["Files"][number][] = [];
  for (const line of text.split("\n")) {
    const [kind, Name = "", value = "", platforms = ""] = line.split(" ");
    if (kind === "image") {
      Services.push({ Name, Image: value, Platforms: platforms.split(",").filter(Boolean) });
    } else if (kind === "secret" || kind === "config") {
      Files.push({ Kind: kind, Name, ID: value });
    } else if (kind === "changed") {
      changed.push(Name);
    }
  }
  return { changed, Parts: { Services, Files } };
}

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

/** The parts of all versions of all stacks, including versions that are still configs of 0.2.0. */
export function* keptParts(view: View): Iterable<Parts & { readonly Stack: string }> {
  for (const { Parts, Stack } of view.all("version")) if (Parts) yield { ...Parts, Stack };
  for (const { Spec: { Labels } } of view.all("config")) {
    const { Parts } = oldParts(Labels);
    if (Parts) yield { ...Parts, Stack: Labels!["com.docker.stack.namespace"] ?? "" };
  }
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
