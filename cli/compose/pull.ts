import { messageOf } from "@/src/base/errors.ts";
import { Semaphore } from "@/src/base/semaphore.ts";
import { ApiError } from "@/src/client/client.ts";
import { runsBuiltImage } from "@/src/core/stack/naming.ts";
import { stackPath } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { PullAnswer, PullRequest } from "@/src/features/stacks/images/model/pull_request.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { EXIT } from "../exit_codes.ts";
import { registryAuth } from "../registry_auth.ts";
import { choice } from "../spec/values.ts";
import { managersStack } from "../stack/stack_details.ts";
import { defineVerb } from "../verb.ts";
import { isQuiet, readProject, withDependencies } from "./project.ts";

/** Most of a small pull is the wait for its registry. The engine has its own limit on downloads. */
const MAX_PULLS = 8;

interface Pull {
  /** The first service with the image. */
  readonly key: string;
  readonly isBuilt: boolean;
  readonly image: string;
  readonly answer: Promise<PullAnswer | undefined>;
}

export const verb = defineVerb({
  define: (command) =>
    command.argument("[service...]", "Only these services")
      .flag("--ignore-buildable", "Leave out the images that can be built")
      .flag("--ignore-pull-failures", "Succeed even if an image cannot be pulled")
      .flag("--include-deps", "Include the services that the named ones depend on")
      .value("--policy <word>", "always or missing (default always)", choice("always", "missing"))
      .flag("-q, --quiet", "Print problems only")
      .ignored("--no-parallel", "--parallel")
      .examples("fleet compose pull", "fleet compose pull web"),
  async run(context, keys, flags) {
    const { client, env, warn } = context;
    const { file, name } = await readProject(context, keys);
    await managersStack(client, name);
    const wanted = flags.includeDeps ? withDependencies(file, keys) : keys;
    const say = isQuiet(context, flags) ? () => {} : warn;
    const done = new Set<string>();
    const running = new Semaphore(MAX_PULLS);
    const pulls: Pull[] = [];
    for (const [key, entry] of Object.entries(file.services)) {
      const { image: Image, platform: Platform = "", pull_policy: own, build } = entry;
      if (keys.length > 0 && !wanted.includes(key) || done.has(`${Image} ${Platform}`)) continue;
      // A published file often names sources that are not here. Its image is then pulled.
      const isBuilt = build ? await env.exists(build.context) : runsBuiltImage(entry, file);
      if (Image === undefined) {
        say(`${key} Skipped No image to be pulled`);
        continue;
      }
      const isLeftOut = isBuilt && (flags.ignoreBuildable || own === "build");
      if (isLeftOut || clusterImage(Image) || own === "never") {
        say(`Image ${Image} Skipped${isLeftOut ? " Image can be built" : ""}`);
        continue;
      }
      done.add(`${Image} ${Platform}`);
      say(`Image ${Image} Pulling`);
      const isLatest = !/[:@][^/]+$/.test(Image) || Image.endsWith(":latest");
      const IfMissing = (flags.policy ?? own) === "missing" && !isLatest;
      const body: PullRequest = {
        Image,
        Platform,
        IfMissing,
        Login: await registryAuth(env, Image),
      };
      const answer = running.run(() =>
        client.post<PullAnswer | undefined>(`${stackPath(name)}/pull`, { body })
      );
      // The results are printed in the file's order, so a failure may have to wait.
      answer.catch(() => {});
      pulls.push({ key, isBuilt, image: Image, answer });
    }
    const unpulled: string[] = [];
    let hasFailed = false;
    for (const { key, isBuilt, image, answer } of pulls) {
      try {
        const wasPresent = (await answer)?.WasPresent;
        say(`Image ${image} ${wasPresent ? "Skipped Image is already present locally" : "Pulled"}`);
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        // The next `up` builds such an image, so a script goes on.
        warn(`${isBuilt ? "" : "error: "}${key}: ${messageOf(error)}`);
        if (isBuilt) unpulled.push(key);
        else hasFailed = true;
      }
    }
    if (unpulled.length > 0) {
      warn(
        `Some service image(s) must be built from source by running: fleet compose build ${
          unpulled.join(" ")
        }`,
      );
    }
    return hasFailed && !flags.ignorePullFailures ? EXIT.failed : EXIT.ok;
  },
});
