import { mapValues } from "../../src/base/records.ts";
import { buildImages, withSources } from "../../src/features/stacks/client/build.ts";
import { defineVerb } from "../verb.ts";
import { readProject, withDependencies } from "./project.ts";

const IN_FILE = "is no flag here: set it under build: in the compose file";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services")
      .list("--build-arg <variable>", "Set an argument of the builds (NAME=value)")
      .value("--build-on <node>", "Build on this node's engine")
      .flag("--no-cache", "Use no layers of earlier builds")
      .flag("--pull", "Look for newer versions of the base images")
      .flag("-q, --quiet", "Print problems only")
      .list("--ssh <key>", "SSH agent or key for the builds, such as default")
      .flag("--with-dependencies", "Include the services that the named ones depend on")
      .ignored("--compress", "--force-rm", "--no-rm", "--parallel", "--progress <kind>")
      .refused("--builder <name>", "is not possible: choose a node's engine with --build-on")
      .refused("--check", 'is not possible: use "docker build --check"')
      .refused("-m, --memory <bytes>", "is not possible with BuildKit: leave it out")
      .refused("--print", 'is not possible: "fleet compose config" shows the builds')
      .refused("--provenance <kind>", IN_FILE).refused("--sbom <kind>", IN_FILE)
      .refused("--push", "is not possible: leave it out, because the cluster stores the images")
      .examples("fleet compose build", "fleet compose build --no-cache --pull web"),
  async run(context, keys, flags) {
    const { file: whole, name, lookup } = await readProject(context, keys);
    const wanted = flags.withDependencies ? withDependencies(whole, keys) : keys;
    const args = Object.fromEntries((flags.buildArg ?? []).map((text) => {
      const [, name = text, value = null] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
      return [name, value];
    }));
    const chosen = Object.entries(whole.services)
      .filter(([key, { build }]) => build && (keys.length === 0 || wanted.includes(key)));
    const services = mapValues(Object.fromEntries(chosen), (entry) => ({
      ...entry,
      build: {
        ...entry.build!,
        args: { ...entry.build!.args, ...args },
        ssh: [...entry.build!.ssh ?? [], ...flags.ssh ?? []],
        ...(flags.noCache && { no_cache: true }),
        ...(flags.pull && { pull: true }),
      },
    }));
    if (chosen.length === 0) return context.warn("No services to build");
    const file = await withSources(context, { ...whole, services }, true);
    await buildImages(context, name, file, { lookup, flags });
  },
});
