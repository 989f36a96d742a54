import { FleetError, messageOf } from "../../base/errors.ts";
import type { Logger } from "../../base/log.ts";
import { quoted } from "../../base/shell_words.ts";
import { compareVersions, isOlder } from "../../base/versions.ts";
import { findOffer, obtain, type ReleaseMachine, type ReleaseRequest } from "./release.ts";
import {
  checkGoingBack,
  guardPath,
  type Membership,
  placesOf,
  stage,
  swap,
  versionOf,
} from "./swap.ts";

export interface UpgraderOptions {
  /** The executable of this process; undefined when it runs from source. */
  readonly executable: string | undefined;
  /** The arguments for starting the agent again when there is no supervisor. */
  readonly agentArgs: readonly string[];
  readonly dataDir: string;
  readonly version: string;
  readonly variable: (name: string) => string | undefined;
  readonly logger: Logger;
  /** Resolves to undefined outside a cluster. */
  readonly membership: () => Promise<Membership | undefined>;
  /** Shuts this process down properly. */
  readonly stop: () => void;
}

export interface UpgradeRequest extends Partial<ReleaseRequest> {
  /** Allow a version with another major number, or more than one minor version away. */
  readonly force?: boolean;
  readonly allowDowngrade?: boolean;
  /** Fetch and run the executable for all checks, but do not install it. */
  readonly rehearse?: boolean;
}

interface Outcome {
  readonly from: string;
  readonly to: string;
  readonly warning?: string;
}

const RELEASE_KEY = "/etc/fleet/release.pem";
const SCRIPT_NAME = "fleet-upgrade";
/** Delay before the process exits, so that the response to the upgrade request can be sent. */
const STOP_DELAY_MS = 300;

/** Replaces this agent's executable and restarts the agent. */
export class Upgrader {
  readonly #options: UpgraderOptions;
  #busy = false;

  constructor(options: UpgraderOptions) {
    this.#options = options;
  }

  /**
   * Returns the state of the last upgrade. `trial` is true if this executable is new and
   * {@link confirm} has not been called yet. `rolledBack` is the version that was rolled back, or
   * empty if there was no rollback.
   */
  state(): { readonly trial: boolean; readonly rolledBack: string } {
    const { executable } = this.#options;
    if (executable === undefined) return { trial: false, rolledBack: "" };
    const { trial, rolledBack } = placesOf(executable);
    return { trial: textOf(trial) !== undefined, rolledBack: versionIn(textOf(rolledBack)) };
  }

  /**
   * Confirms the upgrade to this executable. This ends the trial period, during which the upgrade
   * can be rolled back automatically.
   */
  confirm(): void {
    const { executable, logger, version } = this.#options;
    if (executable === undefined) return;
    try {
      Deno.removeSync(placesOf(executable).trial);
      logger.log("info", `the upgrade to ${version} is done`);
    } catch (error) {
      if (!(error instanceof Deno.errors.NotFound)) throw error;
    }
  }

