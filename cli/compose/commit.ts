import { FleetError } from "@/src/base/errors.ts";
import { ownNodeId } from "@/src/client/nodes.ts";
import { EXIT } from "../exit_codes.ts";
import { fetchNames } from "../tasks.ts";
import { defineVerb } from "../verb.ts";
import { addIndexFlag, existingOf } from "./containers.ts";
import { runDocker } from "./docker_client.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    addIndexFlag(command.argument("<service>", "Service").argument("[image]", "Name of the image"))
      .value("-a, --author <name>", "Author of the image")
      .list("-c, --change <instruction>", "Apply this instruction of a Dockerfile")
      .value("-m, --message <text>", "Comment in the image's history")
      .flag("-p, --pause", "Pause the container meanwhile (default true)")
      .examples("fleet compose commit web web:debug"),
  async run(context, [key = "", image], { index, author, change = [], message, pause }) {
    const { client } = context;
    const project = await openProject(context, [key]);
    const { id, name, task } = existingOf(project, key, index);
    if (task?.NodeID && task.NodeID !== await ownNodeId(client)) {
      const node = (await fetchNames(client)).node(task.NodeID);
      throw new FleetError(
        "conflict",
        `${name} is on ${node}, and only that engine can make the image: type "docker commit ${
          id.slice(0, 12)
        }" there`,
      );
    }
    const flags = [
      ...author === undefined ? [] : [`--author=${author}`],
      ...change.map((one) => `--change=${one}`),
      ...message === undefined ? [] : [`--message=${message}`],
      ...pause === false ? ["--pause=false"] : [],
    ];
    const args = ["commit", ...flags, "--", id, ...image ? [image] : []];
    return await runDocker(context, args) && EXIT.failed;
  },
});
