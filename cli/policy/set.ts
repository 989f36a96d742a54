import { FleetError } from "@/src/base/errors.ts";
import { choice, parseUint } from "../spec/values.ts";
import { VOLUME_POLICIES, type VolumePolicy } from "@/src/model/data/volume.ts";
import { defineVerb } from "../verb.ts";
import { showPolicy } from "./show.ts";

export const verb = defineVerb({
  define: (command) =>
    command
      .value(
        "--rebalance <word>",
        "Move running tasks to a node that joins or returns: never or on-join",
        choice("never", "on-join"),
      )
      .value(
        "--moves-per-minute <uint>",
        "Maximum number of running tasks moved per minute",
        parseUint,
      )
      .value(
        "--image-cleanup <percent>",
        "Remove unneeded images when this much of a node's disk is in use (80%), or off",
        parsePercent,
      )
      .alsoNamed("--image-gc <percent>")
      .value(
        "--volumes <word>",
        "If a task's data is on a lost or drained node: stay (wait for the node) or anywhere (start empty)",
        choice<VolumePolicy>(...VOLUME_POLICIES),
      )
      .value(
        "--host-access <word>",
        "Accounts that may deploy services with access to their hosts: administrators or deployers",
        choice("administrators", "deployers"),
      )
      .value(
        "--viewer-env <word>",
        "Has no effect: viewers always see only the names of variables",
        choice("values", "names"),
      )
      .flag("--privileged", "Allow privileged containers in services")
      .flag("--devices", "Allow services to use devices of their hosts")
      .addHelpText(
        "after",
        "\nWith privileged containers or devices allowed, everybody who can create services has root access to\n" +
          "the nodes. --privileged=false forbids them again; running containers are not stopped.\n" +
          "A cluster starts with --volumes stay.\n" +
          "The settings of Swarm, such as autolock, are in fleet update.",
      )
      .examples(
        "fleet policy set --rebalance on-join --moves-per-minute 5",
        "fleet policy set --image-cleanup 80%",
        "fleet policy set --volumes stay",
        "fleet policy set --devices --privileged=false",
      ),
  async run(context, _args, flags) {
    if (Object.keys(flags).length === 0) {
      throw new FleetError("invalid", "nothing to set: name at least one setting");
    }
    await context.client.post("/fleet/policy", {
      body: {
        Rebalance: flags.rebalance,
        MovesPerMinute: flags.movesPerMinute,
        Privileged: flags.privileged,
        Devices: flags.devices,
        Volumes: flags.volumes,
        HostAccess: flags.hostAccess,
        ViewerEnv: flags.viewerEnv,
        ImageCleanup: flags.imageCleanup,
      },
    });
    await showPolicy(context);
  },
});

/** @throws FleetError invalid */
function parsePercent(text: string): number {
  if (text === "off") return 0;
  const percent = Number(/^(\d{1,2})%?$/.exec(text)?.[1]);
  if (percent > 0) return percent;
  throw new FleetError("invalid", `"${text}" is neither off nor a percentage such as 80%`);
}
