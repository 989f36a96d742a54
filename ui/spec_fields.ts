import { parseBytes, parseCpus } from "@/src/base/quantities.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { SCHEDULE_LABEL } from "@/src/model/services/schedule_labels.ts";
import type { PortConfig, ServiceSpec } from "@/src/model/services/service_spec.ts";
import { otherSpelling, ownLabel, withOwnLabel } from "@/src/model/labels/own_labels.ts";
import { inLongRanges, inRanges, mappingText } from "@/src/model/ports/port_ranges.ts";
import { withoutDigest } from "@/src/model/images/image_digest.ts";

/** The most commonly edited settings of a service, as text. Lists have one entry per line. */
export interface SpecFields {
  readonly image: string;
  /** `NAME=value` */
  readonly env: string;
  /** `8080:80/tcp`, or `8080:80/tcp host` for a port on the task's node only. */
  readonly ports: string;
  /** `data:/var/lib/data`, `/srv/www:/www:ro` or `tmpfs:/run`. */
  readonly mounts: string;
  readonly cpuLimit: string;
  readonly memoryLimit: string;
  /** When the service runs, such as `0 3 * * *` or `@daily`; empty if it always runs. */
  readonly schedule: string;
  /** `name=value` */
  readonly labels: string;
}

const TMPFS = "tmpfs";
/**
 * True if the form's labels field hides this label. A label is hidden if it has its own form field,
 * is internal to Docker's tools, or spans several lines.
 */
const isOwn = ([name, value]: readonly [string, string]) =>
  [name, otherSpelling(name)].includes(SCHEDULE_LABEL) || name.startsWith("com.docker.") ||
  !isLine(value);

export function fieldsOf(spec: ServiceSpec): SpecFields {
  const container = spec.TaskTemplate?.ContainerSpec;
  const limits = spec.TaskTemplate?.Resources?.Limits;
  return {
    image: withoutDigest(container?.Image ?? ""),
    env: (container?.Env ?? []).filter(isLine).join("\n"),
    ports: inRanges(spec.EndpointSpec?.Ports).map(portLine).join("\n"),
    mounts: (container?.Mounts ?? []).map(mountLine).join("\n"),
    cpuLimit: limits?.NanoCPUs ? String(limits.NanoCPUs / 1e9) : "",
    memoryLimit: limits?.MemoryBytes ? sizeText(limits.MemoryBytes) : "",
    schedule: ownLabel(spec.Labels, SCHEDULE_LABEL) ?? "",
    labels: Object.entries(spec.Labels ?? {}).filter((label) => !isOwn(label))
      .map(([name, value]) => `${name}=${value}`).join("\n"),
  };
}

/**
 * Returns `spec` with the edited fields applied. Everything else is preserved, including the hidden
 * options of unchanged list entries.
 * @throws Error that quotes the malformed text
 */
export function withFields(spec: ServiceSpec, fields: SpecFields): ServiceSpec {
  const before = fieldsOf(spec);
  const { TaskTemplate: template = {} } = spec;
  const { ContainerSpec: container = {}, Resources: resources = {} } = template;
  const is = (name: keyof SpecFields) => fields[name].trim() !== before[name].trim();
  const image = fields.image.trim();
  if (image === "") throw new Error("The image is missing: write it like nginx:1.27.");
  const limits = {
    ...resources.Limits,
    ...(is("cpuLimit") ? { NanoCPUs: quantity(fields.cpuLimit, parseCpus) } : {}),
    ...(is("memoryLimit") ? { MemoryBytes: quantity(fields.memoryLimit, parseBytes) } : {}),
  };
  const changesLimits = is("cpuLimit") || is("memoryLimit");
  return {
    ...spec,
    ...(is("schedule") || is("labels") ? { Labels: changedLabels(spec, fields) } : {}),
    TaskTemplate: {
      ...template,
      ContainerSpec: {
        ...container,
        ...(is("image") ? { Image: image } : {}),
        ...(is("env")
          ? {
            Env: [
              ...linesOf(fields.env, before.env).map((line) =>
                container.Env?.includes(line) ? line : checkedVariable(line)
              ),
              ...(container.Env ?? []).filter((variable) => !isLine(variable)),
            ],
          }
          : {}),
        ...(is("mounts") ? { Mounts: changedMounts(fields.mounts, container.Mounts ?? []) } : {}),
      },
      ...(changesLimits ? { Resources: { ...resources, Limits: limits } } : {}),
    },
    ...(is("ports")
      ? {
        EndpointSpec: {
          ...spec.EndpointSpec,
          // Docker's API lists single ports, but a request has no room for very many.
          Ports: inLongRanges(
            kept(fields.ports, inRanges(spec.EndpointSpec?.Ports), portLine, parsePort),
          ),
        },
      }
      : {}),
  };
}

function changedLabels(spec: ServiceSpec, fields: SpecFields): Record<string, string> {
  const hidden = Object.entries(spec.Labels ?? {}).filter(isOwn);
  const known = new Map(Object.entries(spec.Labels ?? {}).map((label) => [label.join("="), label]));
  const shown = linesOf(fields.labels, fieldsOf(spec).labels).map((line) => {
    const unchanged = known.get(line);
    if (unchanged) return unchanged;
    const [, name, value = ""] = /^([^=\s]+)(?:=(.*))?$/.exec(line) ?? [];
    if (name !== undefined) return [name, value] as const;
    throw new Error(`"${line}" is not a label: write it like name=value.`);
  });
  const schedule = fields.schedule.trim() || undefined;
  return {
    ...withOwnLabel(Object.fromEntries(hidden), SCHEDULE_LABEL, schedule),
    ...Object.fromEntries(shown),
  };
}

