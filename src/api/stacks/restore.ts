/** Gives the plan of a rollback the configs and images of the version that it restores. */
import type { PlannedFile } from "../../core/stack/apply_plan.ts";
import { IMAGE_LABEL } from "../../core/stack/naming.ts";
import { withResolvedImage } from "../../core/stack/plan.ts";
import type { ObservedStack, StackPlan } from "../../core/stack/plan.ts";
import type { Config } from "../../model/config.ts";
import { pinnedSpec } from "../../model/pinned_image.ts";
import { PARTS_LABEL, stackParts } from "../../model/stack_parts.ts";
import { stackVersionOf } from "../../model/stack_version.ts";
import { taggedImage } from "../../model/tagged_image.ts";
import type { View } from "../../model/view.ts";
import { stackOf } from "../access/uses.ts";

/** Gives the stack's own configs the data that they had in `version`, unless the text has data. */
export function withKeptData(
  view: View,
  files: readonly PlannedFile[],
  { Spec: { Labels } }: Config,
): PlannedFile[] {
  const ids = new Map(stackParts(Labels, "config").map(({ name, value }) => [name, value]));
  return files.map((file) => {
    if (file.kind !== "config" || file.data !== undefined) return file;
    const then = view.get("config", ids.get(file.name) ?? "")?.Spec;
    if (then?.Data === undefined || stackOf(then.Labels) !== stackOf(Labels)) return file;
    const now = view.byName("config", file.name)?.Spec;
    return { ...file, data: then.Data, step: now && now.Data !== then.Data ? "rotate" : file.step };
  });
}

/** Pins each service to the digest that it had in `version`, unless the text names another image. */
export function withKeptImages(
  plan: StackPlan,
  observed: ObservedStack,
  version: Config,
): StackPlan {
  const images = new Map(stackParts(version.Spec.Labels, "image").map((one) => [one.name, one]));
  const services = plan.services.map((service) => {
    const { value = "", detail = "" } = images.get(service.name) ?? {};
    const [image = "", digest] = value.split("@");
    const wanted = service.spec.Labels?.[IMAGE_LABEL] ?? "";
    if (digest === undefined || taggedImage(wanted) !== image) return service;
    const Platforms = detail.split(",").filter(Boolean).map((platform) => {
      const [os = "", architecture = ""] = platform.split("/");
      return { os, architecture };
    });
    const spec = pinnedSpec(service.spec, image, { Descriptor: { digest }, Platforms });
    return { ...withResolvedImage(service, spec, observed), resolveImage: false };
  });
  return { ...plan, services };
}

/** One warning for each part of `version` that the rollback does not bring back. */
export function notRestored(
  view: View,
  files: readonly PlannedFile[],
  { Spec: { Labels } }: Config,
): string[] {
  const version = `version ${stackVersionOf(Labels)}`;
  if (Labels?.[PARTS_LABEL] === undefined) {
    return [`only the file of ${version} was kept: its configs and image digests are not restored`];
  }
  const changed = (kind: "config" | "secret", why: string) =>
    stackParts(Labels, kind).filter(({ name, value }) =>
      (view.byName(kind, name)?.ID ?? value) !== value &&
      !files.some((file) => file.kind === kind && file.name === name && file.data !== undefined)
    ).map(({ name }) => `${kind} ${name} has changed since ${version}, and stays as it is: ${why}`);
  return [
    ...changed("config", "it is external, or its old data was removed"),
    ...changed("secret", "deploy the old value if the services need it"),
    ...stackParts(Labels, "image").filter(({ value }) => !value.includes("@")).map((one) =>
      `service ${one.name}: ${version} has no digest of ${one.value}, so only the tag is restored`
    ),
  ];
}
