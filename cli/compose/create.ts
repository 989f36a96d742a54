import { parsePull, parseScale } from "../project/up.ts";
import { defineVerb } from "../verb.ts";
import { verb as up } from "./up.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these, and the services that they depend on")
      .flag("--build", "Build the images, even if the cluster has them")
      .flag("--force-recreate", "Replace the containers even if nothing has changed")
      .flag("--no-build", "Build nothing, even if an image is missing")
      .flag("--no-recreate", "Leave the services that exist as they are")
      .value(
        "--pull <word>",
        "When to look for newer images: always, missing or never (default pull_policy, or missing)",
        parsePull,
      )
      .flag("--remove-orphans", "Remove services that are no longer in the file")
      .list("--scale <service=number>", "Create this number of replicas", parseScale)
      .flag("-y, --yes", "Take the project over from Docker Compose without asking")
      .ignored("--quiet-pull")
      .examples("fleet compose create", "fleet compose create db"),
  run: (context, keys, flags) => up.run(context, keys, { ...flags, noStart: true }),
});
