import { filterValues, mapValues } from "@/src/base/records.ts";
import { withContexts } from "@/src/core/stack/build/build_order.ts";
import { buildImages } from "@/src/features/stacks/build/client/build.ts";
import { withSources } from "@/src/features/stacks/read/client/build_sources.ts";
import { EXIT } from "../exit_codes.ts";
import { defineVerb } from "../verb.ts";
import { isQuiet, readProject, withDependencies } from "./project.ts";
import { pushImages } from "./push_images.ts";

const IN_FILE = "is no flag here: set it under build: in the compose file";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services")
      .list("--build-arg <variable>", "Set an argument of the builds (NAME=value)")
      .value("--build-on <node>", "Build on this node's engine")
      .flag("--no-cache", "Use no layers of earlier builds")
      .flag("--pull", "Look for newer versions of the base images")
      .flag("--push", "Then push the images that have a name to their registries")
      .flag("-q, --quiet", "Print problems only")
      .list("--ssh <key>", "SSH agent or key for the builds, such as default")
      .flag("--with-dependencies", "Include the services that the named ones depend on")
      .ignored("--compress", "--force-rm", "--no-rm", "--parallel", "--progress <kind>")
      .refused("--builder <name>", "is not possible: choose a node's engine with --build-on")
      .refused("--check", 'is not possible: use "docker build --check"')
      .refused("-m, --memory <bytes>", "is not possible with BuildKit: leave it out")
      .refused("--print", 'is not possible: "fleet compose config" shows the builds')
      .refused("--provenance <kind>", IN_FILE).refused("--sbom <kind>", IN_FILE)
      .examples("fleet compose build", "fleet compose build --no-cache --pull web"),
  async run(context, keys, flags) {
    const { file: whole, name, lookup } = await readProject(context, keys);
    const wanted = flags.withDependencies ? withDependencies(whole, keys) : keys;
    const args = Object.fromEntries((flags.buildArg ?? []).map((text) => {
      const [, name = text, value = null] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
      return [name, value];
    }));
    const chosen = Object.keys(whole.services)
      .filter((key) => whole.services[key]!.build && (keys.length === 0 || wanted.includes(key)));
    const all = { ...whole.bases, ...whole.services };
    const needed = withContexts(all, chosen);
    const services = mapValues(
      filterValues(all, (_, key) => needed.has(key)),
      (entry) =>
        !entry.build ? entry : ({
          ...entry,
          build: {
            ...entry.build,
            args: { ...entry.build.args, ...args },
            ssh: [...entry.build.ssh ?? [], ...(flags.ssh ?? []).map((key) => key || "default")],
            ...(flags.noCache && { no_cache: true }),
            ...(flags.pull && { pull: true }),
          },
        }),
    );
    if (chosen.length === 0) return context.warn("No services to build");
    const file = await withSources(context, { ...whole, services }, true);
    const options = { lookup, flags: { ...flags, quiet: isQuiet(context, flags) } };
    // Docker's client gets the same signal, and cancels the build.
    const stopListening = context.env.onInterrupt(() => context.env.exit(EXIT.interrupted));
    await buildImages(context, name, file, { ...options, givesNames: true }).finally(stopListening);
    if (flags.push) return await pushImages(context, file, chosen, flags);
  },
});
