import {
  readDockerConfig,
  textOf,
} from "@/src/features/stacks/docker_config/docker_config.client.ts";
import { defineVerb } from "../verb.ts";
import { addIndexFlag, runningOf } from "./containers.ts";
import { runDocker } from "./docker_client.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    addIndexFlag(command.argument("<service>", "Service"))
      .value("--detach-keys <keys>", "Keys that leave the container (default ctrl-p,ctrl-q)")
      .flag("--no-stdin", "Do not pass standard input")
      .flag("--sig-proxy", "Pass signals such as Ctrl-C to the container (default true)")
      .examples("fleet compose attach minecraft"),
  async run(context, [key = ""], { index, noStdin, sigProxy, ...given }) {
    const detachKeys = given.detachKeys ??
      textOf(await readDockerConfig(context.env), "detachKeys");
    const project = await openProject(context, [key], { namesOnly: true });
    const [{ id }] = runningOf(project, key, { index });
    const flags = [
      ...detachKeys === undefined ? [] : [`--detach-keys=${detachKeys}`],
      ...noStdin ? ["--no-stdin"] : [],
      ...sigProxy === false ? ["--sig-proxy=false"] : [],
    ];
    return await runDocker(context, ["attach", ...flags, "--", id], { inheritsInput: true });
  },
});
