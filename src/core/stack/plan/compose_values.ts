/**
 * Writes the values of a spec in the short syntax of a compose file, for people to read. An option
 * that the short syntax lacks follows in parentheses.
 */
import type { ContainerSpec, Mount } from "../../../model/containers/container_spec.ts";
import { withoutDigest, withShortDigest } from "../../../model/images/image_digest.ts";
import { ownLabel } from "../../../model/labels/own_labels.ts";
import { driverOptionsOf } from "../../../model/networks/endpoint_options.ts";
import { portHosts, portRanges } from "../../../model/ports/port_texts.ts";
import { mappingText } from "../../../model/ports/port_ranges.ts";
import { restartPolicyOf } from "../../../model/services/defaults.ts";
import type { ServiceSpec } from "../../../model/services/service_spec.ts";
import { RESUME_LABEL } from "../../../model/tasks/task_endings.ts";
import { exportOptions } from "../write/export_networks.ts";

/** Two neighbours, such as 80 and 81, are usually two entries in the file. */
const MIN_RANGE = 3;

type Options = Readonly<Record<string, unknown>>;

/** Appends the options that have a value: `back (aliases: www)`. */
function withOptions(text: string, options: Options): string {
  const given = Object.entries(options)
    .filter(([, value]) => value !== undefined && value !== "")
    .map(([key, value]) => `${key}: ${value}`);
  return given.length > 0 ? `${text} (${given.join(", ")})` : text;
}

/** The tag alone if it differs from that of `other`, and else with the beginning of its digest. */
export function imageValue(image = "", other = ""): string {
  const tag = withoutDigest(image);
  return tag === withoutDigest(other) ? withShortDigest(image) : tag;
}

/** Such as `8080:80/tcp`, `127.0.0.1:8080:80/tcp`, or `80/tcp` if fleet chooses the number. */
export function portEntries(spec: ServiceSpec): string[] {
  const hostsOf = portHosts(spec);
  return portRanges(spec.EndpointSpec?.Ports, spec, MIN_RANGE).map((port) => {
    const hosts = hostsOf(port);
    const mapping = mappingText(port);
    const text = hosts === "*" ? mapping.replace(/^:/, "") : `${hosts}:${mapping}`;
    return withOptions(text, { mode: port.PublishMode === "host" ? "host" : "", name: port.Name });
  });
}

export function mountEntry(mount: Mount): string {
  const { Type = "volume", Source, Target, BindOptions, VolumeOptions, TmpfsOptions } = mount;
  const modes = [
    mount.ReadOnly && "ro",
    VolumeOptions?.NoCopy && "nocopy",
    BindOptions?.Propagation,
  ];
  const text = [Source, Target, modes.filter(Boolean).join(",")].filter(Boolean).join(":");
  return withOptions(text, {
    type: Type === "volume" || Type === "bind" ? "" : Type,
    subpath: VolumeOptions?.Subpath ?? mount.ImageOptions?.Subpath,
    size: sizeValue(TmpfsOptions?.SizeBytes),
  });
}

export function networkEntries({ Name = "", TaskTemplate }: ServiceSpec): string[] {
  // The service's key in the file is always an alias.
  const isOwnKey = (alias: string) => Name.endsWith(`_${alias}`);
  return (TaskTemplate?.Networks ?? []).map(({ Target = "", Aliases = [], ...use }) =>
    withOptions(Target, {
      aliases: Aliases.filter((alias) => !isOwnKey(alias)).join(" "),
      ...exportOptions(use),
      ...driverOptionsOf(use),
    })
  );
}

/** A secret or config. `target` is left out if it is the default, which is the key in the file. */
export function fileEntry(name: string, target = ""): string {
  const isDefault = name === target || name.endsWith(`_${target.replace(/^\//, "")}`);
  return withOptions(name, { target: isDefault ? "" : target });
}

export const ulimitEntries = ({ Ulimits = [] }: ContainerSpec): string[] =>
  Ulimits.map(({ Name = "", Soft = 0, Hard = 0 }) => withOptions(Name, { soft: Soft, hard: Hard }));

/** A command for the shell is a plain text, and any other test is a list. */
export function healthTestValue(test: readonly string[] = []): string {
  if (test.length === 0) return "";
  if (test.length === 2 && test[0] === "CMD-SHELL") return test[1]!;
  return `[${test.map((word) => JSON.stringify(word)).join(", ")}]`;
}

/** The value of the key `restart` that behaves as the spec does. */
export function restartValue(spec: ServiceSpec): string {
  const { Condition, MaxAttempts } = restartPolicyOf(spec);
  if (Condition === "none") return "no";
  if (Condition === "on-failure") return MaxAttempts ? `on-failure:${MaxAttempts}` : "on-failure";
  return ownLabel(spec.Labels, RESUME_LABEL) === "always" ? "always" : "unless-stopped";
}

const SIZE_UNITS = [["G", 1024 ** 3], ["M", 1024 ** 2], ["K", 1024]] as const;

/** A size in the largest unit that needs no fraction, such as `1536M`. Empty for none. */
export function sizeValue(bytes = 0): string {
  if (bytes === 0) return "";
  const [unit, factor] = SIZE_UNITS.find(([, factor]) => bytes % factor === 0) ?? ["", 1];
  return `${bytes / factor}${unit}`;
}
