import { EXIT } from "../exit_codes.ts";
import { defineVerb } from "../verb.ts";
import { addIndexFlag, existingOf } from "./containers.ts";
import { runDocker } from "./docker_client.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    addIndexFlag(command.argument("<service>", "Service"))
      .value("-o, --output <file>", "Write to this file (default standard output)")
      .examples("fleet compose export -o web.tar web"),
  async run(context, [key = ""], { index, output }) {
    const { id } = existingOf(await openProject(context, [key]), key, index);
    const flags = output === undefined ? [] : [`--output=${output}`];
    return await runDocker(context, ["export", ...flags, "--", id]) && EXIT.failed;
  },
});