  /**
   * Validates an upgrade request without performing it. Returns the current version and the new
   * one.
   * @throws FleetError
   */
  async check(request: UpgradeRequest): Promise<Outcome> {
    const { version } = await findOffer(this.#source(request), this.#machine(request));
    // `version` is empty for an unsigned executable, because the only way to learn its version
    // would be to run it.
    if (version !== "") this.#refuseVersion(version, request);
    return { from: this.#options.version, to: version };
  }

  /**
   * Fetches and checks the new executable, and installs it in place of the old one. This process
   * ends soon afterwards.
   * @throws FleetError, in which case the old executable is still in place
   */
  async upgrade(request: UpgradeRequest): Promise<Outcome> {
    const { executable, dataDir, version, logger, stop } = this.#options;
    if (executable === undefined) {
      throw new FleetError(
        "unavailable",
        "this agent has no executable to swap: it was started by npm or from source, so upgrade it there, and restart it",
      );
    }
    if (this.#busy) throw new FleetError("conflict", "this node is being upgraded already");
    this.#busy = true;
    let staged = "";
    try {
      const release = await obtain(this.#source(request), this.#machine(request));
      if (release.version !== "") this.#refuseVersion(release.version, request);
      staged = await stage(executable, release.bytes);
      const to = await versionOf(staged);
      if (release.version !== "" && release.version !== to) {
        throw new FleetError("invalid", `the release is ${release.version}, but says it is ${to}`);
      }
      this.#refuseVersion(to, request);
      const membership = isOlder(to, version) && await this.#options.membership();
      if (membership) await checkGoingBack(staged, to, membership);
      const outcome = {
        from: version,
        to,
        ...(release.warning ? { warning: release.warning } : {}),
      };
      if (request.rehearse) {
        await Deno.remove(staged);
        this.#busy = false;
        return outcome;
      }
      await swap(executable, staged, to, dataDir);
      logger.log("info", `upgrading from ${version} to ${to}`);
      this.#arrangeStart(executable);
      setTimeout(stop, STOP_DELAY_MS);
      return outcome;
    } catch (error) {
      this.#busy = false;
      if (staged !== "") await Deno.remove(staged).catch(() => {});
      throw error;
    }
  }

  #machine({ unsigned }: UpgradeRequest): ReleaseMachine {
    const file = this.#options.variable("FLEET_RELEASE_KEY_FILE") || RELEASE_KEY;
    return { arch: Deno.build.arch, releaseKey: unsigned ? undefined : releaseKeyIn(file) };
  }

  #source(request: UpgradeRequest): ReleaseRequest {
    const source = request.source || this.#options.variable("FLEET_RELEASES");
    if (!source) {
      throw new FleetError(
        "invalid",
        "this node knows no release server: give --from FILE|URL, or set FLEET_RELEASES in /etc/default/fleet",
      );
    }
    const { version, channel, unsigned } = request;
    return { source, version, channel, unsigned };
  }

  #refuseVersion(to: string, { force, allowDowngrade }: UpgradeRequest): void {
    const { version } = this.#options;
    if (isOlder(to, version) && !allowDowngrade) {
      throw new FleetError(
        "invalid",
        `${to} is older than ${version}, which runs here: give --allow-downgrade to go back`,
      );
    }
    const { minors, sameMajor } = compareVersions(version, to);
    if (force || (sameMajor && minors <= 1)) return;
    throw new FleetError(
      "invalid",
      `${version} and ${to} are more than one minor version apart: upgrade step by step, or give --force`,
    );
  }

  /**
   * Makes sure that the agent starts again after this process has ended. A service manager does
   * this by itself. If there is no service manager, a shell script starts the agent. The script
   * also restarts the agent whenever it exits, until the upgrade has been confirmed or rolled back.
   */
  #arrangeStart(executable: string): void {
    const { variable, dataDir, agentArgs } = this.#options;
    if (variable("NOTIFY_SOCKET") || variable("FLEET_SUPERVISED")) return;
    // The script of an earlier upgrade also serves this one. Two would use up the trial's starts.
    // Those of 0.1.0 do not set the variable.
    if (textOf(`/proc/${Deno.ppid}/cmdline`)?.includes(`\0${SCRIPT_NAME}\0`)) return;
    const { trial } = placesOf(executable);
    const script = `
export FLEET_SUPERVISED=1
while kill -0 ${Deno.pid} 2>/dev/null; do sleep 0.1; done
while :; do
  sh ${quoted(guardPath(dataDir))}
  "$@"
  code=$?
  [ -f ${quoted(trial)} ] || [ -f ${quoted(`${trial}.new`)} ] || exit $code
  sleep 0.2
done`;
    new Deno.Command("/bin/sh", {
      args: [
        "-c",
        `exec >>${quoted(`${dataDir}/agent.log`)} 2>&1\n${script}`,
        SCRIPT_NAME,
        executable,
        "agent",
        ...agentArgs,
      ],
      cwd: "/",
      detached: true,
      stdin: "null",
      stdout: "null",
      stderr: "null",
    }).spawn().unref();
  }
}

/** @throws FleetError if the key is unreadable, because a node without one accepts unsigned files */
function releaseKeyIn(path: string): string | undefined {
  try {
    return Deno.readTextFileSync(path);
  } catch (error) {
    if (error instanceof Deno.errors.NotFound) return undefined;
    throw new FleetError(
      "unavailable",
      `cannot read ${path}: ${messageOf(error)}; make it readable`,
    );
  }
}

function textOf(path: string): string | undefined {
  try {
    return Deno.readTextFileSync(path);
  } catch {
    return undefined;
  }
}

const versionIn = (text: string | undefined) => text?.split(/\s/, 1)[0] ?? "";
