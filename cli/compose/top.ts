import { defineVerb } from "../verb.ts";
import { containersOf, forContainers, isRunning } from "./containers.ts";
import { openProject } from "./project.ts";
import { show } from "../show.ts";

interface Processes {
  readonly Titles: readonly string[];
  readonly Processes: readonly (readonly string[])[] | null;
}

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services").examples("fleet compose top db"),
  async run(context, keys) {
    const { client, env } = context;
    const containers = containersOf(await openProject(context, keys, { namesOnly: true }));
    const answers = await forContainers(
      containers.filter(isRunning),
      async ({ id, key, index }) => {
        return { ...await client.get<Processes>(`/containers/${id}/top`), key, index };
      },
    );
    const rows: string[][] = [];
    for (const { Titles, Processes, key, index } of answers) {
      if (rows.length === 0) rows.push(["SERVICE", "#", ...Titles]);
      for (const cells of Processes ?? []) rows.push([key, String(index), ...cells]);
    }
    show(env, { rows });
  },
});
