import { FleetError } from "@/src/base/errors.ts";
import { dockerAccess } from "@/src/features/stacks/build/client/choose_builder.ts";
import { isStopped } from "@/src/model/services/stopped.ts";
import { EXIT } from "../exit_codes.ts";
import { defineVerb } from "../verb.ts";
import { addIndexFlag, containersOf, oneOffsOf, runningOf } from "./containers.ts";
import { openProject } from "./project.ts";

/** `web:/etc/hosts` is in a service. `./a:b` and `/a:b` are on this machine. */
function placeOf(text: string): { readonly key?: string; readonly path: string } {
  const [, key, path = text] = /^([^./:][^/:]*):(.*)$/s.exec(text) ?? [];
  return key === undefined ? { path } : { key, path };
}

export const verb = defineVerb({
  define: (command) =>
    addIndexFlag(
      command.argument("<source>", "SERVICE:PATH, a path here, or - for a tar archive")
        .argument("<destination>", "The same; exactly one of both is in a service"),
    )
      .flag("-a, --archive", "Keep the owners of the files")
      .flag("-L, --follow-link", "Copy the target if the source is a symbolic link")
      .flag("--all", "Include the containers of run")
      .examples("fleet compose cp db:/tmp/dump.sql .", "fleet compose cp ./photos web:/data"),
  async run(
    context,
    [source = "", destination = ""],
    { all: hasOneOffs, index, archive, followLink },
  ) {
    const [from, to] = [placeOf(source), placeOf(destination)];
    const key = from.key ?? to.key;
    if (key === undefined || from.key && to.key) {
      throw new FleetError("invalid", "write exactly one of the two paths as SERVICE:PATH");
    }
    const opened = await openProject(context, [key], { namesOnly: true });
    const oneOffs = hasOneOffs && !index ? oneOffsOf(opened, [key]) : [];
    const project = { ...opened, services: [...opened.services, ...oneOffs] };
    const containers = containersOf(project);
    if (
      containers.length > 0 && containers.every(({ id, service }) => !id && isStopped(service.Spec))
    ) {
      const tar = from.key ? "c FOLDER >files.tar" : "x -C FOLDER <files.tar";
      throw new FleetError(
        "conflict",
        `${key} is stopped and has no container: use "fleet compose start ${key}", or reach its named volumes and folders with "fleet compose run --no-deps --entrypoint tar ${key} ${tar}"`,
      );
    }
    const all = runningOf(project, key, {
      index,
      fits: ({ id }) => id !== "",
    });
    if (source === "-" && all.length > 1) {
      throw new FleetError(
        "invalid",
        `standard input can go to one replica of ${key}: add --index`,
      );
    }
    // Docker's client has the rules for paths, links and owners, and unpacks archives safely.
    using docker = await dockerAccess(context.client);
    const flags = [...archive ? ["--archive"] : [], ...followLink ? ["--follow-link"] : []];
    for (const { id } of from.key ? [all[0]] : all) {
      const paths = [from, to].map(({ key, path }) => key ? `${id}:${path}` : path);
      const code = await context.env.runProgram("docker", ["cp", ...flags, "--", ...paths], {
        variables: docker.variables,
        inheritsInput: source === "-",
      });
      if (code === undefined) {
        throw new FleetError(
          "unavailable",
          `the program docker, which copies the files, is not installed: install it, or pipe them through "fleet compose exec -T ${key} tar"`,
        );
      }
      if (code !== 0) return EXIT.failed;
    }
  },
});
