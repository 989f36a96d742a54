import { FleetError } from "@/src/base/errors.ts";
import { EXIT } from "../exit_codes.ts";
import { defineVerb } from "../verb.ts";
import { verb as down } from "./down.ts";
import { type Exit, Exits } from "./exits.ts";
import { openProject, projectFlags } from "./project.ts";
import { haveEnded, watch } from "./watch.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service...>", "Services to wait for")
      .flag("--down-project", "Then remove all services of the project")
      .examples("fleet compose wait migrate", "fleet compose wait --down-project tests"),
  async run(context, keys, { downProject }) {
    const project = await openProject(context, keys);
    const exits = new Exits();
    const ended = new Map<string, Exit>();
    const last = await watch(context, project, (seen) => {
      for (const exit of exits.take(seen.containers)) {
        const { container: { id, name }, code } = exit;
        if (ended.has(name)) continue;
        ended.set(name, exit);
        context.print(`container "${id || name}" exited with status code ${code ?? EXIT.failed}`);
      }
      const { containers } = seen;
      const isOver = containers.length > 0 && containers.every(({ name }) => ended.has(name));
      return isOver || haveEnded(seen) ? containers : undefined;
    }, { isCurrent: true });
    if (ended.size === 0 || last.some(({ name }) => !ended.has(name))) {
      throw new FleetError(
        "not-found",
        `no container of ${keys.join(", ")} runs or has a result: see "fleet compose ps --all"`,
      );
    }
    const codes = [...ended.values()].map(({ code = EXIT.failed }) => code);
    const everything = { ...context, groupFlags: { ...projectFlags(context), profile: ["*"] } };
    const failure = downProject && await down.run(everything, [], { removeOrphans: true });
    // A container that succeeds later must not hide a failure.
    return codes.findLast((code) => code !== 0) ?? (failure || EXIT.ok);
  },
});
