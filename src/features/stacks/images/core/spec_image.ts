/** Reads and sets the image and the `pull_policy` in a service's spec. */
import { settingLabels, settingsOf } from "@/src/model/containers/container_settings.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { digestIn } from "@/src/model/images/image_digest.ts";

/** Whether `image` is a "pin" of the tag, which has the form `TAG@DIGEST`. */
export const isPinOf = (image: string, tag: string): boolean => image.startsWith(`${tag}@`);

export const digestInPin = (pin: string): string => digestIn(pin)!;

export function withImage(spec: ServiceSpec, Image: string): ServiceSpec {
  const task = spec.TaskTemplate;
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...task?.ContainerSpec, Image } } };
}

export const policyOf = (spec: ServiceSpec | undefined): string | undefined =>
  settingsOf(spec?.TaskTemplate?.ContainerSpec).pull_policy;

export function withPolicy(spec: ServiceSpec, policy: "missing" | "never"): ServiceSpec {
  const task = spec.TaskTemplate;
  const Labels = { ...task?.ContainerSpec?.Labels, ...settingLabels({ pull_policy: policy }) };
  return { ...spec, TaskTemplate: { ...task, ContainerSpec: { ...task?.ContainerSpec, Labels } } };
}

export const imageOf = (spec?: ServiceSpec): string =>
  spec?.TaskTemplate?.ContainerSpec?.Image ?? "";