/**
 * Parses a list with one entry per line. An unchanged line reuses its existing entry, which
 * preserves any options that the text does not show.
 */
function kept<T>(
  text: string,
  known: readonly T[],
  lineOf: (entry: T) => string,
  parse: (line: string) => T,
): T[] {
  const byLine = new Map(known.map((entry) => [lineOf(entry), entry]));
  return linesOf(text).map((line) => byLine.get(line) ?? parse(line));
}

/**
 * Parses the mounts. An edited line keeps the driver and other options of the mount that it
 * replaces, even if the path in the container has changed.
 *
 * A new line for a volume that the service already mounts inherits that volume's driver. Without
 * the driver, a node would create an empty volume instead.
 */
function changedMounts(text: string, known: readonly Mount[]): Mount[] {
  const place = (mount: Mount) => mountLine({ ...mount, ReadOnly: false });
  const places = new Set(linesOf(text).map((line) => line.replace(/:r[ow]$/, "")));
  const moved = known.filter((mount) => !places.has(place(mount)));
  return kept(text, known, mountLine, (line) => {
    const mount = parseMount(line);
    const hasSameData = ({ Type, Source }: Mount) =>
      Type === mount.Type && (Source ?? "") === (mount.Source ?? "");
    const same = known.find((old) => place(old) === place(mount) && hasSameData(old));
    const from = same ? -1 : moved.findIndex(hasSameData);
    const old = same ?? (from < 0 ? undefined : moved.splice(from, 1)[0]);
    if (old) {
      const { ReadOnly: _, ...options } = old;
      return { ...options, ...mount };
    }
    const { DriverConfig } = known.find((other) => mount.Source && hasSameData(other))
      ?.VolumeOptions ?? {};
    return DriverConfig ? { ...mount, VolumeOptions: { DriverConfig } } : mount;
  });
}

/**
 * True if an environment variable or label contains no line breaks. The form hides multi-line
 * values, such as certificates, and leaves them unchanged.
 */
const isLine = (variable: string) => !variable.includes("\n");

/**
 * Returns the non-empty lines of `text`. New and edited lines are trimmed; lines that already occur
 * in `before` keep their whitespace.
 */
function linesOf(text: string, before = ""): string[] {
  const known = new Set(before.split("\n"));
  return text.split("\n").map((line) => known.has(line) ? line : line.trim())
    .filter((line) => line !== "");
}

function checkedVariable(line: string): string {
  if (/^[^=\s]+(=|$)/.test(line)) return line;
  throw new Error(`"${line}" is not a variable: write it like NAME=value.`);
}

function portLine(port: PortConfig): string {
  return mappingText(port).replace(/^:/, "") + (port.PublishMode === "host" ? " host" : "");
}

function parsePort(line: string): PortConfig {
  const [, published, to = published, target, last = target, protocol = "tcp", host] =
    /^(?:(\d+)(?:-(\d+))?:)?(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?(\s+host)?$/.exec(line) ?? [];
  const Count = Number(last) - Number(target) + 1;
  const isOuter = published === undefined ||
    (isPort(published) && isPort(to) && Number(to) - Number(published) + 1 === Count);
  if (!isPort(target) || !isPort(last) || Count < 1 || !isOuter) {
    throw new Error(`"${line}" is not a port: write it like 8080:80/tcp, the outer port first.`);
  }
  return {
    Protocol: protocol as "tcp" | "udp" | "sctp",
    TargetPort: Number(target),
    ...(published === undefined ? {} : { PublishedPort: Number(published) }),
    PublishMode: host ? "host" : "ingress",
    ...(Count > 1 && { Count }),
  };
}

function isPort(text: string | undefined): boolean {
  return Number(text) > 0 && Number(text) < 65_536;
}

function mountLine({ Type, Source, Target, ReadOnly }: Mount): string {
  const from = Source || (Type === TMPFS ? TMPFS : "");
  return `${from ? `${from}:` : ""}${Target}${ReadOnly ? ":ro" : ""}`;
}

function parseMount(line: string): Mount {
  const [, source = "", target, mode] = /^(?:([^:\s]+):)?(\/[^:]*)(?::(ro|rw))?$/.exec(line) ?? [];
  if (target === undefined) {
    throw new Error(`"${line}" is not a mount: write it like data:/var/lib/data or /srv:/srv:ro.`);
  }
  const readOnly = mode === "ro" ? { ReadOnly: true } : {};
  if (source === TMPFS) return { Type: TMPFS, Target: target, ...readOnly };
  return {
    Type: source.startsWith("/") ? "bind" : "volume",
    ...(source ? { Source: source } : {}),
    Target: target,
    ...readOnly,
  };
}

/** Parses a limit; an empty field means no limit, which is 0. */
function quantity(text: string, parse: (text: string) => number): number {
  return text.trim() === "" ? 0 : parse(text.trim());
}

/** Formats a size so that it round-trips through `parseBytes`. */
function sizeText(bytes: number): string {
  for (const [unit, size] of [["g", 2 ** 30], ["m", 2 ** 20], ["k", 2 ** 10]] as const) {
    if (bytes % size === 0) return `${bytes / size}${unit}`;
  }
  return String(bytes);
}
