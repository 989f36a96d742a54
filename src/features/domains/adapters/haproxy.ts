import { createHash } from "node:crypto";
import { FleetError, messageOf, withCause } from "@/src/base/errors.ts";
import { type ProxyFiles, proxyFiles, STRUCTURE } from "../core/haproxy_config.ts";
import { requestsByService } from "../core/running.ts";
import { SiteFilter } from "../core/site_filter.ts";
import { Starts } from "../core/starts.ts";
import type { WebAssignment } from "@/src/model/calls/session.ts";
import { PROXY_FOLDER } from "@/src/model/domains/proxy_folder.ts";
import type { ProxyTask, WebState } from "../core/state.ts";
import type { EngineApi } from "@/src/adapters/docker/engine.ts";
import { runInContainer } from "@/src/adapters/docker/run_in_container.ts";
import { reload, runningStructure, writeIfNew, writeKeys } from "./haproxy_folder.ts";
import { RunningServers } from "./running_servers.ts";
import { ask } from "./runtime_socket.ts";

/**
 * Maximum number of proxy tasks for which state is kept. A node has at most two proxy tasks at a
 * time.
 */
const MAX_TASKS = 16;

export interface HaproxyOptions {
  readonly engine: EngineApi;
  /** The folder on this machine that a task's container sees as {@link PROXY_FOLDER}. */
  readonly folderOf: (taskId: string) => string;
  readonly hasIPv6: () => boolean;
}

/**
 * Configures HAProxy while it runs. Renewed certificates and changes to the backend tasks are
 * applied to the running process without closing any connection. New domains need a reload, which
 * starts a new process and lets the old one finish its open connections.
 */
export class Haproxy {
  readonly #options: HaproxyOptions;
  /**
   * Maps each proxy task to the configuration that its HAProxy last refused. {@link apply} does not
   * try that configuration again.
   */
  readonly #refused = new Map<string, { readonly name: string; readonly error: FleetError }>();
  /**
   * The certificates that have been written to disk. Maps each proxy task's folder to a map from
   * certificate id to PEM text.
   */
  readonly #written = new Map<string, Map<string, string>>();
  /**
   * Names of the configurations that are being checked; their files must stay until the check ends.
   */
  readonly #checked: string[] = [];
  readonly #filter = new SiteFilter();
  readonly #starts = new Starts();
  readonly #running = new RunningServers();
  /** The newest tasks of each service. They can change while {@link apply} waits. */
  #servers: WebState["servers"] = new Map();
  /** The last configuration that HAProxy was seen to run. */
  #inUse: Pick<Named, "name" | "web" | "backends"> | undefined;

  constructor(options: HaproxyOptions) {
    this.#options = options;
  }

