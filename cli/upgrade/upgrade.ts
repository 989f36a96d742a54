import { NS_PER_MS } from "@/src/base/duration.ts";
import { FleetError, messageOf, withCause } from "@/src/base/errors.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import type { ApiInfo, ApiNode } from "@/src/client/api_types.ts";
import { ApiError, ConnectError } from "@/src/client/client.ts";
import { confirm } from "../confirm.ts";
import type { CliEnvironment } from "../environment.ts";
import type { FlagsOf, FleetCommand } from "../fleet_command.ts";
import { settledNodes } from "../node/settled.ts";
import { EXIT, NotConvergedError } from "../exit_codes.ts";
import { parseNonNegativeDuration } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import {
  type About,
  type Ask,
  askNode,
  type UpgradeArgs,
  upgraded,
  upgradeOrder,
} from "./nodes.ts";
import { hostname } from "@/src/client/nodes.ts";
import { AGAIN, poll } from "../poll.ts";

type Flags = FlagsOf<typeof define>;

const DEFAULT_TIMEOUT_MS = 180_000;
const POLL_MS = 500;
const WHEN_BACK = "run this again when all nodes are back, or remove the lost ones (fleet node rm)";

const define = (command: FleetCommand) =>
  command
    .flag("--all", "Upgrade all nodes one by one: workers first, leader last")
    .value("--version <version>", "Version to install (default the channel's newest)")
    .value("--channel <name>", "stable (default), or another channel of the release server")
    .value("--from <file|url>", "An executable or a release server (default FLEET_RELEASES)")
    .flag("--dry-run", "Only show what would be done")
    .flag("--force", "Allow a version more than one minor version apart")
    .flag("--allow-downgrade", "Allow an older version")
    .flag("--unsigned", "Allow a release without a signature")
    .value("--timeout <duration>", "Time for each node (default 3m)", parseNonNegativeDuration)
    .flag("-y, --yes", "Do not ask for confirmation")
    .addHelpText(
      "after",
      "\nEach node downloads the release, checks that the release key (/etc/fleet/release.pem) signed it for\n" +
        "that version and platform, and restarts its agent. Containers keep running. For a single executable,\n" +
        "put RELEASE and RELEASE.sig in the same folder. If a new version has not reached the managers after\n" +
        "three starts, the node returns to the old version, and --all stops.\n" +
        "--all has exit code 3 unless every node runs the new version at the end.\n" +
        "This upgrades fleet itself. The cluster's settings are in fleet update and fleet policy.",
    )
    .examples(
      "fleet upgrade --all --dry-run",
      "fleet upgrade --all",
      "fleet upgrade --from /root/fleet-linux-x86_64",
    );

export const verb = defineVerb({
  define,
  async run(context, _args, flags) {
    const query = {
      source: flags.from && absoluteSource(context.env, flags.from),
      version: flags.version,
      channel: flags.channel,
      force: flags.force,
      unsigned: flags.unsigned,
      allowDowngrade: flags.allowDowngrade,
    };
    return await (flags.all
      ? upgradeAll(context, flags, query)
      : upgradeHere(context, flags, query));
  },
});

/**
 * Makes a path absolute, because the file is read by the agent, which has a different working
 * directory.
 */
