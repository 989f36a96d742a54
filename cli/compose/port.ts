import { FleetError } from "../../src/base/errors.ts";
import { choice, parseUint } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { openProject } from "./project.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<service>", "Service").argument("<port>", "Port in the container")
      .value("--protocol <word>", "tcp or udp (default tcp)", choice("tcp", "udp"))
      .examples("fleet compose port web 80"),
  async run(context, [key = "", port = ""], { protocol = "tcp" }) {
    const { services: [first] } = await openProject(context, [key]);
    const found = first?.service.Endpoint?.Ports?.find((one) =>
      one.TargetPort === parseUint(port) && one.Protocol === protocol
    );
    if (!found) throw new FleetError("not-found", `${key} does not publish ${port}/${protocol}`);
    context.print(`0.0.0.0:${found.PublishedPort}`);
  },
});
