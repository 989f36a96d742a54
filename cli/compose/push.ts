import { EXIT } from "../exit_codes.ts";
import { defineVerb } from "../verb.ts";
import { readProject, withDependencies } from "./project.ts";
import { pushImages } from "./push_images.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services")
      .value("--build-on <node>", "Take the images from this node's engine")
      .flag("--ignore-push-failures", "Succeed even if an image cannot be pushed")
      .flag("--include-deps", "Include the services that the named ones depend on")
      .flag("-q, --quiet", "Print problems only")
      .examples("fleet compose push", "fleet compose push web"),
  async run(context, keys, flags) {
    const { file } = await readProject(context, keys);
    const named = flags.includeDeps ? withDependencies(file, keys) : keys;
    const wanted = keys.length > 0 ? named : Object.keys(file.services);
    const code = await pushImages(context, file, wanted, flags);
    return flags.ignorePushFailures ? EXIT.ok : code;
  },
});
