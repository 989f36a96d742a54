/** What a version of a stack consists of besides its compose file. */
import type { Config } from "./config.ts";
import type { ServiceSpec } from "./service_spec.ts";

/** Label of a stored compose file. Each line is a part: `KIND NAME VALUE [DETAIL]`. */
export const PARTS_LABEL = "io.fleet.stack-parts";

/**
 * | kind | name | value | detail |
 * |---|---|---|---|
 * | `image` | the service | the image with its digest | platforms, as `OS/ARCH,…` |
 * | `config`, `secret` | the object | the id of its version | |
 * | `changed` | a service that the deployment has created or updated | | |
 */
type PartKind = "image" | "config" | "secret" | "changed";

export interface StackPart {
  readonly name: string;
  readonly value: string;
  readonly detail: string;
}

export function stackParts(labels: Config["Spec"]["Labels"], kind: PartKind): StackPart[] {
  return (labels?.[PARTS_LABEL] ?? "").split("\n").flatMap((line) => {
    const [first, name = "", value = "", detail = ""] = line.split(" ");
    return first === kind ? [{ name, value, detail }] : [];
  });
}

/** The value of {@link PARTS_LABEL} for these services. */
export function partsText(specs: readonly ServiceSpec[], changed: readonly string[]): string {
  const lines = specs.flatMap(({ Name = "", TaskTemplate }) => {
    const { Image = "", Configs = [], Secrets = [] } = TaskTemplate?.ContainerSpec ?? {};
    const platforms = (TaskTemplate?.Placement?.Platforms ?? [])
      .map(({ OS = "", Architecture = "" }) => `${OS}/${Architecture}`);
    return [
      `image ${Name} ${Image} ${platforms.join(",")}`,
      ...Configs.map(({ ConfigName, ConfigID }) => `config ${ConfigName} ${ConfigID}`),
      ...Secrets.map(({ SecretName, SecretID }) => `secret ${SecretName} ${SecretID}`),
      ...(changed.includes(Name) ? [`changed ${Name}`] : []),
    ];
  });
  return [...new Set(lines)].sort().join("\n");
}

/** Whether two versions run the same images, configs and secrets. */
export function haveSameParts(a: Config["Spec"]["Labels"], b: Config["Spec"]["Labels"]): boolean {
  return (["image", "config", "secret"] as const).every((kind) =>
    JSON.stringify(stackParts(a, kind)) === JSON.stringify(stackParts(b, kind))
  );
}