  async apply(task: ProxyTask, state: WebState, signal: AbortSignal): Promise<void> {
    this.#servers = state.servers;
    const folder = this.#options.folderOf(task.taskId);
    await Deno.mkdir(folder, { recursive: true, mode: 0o700 });
    const runs = await runningStructure(folder);
    if (state.keys) await writeKeys(folder, state.keys);
    await this.#certificates(folder, state.certificates, runs !== undefined);
    if (runs === undefined) return await this.#prepare(folder, task, state);
    // A new task can have another version of HAProxy.
    if (this.#starts.noteRunning(task.taskId)) this.#filter.forget();
    let files = this.#files(state);
    let refusal: unknown;
    if (runs === files.name) {
      await write(folder, files, "haproxy.cfg");
      this.#noteInUse(files);
    } else {
      await this.#change(folder, task, state, signal).catch((error: unknown) => refusal = error);
      files = this.#files(state);
    }
    // Update the running HAProxy's backend servers, even if it refused the new configuration.
    const refusedTask = await this.#running.set(folder, () => this.#files(state).backends);
    refusal ??= refusedTask;
    if (refusal !== undefined) throw refusal;
    const kept = new Set([files.name, ...[...state.certificates.keys()].map(fileOf)]);
    await tidy(folder, (file) => kept.has(file) || this.#checked.includes(file));
    const problem = this.#filter.problem(state.web.sites);
    if (problem !== undefined) throw new FleetError("invalid", problem);
  }

  /** Changes only the tasks behind the sites in use. Does not wait for {@link apply}. */
  updateServers(servers: WebState["servers"]): Promise<void> {
    this.#servers = servers;
    return this.#running.refresh();
  }

  /** Writes the configuration that a task starts with. */
  async #prepare(folder: string, { taskId }: ProxyTask, state: WebState): Promise<void> {
    const wanted = this.#files(state).name;
    const isRefused = [...this.#refused.values()].some(({ name }) => name === wanted);
    const web = this.#starts.choose(taskId, state.web.proxy, isRefused ? undefined : state.web);
    await write(folder, this.#files({ ...state, web }), "haproxy.cfg");
  }

  /**
   * Reloads HAProxy with all the sites that it accepts.
   * @throws FleetError if HAProxy refuses something else, such as users' additions; the last good
   * configuration remains in use
   */
  async #change(
    folder: string,
    task: ProxyTask,
    state: WebState,
    signal: AbortSignal,
  ): Promise<void> {
    const { name } = this.#files(state);
    const known = this.#refused.get(task.taskId);
    if (known?.name === name) throw known.error;
    const { config, ...plain } = state.web;
    const filesOf = (web: WebAssignment) => this.#files({ ...state, web });
    const trial = async (web: WebAssignment) => {
      await write(folder, filesOf(web), "next.cfg");
      return await this.#refusal(task, "next.cfg", signal);
    };
    let reason = await trial(state.web);
    const hasBadSites = reason !== undefined &&
      await this.#filter.search(plain.sites, (sites) => trial({ ...plain, sites }));
    if (hasBadSites) reason = await trial(state.web);
    if (reason === undefined) {
      this.#refused.delete(task.taskId);
      return await this.#use(folder, filesOf(state.web), signal);
    }
    // A proxy that had to start without sites has nothing to keep.
    const isEmpty =
      await runningStructure(folder) === filesOf({ proxy: plain.proxy, sites: [] }).name;
    const isPlain = isEmpty && Boolean(config) && await trial(plain) === undefined;
    if (isPlain) await this.#use(folder, filesOf(plain), signal);
    const error = new FleetError(
      "invalid",
      isPlain
        ? `the proxy runs without your additions (${reason}): correct them with fleet domain set --config`
        : withCause(
          "the proxy keeps its last good configuration, because it refuses the new one",
          reason,
        ),
    );
    if (this.#refused.size >= MAX_TASKS) this.#refused.clear();
    // Sites that the search has left out change the name, so the next pass searches on.
    this.#refused.set(task.taskId, { name, error });
    throw error;
  }

  /** Makes HAProxy run a configuration that it has accepted. */
  async #use(folder: string, files: Named, signal: AbortSignal): Promise<void> {
    await write(folder, files, "haproxy.cfg");
    const runs = await runningStructure(folder) === files.name;
    if (!runs && !await reload(folder, files.name, signal)) {
      throw new FleetError(
        "timeout",
        "the proxy did not take its new configuration: fleet service logs fleet-proxy says why",
      );
    }
    this.#noteInUse(files);
  }

  #noteInUse({ name, web, backends }: Named): void {
    this.#inUse = { name, web, backends };
    this.#starts.noteGood(web);
  }

  /** @throws FleetError unavailable during a reload, or if an earlier agent has configured HAProxy */
  async inUse({ taskId }: ProxyTask): Promise<WebAssignment> {
    const runs = await runningStructure(this.#options.folderOf(taskId));
    if (runs !== undefined && runs === this.#inUse?.name) return this.#inUse.web;
    // A reload closes the socket for a moment, while the old process still serves.
    throw new FleetError("unavailable", "the proxy's configuration is not known yet");
  }

  async check(
    task: ProxyTask,
    state: WebState,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const folder = this.#options.folderOf(task.taskId);
    const files = this.#files(state, true);
    this.#checked.push(files.name);
    try {
      await write(folder, files, "check.cfg");
      return await this.#refusal(task, "check.cfg", signal);
    } finally {
      this.#checked.splice(this.#checked.indexOf(files.name), 1);
      await Deno.remove(`${folder}/check.cfg`).catch(() => {});
    }
  }

  async requests(
    { taskId }: ProxyTask,
    state: WebState,
  ): Promise<Readonly<Record<string, number>>> {
    const shown = await ask(this.#options.folderOf(taskId), "show stat");
    // Until the reload, a backend of the same name still leads to another service, or to none.
    return requestsByService((this.#inUse ?? this.#files(state)).backends, shown);
  }

  #files({ web: told, certificates, keys, clearNodes }: WebState, isTrial = false): Named {
    const web = { ...told, sites: this.#filter.served(told.sites) };
    const files = proxyFiles({
      isTrial,
      web,
      keys,
      clearNodes,
      servers: this.#servers,
      certificates: [...certificates.keys()].sort().map((id) => ({ file: fileOf(id) })),
      folder: PROXY_FOLDER,
      hasIPv6: this.#options.hasIPv6(),
    });
    const name = createHash("sha256").update(files.structure).digest("hex").slice(0, 16);
    return { ...files, name, web, config: files.config.replaceAll(STRUCTURE, name) };
  }

  /**
   * Writes the certificates to files, and replaces renewed certificates in the running process. New
   * certificates are loaded at the next reload.
   */
  async #certificates(
    folder: string,
    certificates: WebState["certificates"],
    runs: boolean,
  ): Promise<void> {
    const written = this.#written.get(folder) ?? new Map<string, string>();
    if (this.#written.size >= MAX_TASKS) this.#written.clear();
    this.#written.set(folder, written);
    for (const id of written.keys()) if (!certificates.has(id)) written.delete(id);
    for (const [id, pem] of certificates) {
      if (written.get(id) === pem) continue;
      const path = `${folder}/${fileOf(id)}`;
      const before = await Deno.readTextFile(path).catch(() => undefined);
      if (before !== undefined && before !== pem && runs) await replaceCertificate(folder, id, pem);
      await writeIfNew(path, pem);
      written.set(id, pem);
    }
  }

  async #refusal(
    { containerId }: ProxyTask,
    file: string,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    if (containerId === undefined) return undefined;
    const command = ["haproxy", "-c", "-f", `${PROXY_FOLDER}/${file}`];
    const { code, output } = await runInContainer(
      this.#options.engine,
      containerId,
      { command },
      signal,
    );
    if (code === 0) return undefined;
    if (output.includes("[ALERT]")) return reasonIn(output);
    // The check itself failed, for example for lack of memory.
    throw new FleetError(
      "unavailable",
      `the proxy's configuration could not be checked: code ${code} ${output}`.trimEnd(),
    );
  }
}

/** @throws FleetError unavailable */
async function replaceCertificate(folder: string, id: string, pem: string): Promise<void> {
  const file = `${PROXY_FOLDER}/${fileOf(id)}`;
  // Remove empty lines, because HAProxy treats an empty line as the end of the certificate.
  const set = await ask(folder, `set ssl cert ${file} <<\n${pem.replace(/\n+/g, "\n")}`);
  // The running HAProxy has not loaded this certificate yet, so there is nothing to replace. It
  // loads the certificate with its next configuration.
  if (/not referenced/.test(set)) return;
  const said = await ask(folder, `commit ssl cert ${file}`);
  if (/Success/.test(said)) return;
  throw new FleetError("unavailable", withCause("the proxy did not take a new certificate", said));
}

interface Named extends ProxyFiles {
  /** The hash of `structure`, the part of the configuration that can only change with a reload. */
  readonly name: string;
  readonly web: WebAssignment;
}

const fileOf = (id: string): string => `certificate-${id}.pem`;

/**
 * Writes a configuration and its files. The files go into a folder named after {@link Named.name},
 * so that a new configuration does not change the files of the one in use.
 */
async function write(folder: string, files: Named, config: string): Promise<void> {
  const own = `${folder}/${files.name}`;
  await Deno.mkdir(own, { recursive: true, mode: 0o700 });
  await writeIfNew(`${own}/hosts.map`, files.hosts);
  await writeIfNew(`${own}/wildcards.map`, files.wildcards);
  await writeIfNew(`${own}/certificates`, files.certificates);
  await writeIfNew(`${folder}/${config}`, files.config);
}

/** Removes the files of earlier configurations and of removed certificates. */
async function tidy(folder: string, isKept: (file: string) => boolean): Promise<void> {
  for await (const { name: file } of Deno.readDir(folder)) {
    const isOld = /^([0-9a-f]{16}|certificate-.*\.pem|next\.cfg)$/.test(file) && !isKept(file);
    if (isOld) await Deno.remove(`${folder}/${file}`, { recursive: true });
  }
}

/** Extracts the reason from HAProxy's first alert by stripping the alert's prefix. */
export function reasonIn(output: string): string {
  const alert = output.split("\n").find((line) => line.includes("[ALERT]")) ?? output;
  return messageOf(
    alert.replace(/^.*?\[ALERT\]\s*/, "").replace(/^\(\d+\)\s*:\s*(config\s*:\s*)?/, "")
      .replace(/\[?\/run\/fleet\/\w+\.cfg[:\]]*/g, "line ")
      // Viewers read this reason, and HAProxy quotes the hashes that it refuses.
      .replace(/\$\d\w?\$[\w./$=]+/g, "…").trim(),
  );
}
