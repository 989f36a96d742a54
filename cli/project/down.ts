import { readCompose } from "../stack/read_compose.ts";
import { verb as remove } from "../stack/rm.ts";
import type { Verb } from "../verb.ts";
import { addProjectFlags, composeFlags } from "./project_flags.ts";
import type { ProjectFlags } from "./project_flags.ts";

export const verb: Verb<ProjectFlags> = {
  define(command) {
    addProjectFlags(command).examples("fleet down");
  },
  async run(context, _args, flags) {
    const stack = flags.projectName ?? (await readCompose(context, composeFlags(flags))).project!;
    return await remove.run(context, [stack], { yes: true });
  },
};