function absoluteSource(env: CliEnvironment, source: string): string {
  if (/^https?:\/\//.test(source)) return source;
  return absolutePath(source, { folder: env.cwd(), home: env.variable("HOME") ?? "/root" });
}

async function warnOfAutolock({ client, warn }: VerbContext): Promise<void> {
  const info = await client.get<ApiInfo>("/info").catch(noAnswer);
  if (!info?.Swarm?.Cluster?.Spec?.EncryptionConfig?.AutoLockManagers) return;
  warn(
    'Warning: autolock is on, so each manager waits after its restart: run "fleet unlock" on it',
  );
}

async function upgradeHere(context: VerbContext, flags: Flags, query: UpgradeArgs) {
  const { client, env, print, warn } = context;
  const here = askNode(client, undefined);
  const plan = await here.upgrade({ ...query, check: true });
  print(
    `This node runs fleet ${plan.From}; ${
      plan.To ? `${plan.To} is available` : "a file was given"
    }.`,
  );
  if (plan.From === plan.To) return print("It is up to date.");
  await warnOfAutolock(context);
  if (flags.dryRun) return print("Nothing was changed.");
  await confirm(env, "Upgrade it now? Containers keep running.", flags.yes);
  const { from, to, warning } = await begin(env, here, query, plan.To);
  if (warning) warn(`Warning: ${warning}`);
  await upgraded(env, here, { name: "this node", to, timeoutMs: timeoutOf(flags) });
  print(`Upgraded: ${from} -> ${to}`);
}

async function upgradeAll(context: VerbContext, flags: Flags, query: UpgradeArgs) {
  const { client, env, print, warn } = context;
  const nodes = upgradeOrder(await settledNodes(context));
  const { To: target } = await askNode(client, undefined).upgrade({ ...query, check: true });
  const width = Math.max(...nodes.map((node) => hostname(node).length));
  const todo: ApiNode[] = [];
  const away: string[] = [];
  const tooOld: string[] = [];
  for (const node of nodes) {
    const role = node.ManagerStatus?.Leader ? "leader" : node.ManagerStatus ? "manager" : "worker";
    const { about, error } = node.Status.State === "ready"
      ? await answers(env, askNode(client, node.ID))
      : NOT_ASKED;
    if (!about) away.push(hostname(node));
    else if (about.Version !== target || about.Trial) todo.push(node);
    if (error instanceof ApiError && error.status === 501) tooOld.push(hostname(node));
    const silence = error ? withCause("does not answer", error) : node.Status.State;
    const state = about ? versionText(about, target) : silence;
    print(`${hostname(node).padEnd(width)}  ${role.padEnd(7)}  ${state}`);
  }
  const unknown = away.join(", ");
  const wayOut = tooOld.length > 0
    ? `install fleet again on ${tooOld.join(", ")} (install.sh)`
    : WHEN_BACK;
  if (todo.length === 0 && away.length > 0) {
    throw new NotConvergedError(
      `nothing to do, but the version of ${unknown} is unknown: ${wayOut}`,
    );
  }
  if (todo.length === 0) return print("\nEvery node is up to date.");
  if (away.length > 0) print(`\nUnreachable, and skipped: ${unknown}.`);
  if (todo.some((node) => node.ManagerStatus)) await warnOfAutolock(context);
  if (flags.dryRun) return print("\nNothing was changed.");
  await confirm(env, "\nUpgrade them in this order? Containers keep running.", flags.yes);
  for (const node of flags.allowDowngrade ? todo.toReversed() : []) {
    await askNode(client, node.ID).upgrade({ ...query, check: true, rehearse: true }).catch(
      (cause) => {
        const said = `${hostname(node)}: ${messageOf(cause)}. Nothing was changed.`;
        throw new FleetError("unavailable", said, { cause });
      },
    );
  }
  for (const [i, node] of todo.entries()) {
    const name = hostname(node);
    const timeoutMs = timeoutOf(flags);
    const rest = todo.slice(i + 1).map(hostname);
    const untouched = rest.length > 0 ? ` Not upgraded: ${rest.join(", ")}.` : "";
    const again = "To continue, run this again on any manager.";
    const ignore = env.onInterrupt(() => {
      warn(`\nInterrupted: ${name} finishes its upgrade.${untouched} ${again}`);
      env.exit(EXIT.interrupted);
    });
    try {
      await quorumWithout(context, node, timeoutMs);
      const { from, to, warning } = await begin(env, askNode(client, node.ID), query, target);
      if (warning) warn(`Warning: ${name}: ${warning}`);
      await upgraded(env, askNode(client, node.ID), { name, to, timeoutMs });
      print(from === to ? `${name}: ${to}` : `${name}: ${from} -> ${to}`);
    } catch (error) {
      const said = `${messageOf(error)}.${untouched} `;
      if (error instanceof NotConvergedError) {
        throw new NotConvergedError(`${said}Apps keep running; fleet doctor says what waits.`);
      }
      throw new FleetError("unavailable", `${name}: ${said}${again}`, { cause: error });
    } finally {
      ignore();
    }
  }
  if (away.length > 0) {
    throw new NotConvergedError(
      `done, except ${unknown}, whose version is unknown: ${wayOut}`,
    );
  }
  print("\nAll done.");
}

function versionText({ Version, Trial }: About, target: string): string {
  if (Version !== target) return `${Version} -> ${target || "the file"}`;
  return `${Version}, ${Trial ? "on trial" : "up to date"}`;
}

/**
 * How long to wait for a node to respond. Long enough for the node to restart, for example after an
 * earlier upgrade.
 */
const ANSWER_MS = 30_000;

/** A node's version, or the error of the last attempt to learn it. */
interface Answer {
  readonly about?: About;
  readonly error?: Error;
}

const NOT_ASKED: Answer = {};

/** Asks for the node's version until it answers, or {@link ANSWER_MS} have passed. */
function answers(env: CliEnvironment, ask: Ask): Promise<Answer> {
  const deadline = env.now() + ANSWER_MS;
  return poll<Answer>(env, { everyMs: POLL_MS }, async () => {
    try {
      return { about: await ask.about() };
    } catch (error) {
      if (!isExpected(error)) throw error;
      return env.now() > deadline ? { error } : AGAIN;
    }
  });
}

/**
 * Starts a node's upgrade. Also succeeds if the upgrade has already started, which happens after an
 * interrupted run or a lost response.
 * @throws the agent's error if it refuses the upgrade
 */
async function begin(env: CliEnvironment, ask: Ask, query: UpgradeArgs, target: string) {
  const before = await ask.about().catch(noAnswer);
  if (target !== "" && before?.Version === target) return { from: target, to: target };
  try {
    const { From, To, Warning } = await ask.upgrade(query);
    return { from: From, to: To, warning: Warning };
  } catch (error) {
    const busy = error instanceof ApiError && error.status === 409 && target !== "";
    if (busy) return { from: target, to: target };
    // The agent may have restarted before it could respond. Check its version to see whether it
    // upgraded.
    const to = (await answers(env, ask)).about?.Version;
    // When upgrading from a file, the target version is unknown, so accept any version change.
    const isNew = target === "" ? before !== undefined && to !== before.Version : to === target;
    if (to === undefined || !isNew) throw error;
    return { from: before?.Version ?? to, to };
  }
}

/**
 * API and connection errors are expected while the node is restarting, or the leader that forwards
 * the request.
 */
const isExpected = (error: unknown): error is ApiError | ConnectError =>
  error instanceof ApiError || error instanceof ConnectError;

function noAnswer(error: unknown): undefined {
  if (isExpected(error)) return undefined;
  throw error;
}

const timeoutOf = ({ timeout }: Flags): number =>
  timeout === undefined ? DEFAULT_TIMEOUT_MS : timeout / NS_PER_MS;

/**
 * Waits until the other reachable managers form a quorum without `node`, which is about to restart.
 */
async function quorumWithout(
  { client, env }: VerbContext,
  node: ApiNode,
  timeoutMs: number,
): Promise<void> {
  if (!node.ManagerStatus) return;
  const deadline = env.now() + timeoutMs;
  await poll(env, { everyMs: POLL_MS }, async () => {
    if (env.now() >= deadline) {
      throw new FleetError(
        "unavailable",
        `${
          hostname(node)
        } is needed for a majority of the managers: start the other managers first, or run fleet upgrade on it, which leaves the cluster without a leader for a moment`,
      );
    }
    const managers = (await client.get<ApiNode[]>("/nodes").catch(() => []))
      .filter(({ ManagerStatus }) => ManagerStatus);
    const others = managers.filter(({ ID, ManagerStatus }) =>
      ID !== node.ID && ManagerStatus!.Reachability === "reachable"
    ).length;
    // With one or two managers, any restart briefly loses the quorum, so waiting would not help.
    const unavoidable = managers.length === 1 || managers.length === 2;
    if (!unavoidable && others <= managers.length / 2) {
      return AGAIN;
    }
  });
}
