/** `fleet restore REPOSITORY`: the cluster and all its apps come back from the backup repository. */
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import type {
  FoundState,
  RecoveredProject,
  RecoveryPlan,
} from "@/src/features/backups/recovery/recovery.model.ts";
import { confirm } from "../confirm.ts";
import { ensureAgent } from "../ensure_agent.ts";
import { settledNodes } from "../node/settled.ts";
import { firstLine } from "../read_text.ts";
import { errorLine, warnOfFailure } from "../several.ts";
import type { VerbContext } from "../verb.ts";
import { addRestore, restoreAll, withConsent } from "../volume/restore.ts";
import { storageKeys } from "../volume/storage_keys.ts";
import { factsText } from "./facts.ts";
import { followRestores, leavable } from "../jobs/follow.ts";
import { shownUrl } from "@/src/features/volumes/replace/model/repository_access.ts";

interface Flags {
  readonly passwordFile?: string;
  readonly env?: readonly string[];
  readonly snapshot?: string;
  readonly stateOnly?: boolean;
  readonly advertiseAddr?: string;
  readonly listenAddr?: string;
  readonly dataPathAddr?: string;
  readonly dryRun?: boolean;
  readonly overwrite?: boolean;
  readonly yes?: boolean;
}

interface Recovered {
  readonly Removed: readonly string[];
  readonly Address: string;
  readonly Warnings: readonly string[];
}

/** Returns the exit code, which is 1 while something is not back. */
export async function restoreFromRepository(
  context: VerbContext,
  url: string,
  flags: Flags,
): Promise<number> {
  const { client, env, print, warn } = context;
  await ensureAgent(context);
  if (!flags.dryRun && await isRecovering(context, url, flags)) {
    const done =
      'This cluster awaits no data. To replace it with the state in the repository, run "fleet leave --force" first.';
    return await restoreData(context, url, flags, done);
  }
  const body = {
    URL: url,
    Env: storageKeys(env, flags.env ?? []),
    Password: await passwordOf(context, flags),
    Snapshot: flags.snapshot,
  };
  const found = await client.post<FoundState>("/fleet/repository/state", {
    body: { ...body, ...(flags.dryRun && !flags.stateOnly && { CheckRoom: true }) },
  });
  const { Snapshot: { ID, Node }, Facts } = found;
  for (const warning of found.Warnings) warn(`warning: ${warning}`);
  env.stdout.write(factsText(Facts, env.now()));
  if (flags.dryRun) {
    print("\nNothing was changed.");
    return 0;
  }
  await confirm(
    env,
    flags.stateOnly
      ? "\nMake this node the only manager of that cluster? All of its old managers must be stopped."
      : `\nThis machine takes the place of ${Node}, all other nodes are removed, and all data comes from its backups. Are all the old machines gone or stopped?`,
    flags.yes,
  );
  const recover = (signal: AbortSignal) =>
    client.post<Recovered>("/fleet/repository/recover", {
      signal,
      body: {
        ...{ ...body, Snapshot: ID, StateOnly: flags.stateOnly, ListenAddr: flags.listenAddr },
        ...{ AdvertiseAddr: flags.advertiseAddr, DataPathAddr: flags.dataPathAddr },
      },
    });
  const next = flags.stateOnly
    ? '"fleet node ls" shows whether it is back'
    : `the data waits for: ${commandFor(url)}`;
  const farewell = () => [`The restore of the cluster may continue in the background; ${next}`];
  const { Removed, Address, Warnings } = await leavable(context, farewell, recover);
  for (const warning of Warnings) warn(`warning: ${warning}`);
  print(
    `\nRestored the cluster: this machine is its only manager, with the name and labels of ${Node}.`,
  );
  if (Removed.length > 0) print(`Removed the lost nodes: ${Removed.join(", ")}`);
  if (Address !== Facts.AdvertiseAddr.replace(/^\[|\]?:\d+$/g, "")) {
    print(`Its address is now ${Address}: point your domains and clients to this machine.`);
  }
  if (Facts.Autolock) {
    print('After a restart it needs the unlock key: "fleet unlock-key" shows it.');
  }
  if (!flags.stateOnly) return await restoreData(context, url, flags);
  print(`To write the folders of projects that the lost machine had: ${commandFor(url)}`);
  print('"fleet node ls" shows which workers are back; "fleet doctor" shows remaining problems.');
  return 0;
}

