import { deployStack } from "../stack/deploy.ts";
import type { Verb } from "../verb.ts";
import { addProjectFlags, composeFlags } from "./project_flags.ts";
import type { ProjectFlags } from "./project_flags.ts";

interface Flags extends ProjectFlags {
  readonly detach?: boolean;
  readonly waitTimeout?: number;
}

export const verb: Verb<Flags> = {
  define(command) {
    addProjectFlags(command)
      .flag("-d, --detach", "Do not wait for the services")
      .flag("-y, --yes", "Do not ask for confirmation")
      .value("--wait-timeout <seconds>", "Time to wait for the services (default 10m)", Number)
      .examples("fleet up");
  },
  run: (context, _args, flags) =>
    deployStack(context, flags.projectName, {
      ...composeFlags(flags),
      detach: flags.detach === true,
      resolveImage: "as-compose",
      timeout: (flags.waitTimeout ?? 600) * 1e9,
    }),
};
