/** Writes the flags of `fleet compose run` as a compose file, so that they mean what its keys mean. */
import { FleetError } from "@/src/base/errors.ts";
import { defined } from "@/src/base/records.ts";
import type { ComposeText } from "@/src/core/stack/load/load.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import type { UnparsedProject } from "@/src/features/stacks/read/client/find_compose.ts";
import { FLAG_VOLUME_LABEL } from "@/src/model/services/one_off.ts";
import type { CliEnvironment } from "../environment.ts";

export interface Overrides {
  readonly capAdd?: readonly string[];
  readonly capDrop?: readonly string[];
  readonly entrypoint?: string;
  readonly env?: readonly string[];
  readonly envFromFile?: readonly string[];
  readonly label?: readonly string[];
  readonly publish?: readonly string[];
  readonly user?: string;
  readonly volume?: readonly string[];
  readonly workdir?: string;
  readonly command: readonly string[];
  readonly tty: boolean;
  readonly input: boolean;
}

/** @throws FleetError invalid */
export async function overrideText(
  env: Pick<CliEnvironment, "cwd" | "variable">,
  { folder, lookup, declaredVolumes }: UnparsedProject,
  key: string,
  given: Overrides,
): Promise<ComposeText> {
  const { command, entrypoint, publish, volume = [] } = given;
  const here = { folder: env.cwd(), home: env.variable("HOME") ?? "/root" };
  const mounts = volume.map((text) => {
    const [source = "", ...rest] = text.split(":");
    const isPath = /^[./~]/.test(source);
    if (rest.length === 0 && !source.startsWith("/")) {
      throw new FleetError("invalid", `--volume ${text}: write it as SOURCE:TARGET`);
    }
    if (!isPath || rest.length === 0) return [source, ...rest];
    // A path in the project's folder travels or stays like those in the file.
    const path = absolutePath(source, here);
    return [`${path}/`.startsWith(`${folder}/`) ? `.${path.slice(folder.length)}` : path, ...rest];
  });
  const names = mounts.map(([source = ""]) => source).filter((source) => !/^[./]/.test(source));
  const declared = names.length > 0 ? await declaredVolumes() : [];
  // A name that the file does not declare is the volume's whole name, as with `docker run`.
  const foreign = names.filter((name) => !declared.includes(name))
    .map((name) => [name, { name, labels: { [FLAG_VOLUME_LABEL]: "True" } }]);
  const service = defined({
    // Another entrypoint does not get the service's command.
    command: command.length > 0 || entrypoint !== undefined ? command : undefined,
    entrypoint,
    // A name without a value here leaves the variable as the service or its image has it.
    environment: given.env?.flatMap((text) => {
      if (text.includes("=")) return text;
      const value = lookup(text);
      return value === undefined ? [] : `${text}=${value}`;
    }),
    env_file: given.envFromFile?.map((path) => absolutePath(path, here)),
    labels: given.label,
    user: given.user,
    working_dir: given.workdir,
    cap_add: given.capAdd,
    cap_drop: given.capDrop,
    volumes: mounts.length > 0 ? mounts.map((parts) => parts.join(":")) : undefined,
    ports: publish,
    tty: given.tty,
    stdin_open: given.input,
  });
  const literal = (value: unknown) => JSON.stringify(value).replaceAll("$", () => "$$");
  const lines = Object.entries(service).map(([name, value]) =>
    `    ${name}: ${REPLACED.includes(name) ? "!override " : ""}${literal(value)}`
  );
  const volumes = foreign.length > 0 ? [`volumes: ${literal(Object.fromEntries(foreign))}`] : [];
  const text = ["services:", `  ${literal(key)}:`, ...lines, ...volumes, ""].join("\n");
  return { name: "flags", text };
}

/** The other keys are merged with the file's. */
const REPLACED = ["command", "entrypoint", "ports", "tty", "stdin_open"];
