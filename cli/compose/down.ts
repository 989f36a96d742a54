import { nameOf } from "@/src/core/stack/naming.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { keptVolumes } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { down } from "../project/down.ts";
import { providing } from "../project/providers.ts";
import { choice } from "../spec/values.ts";
import { managersStack } from "../stack/stack_details.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { addTimeoutFlag, asCompose } from "./lifecycle.ts";
import { openProject, type Project, projectFlags } from "./project.ts";
import { prepareImageRemoval } from "./remove_images.ts";
import { nameUnusedVolumes } from "./unused.ts";

export const verb = defineVerb({
  define: (command) =>
    addTimeoutFlag(command.argument("[service...]", "Only these services"))
      .flag("--remove-orphans", "Also remove services that are no longer in the file")
      .flag("-v, --volumes", "Also delete the services' named and anonymous volumes on all nodes")
      .alsoNamed("--volume")
      .value(
        "--rmi <which>",
        "Also remove images: local (those without image: in the file) or all",
        choice("local", "all"),
      )
      .examples("fleet compose down", "fleet compose down --volumes --remove-orphans"),
  async run(context, keys, { timeout, removeOrphans, volumes, rmi }) {
    const project = await openProject(context, keys, { givesBack: keys.length === 0, stops: true });
    const { name, file, deployed, orphans } = project;
    const prunes = keys.length === 0 &&
      (removeOrphans ?? /^(1|t|true|y)$/i.test(project.lookup("COMPOSE_REMOVE_ORPHANS") ?? ""));
    const services = [...project.services, ...prunes ? orphans : []];
    const removeImages = rmi && await prepareImageRemoval(context, project, { keys, which: rmi });
    const isWhole = keys.length === 0 && services.length === deployed.length;
    if (!isWhole && services.length === 0) {
      context.warn("None of these services is deployed.");
      return await removeImages?.();
    }
    const going = [...services, ...prunes ? project.oneOffs : []].map(({ key }) => key);
    const code = await down(
      { ...context, print: context.warn },
      isWhole ? [] : going,
      {
        ...{ ...projectFlags(context), projectName: name, how: asCompose(timeout) },
        ...(volumes && { volumes }),
        ...(volumes && file && { only: await volumesOf(context, { name, file, services }, keys) }),
      },
    );
    for (const one of code ? [] : project.providers) await providing(context, "down")(one);
    if (!code) await removeImages?.();
    if (volumes && projectFlags(context).allResources) await nameUnusedVolumes(context, project);
    const staying = deployed.filter((one) => !services.includes(one)).map(({ key }) => key);
    if (keys.length === 0 && staying.length > 0) {
      context.warn(
        `Not removed, as orphans or for their profiles: ${
          staying.join(", ")
        }; "fleet down" removes all.`,
      );
    }
    return code;
  },
});

/** Compose keeps the named volumes of other profiles, and those that the file no longer mounts. */
async function volumesOf(
  { client }: VerbContext,
  { name, file, services }: Pick<Project, "name" | "services"> & { readonly file: StackFile },
  keys: readonly string[],
): Promise<string[]> {
  const chosen = keys.length > 0 ? keys : Object.keys(file.services);
  const own = chosen.map((key) => stackService(name, key));
  const { Data } = await managersStack(client, name);
  return [
    ...chosen.flatMap((key) => file.services[key]?.volumes ?? []).flatMap(({ type, source }) =>
      type === "volume" && source ? nameOf(name, source, file.volumes[source]) : []
    ),
    ...Data.filter(({ Service }) => own.includes(Service)).flatMap((
      { Source, Replicas = {} },
    ) => [Source, ...Object.values(Replicas)]),
    ...services.flatMap(({ service }) => Object.values(keptVolumes(service.Spec))),
  ];
}
