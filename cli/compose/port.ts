import { FleetError } from "@/src/base/errors.ts";
import { choice, parseUint } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { addIndexFlag, runningOf } from "./containers.ts";
import { portsText, publicAddress, publishersOf } from "./ports.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    addIndexFlag(
      command.argument("<service>", "Service").argument("<port>", "Port in the container"),
    )
      .value("--protocol <word>", "tcp or udp (default tcp)", choice("tcp", "udp"))
      .examples("fleet compose port web 80"),
  async run(context, [key = "", text = ""], { protocol = "tcp", index }) {
    const port = parseUint(text);
    const project = await openProject(context, [key], { namesOnly: true });
    const [container] = runningOf(project, key, { index });
    const all = publishersOf(container);
    const found = all.find((one) => one.TargetPort === port && one.Protocol === protocol);
    if (found) return context.print(publicAddress(found, found.PublishedPort));
    throw new FleetError(
      "not-found",
      `${key} does not publish ${port}/${protocol}: ${
        all.length > 0 ? `it has ${portsText(all)}` : "add it to ports:"
      }`,
    );
  },
});
