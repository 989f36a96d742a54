import { parse } from "yaml";
import { filterValues, mapValues } from "../../src/base/records.ts";
import { configText } from "../../src/core/stack/config_text.ts";
import { builtImage, nameOf } from "../../src/core/stack/naming.ts";
import type { ServiceEntry, StackFile } from "../../src/core/stack/stack_file.ts";
import { jsonText } from "../../src/base/printable.ts";
import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { readProject, withDependencies } from "./project.ts";

const LEAVE_OUT = "is not possible: leave it out";
const DIGESTS = 'is not possible: "fleet stack export" has the digests that run';

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these, and the services that they depend on")
      .value("--format <word>", "yaml or json (default yaml)", choice("yaml", "json"))
      .flag("--images", "Print the names of the images")
      .flag("--networks", "Print the names of the networks")
      .flag("--no-interpolate", "Do not replace ${…}")
      .value("-o, --output <file>", "Write to this file")
      .flag("--profiles", "Print the names of the profiles")
      .flag("-q, --quiet", "Only check the files")
      .flag("--services", "Print the names of the services")
      .flag("--volumes", "Print the names of the volumes")
      .ignored("--no-consistency", "--no-normalize")
      .refused("--environment", "is not possible: without it, the file has the values filled in")
      .refused("--variables", "is not possible: --no-interpolate shows the variables in the file")
      .refused("--hash <services>", 'is not possible: "fleet compose up --dry-run" shows changes')
      .refused("--lock-image-digests", DIGESTS).refused("--resolve-image-digests", DIGESTS)
      .refused("--models", LEAVE_OUT).refused("--no-env-resolution", LEAVE_OUT)
      .refused("--no-path-resolution", LEAVE_OUT)
      .examples("fleet compose config --services", "fleet compose config --format json web"),
  async run(context, keys, flags) {
    const { env, print } = context;
    const interpolated = flags.noInterpolate !== true;
    const read = await readProject(context, keys, {
      interpolate: interpolated,
      warns: true,
      ...(flags.profiles && { profile: ["*"] }),
    });
    if (flags.quiet) return;
    const file = resolved(read.name, read.file, withDependencies(read.file, keys));
    const entries = Object.entries(file.services);
    const names = flags.services
      ? Object.keys(file.services)
      : flags.volumes
      ? Object.keys(file.volumes)
      : flags.networks
      ? Object.keys(file.networks)
      : flags.profiles
      ? entries.flatMap(([, { profiles = [] }]) => profiles)
      : flags.images &&
        entries.map(([key, entry]) => entry.image ?? builtImage(read.name, key, entry));
    if (names) return new Set(names.sort()).forEach((name) => print(name));
    const yaml = configText(file, { interpolated });
    const text = flags.format === "json" ? `${jsonText(longForms(yaml, file), 2)}\n` : yaml;
    if (flags.output === undefined) env.stdout.write(text);
    else await env.replaceFile(flags.output, new TextEncoder().encode(text));
  },
});

/** As Compose prints a project: with its name, and only the volumes and networks that it uses. */
function resolved(name: string, file: StackFile, keys: readonly string[]): StackFile {
  const services = mapValues(
    filterValues(
      file.services,
      (entry) => keys.length === 0 || keys.some((key) => file.services[key] === entry),
    ),
    // The variables of `env_file` are in `environment` by now.
    ({ env_file: _, ...entry }): ServiceEntry =>
      entry.network_mode || Object.keys(entry.networks ?? {}).length > 0
        ? entry
        : { ...entry, networks: { default: {} } },
  );
  const used = <T extends { name?: string; external?: boolean }>(
    declared: Readonly<Record<string, T>>,
    keysOf: (entry: ServiceEntry) => string[],
  ) =>
    Object.fromEntries(
      Object.values(services).flatMap(keysOf)
        .map((key) => [key, { ...declared[key], name: nameOf(name, key, declared[key]) } as T]),
    );
  return {
    ...{ ...file, name, services },
    networks: used(file.networks, ({ networks = {} }) => Object.keys(networks)),
    volumes: used(
      file.volumes,
      ({ volumes = [] }) =>
        volumes.flatMap(({ type, source }) => type === "volume" && source || []),
    ),
  };
}

/** Scripts that read Compose's JSON expect the long forms of ports and dependencies. */
function longForms(yaml: string, file: StackFile): unknown {
  const document = parse(yaml, { schema: "yaml-1.1" });
  for (const [key, { ports, depends_on }] of Object.entries(file.services)) {
    Object.assign(document.services[key], {
      depends_on,
      ports: ports?.map((port) => ({ ...port, published: port.published?.toString() })),
    });
  }
  return document;
}
