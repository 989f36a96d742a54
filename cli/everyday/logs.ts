import { FleetError } from "@/src/base/errors.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { ApiService } from "@/src/client/api_types.ts";
import { isPassing } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import { EXIT } from "../exit_codes.ts";
import { orDidYouMean } from "../nearest.ts";
import { type LogSource, sourceOf } from "../service/log_source.ts";
import { addLogFlags, findSource, printLog } from "../service/logs.ts";
import { errorLine } from "../several.ts";
import { sinceText } from "../since.ts";
import type { Names } from "../render/tasks.ts";
import { fetchNames } from "../tasks.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { fullName } from "./short_names.ts";
import { folderApp } from "./folder_app.ts";

export const verb = defineVerb({
  define: (command) =>
    addLogFlags(
      command.argument("[service...]", "Services, stacks or tasks (default this folder's project)"),
    )
      .examples("fleet logs -f web", "fleet logs --since 2h --until 1h shop", "fleet logs"),
  async run(context, names, flags) {
    // A mistyped time is reported once, and not for each service.
    for (const time of [flags.since, flags.until]) {
      if (time !== undefined) sinceText(time, context.env.now());
    }
    const services = await context.client.get<ApiService[]>("/services");
    const sources = new Map<string, LogSource>();
    for (const name of names.length > 0 ? names : [undefined]) {
      for (const source of await sourcesOf(context, services, name)) {
        sources.set(source.path, source);
      }
    }
    let known: Promise<Names> | undefined;
    const readNames = () => known ??= fetchNames(context.client);
    // A service whose log cannot be read must not hide the others.
    const show = (source: LogSource) =>
      printLog(context, source, flags, readNames).catch((error) => {
        context.warn(errorLine(error));
        return EXIT.failed;
      });
    if (flags.follow) return Math.max(...await Promise.all(sources.values().map(show)));
    let code: number = EXIT.ok;
    const stop = context.env.onInterrupt(() => sources.clear());
    for (const source of sources.values()) code = Math.max(code, await show(source));
    stop();
    return code;
  },
});

/** Tries a service's name, a stack, a service of this folder's project, and then ids. */
async function sourcesOf(
  context: VerbContext,
  services: readonly ApiService[],
  name: string | undefined,
): Promise<LogSource[]> {
  const named = (name: string) => services.filter(({ Spec }) => Spec.Name === name).map(sourceOf);
  const inStack = (stack: string) =>
    services.filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack).map(sourceOf);
  if (name === undefined) {
    const stack = await folderApp(context, "name a service or stack");
    if (inStack(stack).length > 0) return inStack(stack);
    const saved = await savedSource(context, stack);
    if (saved) return [saved];
    throw new FleetError("not-found", `project ${stack} does not run: start it with fleet up`);
  }
  const own = named(await fullName(context, services, name));
  const direct = [named(name), inStack(name), own].find(({ length }) => length > 0);
  if (direct) return direct;
  const { nameOfProject } = await import("../project/project_name.ts");
  const stack = await nameOfProject(context, {}).catch(() => undefined);
  const found = await findSource(context.client, name) || await savedSource(context, name) ||
    (stack && await savedSource(context, stackService(stack, name)));
  if (found) return [found];
  const hint = orDidYouMean(name, services.map(({ Spec }) => Spec.Name ?? ""), "fleet service ls");
  throw new FleetError("not-found", `no such service, stack or task: ${name}${hint}`);
}

/** What the nodes have saved of a removed service or stack. */
async function savedSource(
  { client, warn }: VerbContext,
  name: string,
): Promise<LogSource | undefined> {
  const path = `/fleet/saved/${segment(name)}`;
  const query = { stdout: true, tail: "0" };
  const answer = await client.request("GET", `${path}/logs`, { query }).catch((error: unknown) => {
    // A refusal means that the name has no logs that this person may read.
    if (isPassing(error)) throw error;
  });
  if (!answer) return undefined;
  await answer.body?.cancel();
  warn(`${name} does not run. These are the last lines of its removed containers.`);
  return { path, tty: false, serviceId: name };
}