/** @throws FleetError conflict if the node is in a cluster, and the command cannot continue there */
async function isRecovering({ client }: VerbContext, url: string, flags: Flags): Promise<boolean> {
  const { Swarm } = await client.get<ApiInfo>("/info");
  if ((Swarm?.LocalNodeState ?? "inactive") === "inactive") return false;
  const { URL } = await client.get<{ URL?: string }>("/fleet/repository");
  if (URL === shownUrl(url) && !flags.stateOnly) return true;
  throw new FleetError(
    "conflict",
    'this node is in a cluster: to replace that cluster, run "fleet leave --force" first',
  );
}

async function passwordOf({ env }: VerbContext, { passwordFile }: Flags): Promise<string> {
  if (passwordFile !== undefined) return await firstLine(env, "--password-file", passwordFile);
  if (env.stdin.isTTY) {
    return await env.stdin.readLine({ prompt: "Password of the repository: ", hidden: true }) ?? "";
  }
  throw new FleetError("invalid", "the repository needs its password: give --password-file FILE");
}

const commandFor = (url: string): string => `fleet restore ${shellWord(shownUrl(url))}`;

/** Restores the awaited data on the nodes that are there, and names what is left. */
async function restoreData(
  context: VerbContext,
  url: string,
  flags: Flags,
  ifDone?: string,
): Promise<number> {
  const { client, print, warn } = context;
  const again = commandFor(url);
  const planNow = () => client.get<RecoveryPlan>("/fleet/repository/recovery");
  const farewell =
    () => [`The cluster is back. To restore the data that it still awaits: ${again}`];
  // This node needs a moment for its first session.
  let plan = await leavable(
    context,
    farewell,
    () => settledNodes({ ...context, warn: () => {} }).then(planNow),
  );
  const isIdle = plan.Restores.length + plan.Running.length === 0;
  const failures = await followRestores(context, async (jobs) => {
    const earlier = plan.Running.map(({ ID, Name }) => addRestore(context, jobs, Name, ID));
    for (const ended of earlier) await ended().catch((error) => warnOfFailure(context, error));
    if (earlier.length > 0) plan = await planNow();
    for (const warning of new Set(plan.Restores.flatMap(({ Warnings }) => Warnings))) {
      warn(`warning: ${warning}`);
    }
    // The other apps must come back, also if one restore lacks consent.
    const allowed = [];
    for (const one of plan.Restores) {
      allowed.push(
        ...await withConsent(context, [one], flags).catch((error) => {
          if (kindOf(error) !== "canceled") warn(errorLine(error));
          return [];
        }),
      );
    }
    const refused = plan.Restores.length - allowed.length;
    return plan.Running.length + refused + await restoreAll(context, jobs, allowed);
  });
  // The data comes first, because it brings the owners of the folders above it.
  const projects = await leavable(context, farewell, () => restoreProjects(context));
  if (projects.length > 0 && plan.Lost.length > 0) plan = { ...plan, Lost: (await planNow()).Lost };
  const unwritten = projects.filter(({ HasFailed }) => HasFailed).length;
  const list = (title: string, lines: readonly string[]) =>
    lines.length > 0 && print([`\n${title}`, ...lines].join("\n  "));
  list("Not in the backups:", plan.Lost);
  list("Waiting for more machines:", plan.Waiting);
  if (plan.Waiting.length > 0) {
    print(`Join them with the command that "fleet join-token worker" prints, then run: ${again}`);
  }
  if (failures > 0) {
    print(`\nSome data is not restored, and its tasks wait. To try again: ${again}`);
  }
  if (unwritten > 0) print(`\nSome projects lack their files. To try again: ${again}`);
  if (failures + unwritten + plan.Lost.length + plan.Waiting.length > 0) return 1;
  print(
    isIdle && ifDone ||
      'All data is back, and the apps start. "fleet doctor" shows remaining problems.',
  );
  return 0;
}

/** Has the missing files of all projects written. */
async function restoreProjects({ client, print, warn }: VerbContext): Promise<RecoveredProject[]> {
  const all = await client.post<RecoveredProject[]>("/fleet/repository/projects");
  for (const { Stack, Note, HasFailed } of all) (HasFailed ? warn : print)(`${Stack}: ${Note}`);
  return all;
}
