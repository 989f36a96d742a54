import { configText } from "@/src/core/stack/write/config_text.ts";
import { defineVerb } from "../verb.ts";
import { addComposeFlags } from "./compose_flags.ts";
import { readCompose } from "@/src/features/stacks/read/client/read_compose.ts";
import { addJsonFlag } from "../json_flag.ts";
import { printFile } from "./print_file.ts";

export const verb = defineVerb({
  define: (command) =>
    addComposeFlags(addJsonFlag(command))
      .flag("--skip-interpolation", "Do not replace ${…}")
      .examples("fleet stack config -c compose.yaml -c production.yaml"),
  async run(context, _args, flags) {
    const interpolated = flags.skipInterpolation !== true;
    const { file } = await readCompose(context, flags, { interpolate: interpolated });
    printFile(context, configText(file, { interpolated }), flags.format);
  },
});
