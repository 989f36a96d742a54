/** `fleet stack clone`: makes a sealed copy of an app with its data, and writes its project's folder. */
import { FleetError, kindOf, withCause } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { checkStackName } from "@/src/core/stack/naming.ts";
import type {
  CloneAnswer,
  CloneRequest,
  CloneStatus,
} from "@/src/features/clones/records/model/clone_api.ts";
import type { Checkout } from "@/src/features/stacks/read/checkout.model.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import { findingIn } from "@/src/features/stacks/verdict/deployment_findings.model.ts";
import { ignoreMissing } from "@/src/client/client.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { EXIT, InterruptedError } from "../exit_codes.ts";
import { followJob, onChange } from "../jobs/follow.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { checkoutEntries, joined } from "./checkout_entries.ts";
import { followDeployment } from "./follow.ts";
import { stackPath } from "./follow_data.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<source>", "The app to clone")
      .argument("<name>", "Name of the clone, and of its folder here")
      .value("--backup <id>", "Begin with one of fleet stack backups, also of a removed app")
      .value("--kept <id>", "Begin with old data of fleet volume ls, as a failover has left it")
      .list("--without <service>", "Leave this service out")
      .flag("--open", "Let the clone reach the internet and your network")
      .flag("--dry-run", "Only say where the data would go")
      .addHelpText(
        "after",
        "\nThe clone gets the app's version, its variables, and a copy of all its data at one moment. It is sealed:\n" +
          "it reaches nothing outside itself, and runs no schedule. In its folder, fleet up and fleet compose mean\n" +
          "the clone. fleet stack rm --volumes removes it with all its data.",
      )
      .examples(
        "fleet stack clone shop shop-test",
        "fleet stack clone --backup 4f2a91c0 shop shop-monday",
      ),
  async run(context, [source = "", name = ""], flags) {
    const { client, env, print, warn } = context;
    checkStackName(name);
    if (await env.exists(cleanPath(`${env.cwd()}/${name}`))) {
      throw new FleetError("conflict", `./${name} exists: remove it, or choose another name`);
    }
    const body: CloneRequest = {
      Name: name,
      ...(flags.backup !== undefined && { Backup: flags.backup }),
      ...(flags.kept !== undefined && { Kept: flags.kept }),
      ...(flags.without && { Without: flags.without }),
      ...(flags.open && { Open: true }),
      ...(flags.dryRun && { DryRun: true }),
    };
    const plan = await client.post<CloneAnswer>(`${stackPath(source)}/clone`, { body });
    for (const line of plan.Lines) print(printableLine(line));
    for (const warning of plan.Warnings) warn(printableLine(`warning: ${warning}`));
    if (flags.dryRun) return EXIT.ok;

    await untilMade(context, name).catch((error: unknown) => {
      if (error instanceof InterruptedError) {
        warn(`To get its project once it is made: fleet stack checkout ${name}`);
      }
      throw error;
    });
    // The folder comes before the verdict, because a clone that fails is mended there.
    const project = await writeProject(context, name, placeOutside(plan.Folders, env.cwd()));
    const code = await reportStart(context, name);
    if (project.line) print(printableLine(project.line));
    return code || project.code;
  },
});

const statusOf = ({ client }: VerbContext, name: string, signal?: AbortSignal) =>
  client.get<CloneStatus>(`${stackPath(name)}/clone`, signal && { signal });

/** @throws FleetError unavailable if the job has failed */
async function untilMade(context: VerbContext, name: string): Promise<void> {
  const show = onChange(context.warn);
  await followJob(context, {
    title: `clone ${name}`,
    jobs: () => [{ Kind: "clone", Stack: name }],
    async poll(signal) {
      const status = await statusOf(context, name, signal).catch(ignoreMissing);
      if (!status) return "unknown";
      if (status.State === "made") return { result: status };
      if (status.State !== "copying") {
        const reason = status.Problem ?? "it was removed";
        throw new FleetError("unavailable", withCause(`${name} was not made`, reason));
      }
      show(`${name}: ${status.Job!.Step}`);
      return "runs";
    },
  });
}

/** Waits for the verdict on the clone's first deployment. Returns the exit code. */
async function reportStart(context: VerbContext, name: string): Promise<number> {
  const { client, print, warn } = context;
  // An app that Docker's client has deployed has no version, and so its clone has no deployment.
  const readDeployment = () =>
    client.get<Deployment>(`${stackPath(name)}/deployments/1`).catch(ignoreMissing);
  const deployment = await readDeployment();
  const code = deployment ? await followDeployment(context, deployment, { quiet: true }) : EXIT.ok;
  const { Address, IsOpen, IsStopped } = await statusOf(context, name);
  const seal = IsOpen ? "with a way out" : "sealed";
  if (code !== EXIT.ok) {
    if (!IsOpen) warn(`${name} is sealed. If it needs the internet: fleet stack open ${name}`);
  } else if (IsStopped) {
    print(`${name} is stopped as its original was, and ${seal}: fleet up in its folder starts it`);
  } else {
    const state = startText(await readDeployment());
    print(printableLine(`${name} ${state}, ${seal}${Address ? `: ${Address}` : ""}`));
  }
  return code;
}

/** A service without a health check can still crash after the short wait of a plain `fleet up`. */
function startText(deployment: Deployment | undefined): string {
  if (!deployment) return "is starting";
  const isHealthy = deployment.Services.every((service) => findingIn(service)?.Result === "works");
  return isHealthy || deployment.Result === "converged" ? "runs" : "has started";
}

/**
 * The way from `cwd` to the nearest folder outside the original's data, such as `.` or `..`. A
 * project that mounts `.` would otherwise get the clone's files into its own data.
 */
function placeOutside(data: readonly string[], cwd: string): string {
  const depthOf = (path: string) => path.split("/").filter(Boolean).length;
  const around = data.filter((folder) => `${cwd}/`.startsWith(`${folder}/`));
  const steps = Math.max(0, ...around.map((folder) => depthOf(cwd) - depthOf(folder) + 1));
  return Array(steps).fill("..").join("/") || ".";
}

/** Returns the line that says where the project is, or how to get it. */
async function writeProject(
  { client, env, warn }: VerbContext,
  name: string,
  place: string,
): Promise<{ line?: string; code: number }> {
  const folder = cleanPath(`${env.cwd()}/${place}/${name}`);
  try {
    const body = { FolderName: name };
    const checkout = await client.post<Checkout>(`${stackPath(name)}/checkout`, { body });
    const entries = [...checkoutEntries(checkout)]
      .map(([path, entry]) => [path === "" ? folder : `${folder}/${path}`, entry] as const);
    await (await env.newEntries()).createEntries(new Map(entries));
    for (const note of checkout.Notes) warn(printableLine(`Note: ${note}`));
    const command = checkout.Command === "fleet up" ? "" : `, for ${checkout.Command}`;
    const line = `Its project is in ${place}/${joined(name, checkout.Project)}${command}`;
    return { line, code: EXIT.ok };
  } catch (error) {
    // The cluster keeps no files of this app.
    if (kindOf(error) === "not-found") return { code: EXIT.ok };
    warn(printableLine(withCause(`${place}/${name} is not written`, error)));
    return { line: `To get its project: fleet stack checkout ${name}`, code: EXIT.failed };
  }
}
