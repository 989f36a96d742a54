/** The engine's default log driver, `json-file`, never rotates unless it gets a limit. */
import { type EngineApi, engineCall, engineGet, engineJson, tolerateGone } from "./engine.ts";
import { EngineError } from "./engine_error.ts";

const JSON_FILE = "json-file";
/** With a single file, the engine would drop the whole log at each rotation. */
const LIMIT = { "max-size": "10m", "max-file": "5" } as const;
const PROBE_TIMEOUT_MS = 60_000;

interface LogConfig {
  /** Empty for the engine's default driver. */
  readonly Type: string;
  readonly Config?: Readonly<Record<string, string>> | null;
}

/** Limits a `json-file` log, unless the service or the engine's settings give it a `max-size`. */
export function limited(own: LogConfig | undefined, defaults: LogConfig): LogConfig | undefined {
  const Type = own?.Type || defaults.Type;
  // The engine adds its default options only for its default driver.
  const Config = { ...(Type === defaults.Type ? defaults.Config : {}), ...own?.Config };
  if (Type !== JSON_FILE || "max-size" in Config) return own;
  return { Type, Config: { ...LIMIT, ...Config } };
}

/** Adds the limit to requests for containers. Asks the engine for its settings once per its start. */
export class LogLimit {
  readonly #engine: EngineApi;
  readonly #name: string;
  readonly #engineStarts: () => number;
  #known: { readonly at: number; readonly defaults: Promise<LogConfig> } | undefined;

  /** `engineStarts` changes whenever the engine may have restarted with other settings. */
  constructor(engine: EngineApi, nodeId: string, engineStarts: () => number) {
    this.#engine = engine;
    this.#name = `fleet-log-probe-${nodeId}`;
    this.#engineStarts = engineStarts;
  }

  /**
   * @param image any image that the engine has
   * @throws FleetError unavailable
   */
  async add(request: Record<string, unknown>, image: string): Promise<Record<string, unknown>> {
    const host = request["HostConfig"] as { readonly LogConfig?: LogConfig };
    const own = host.LogConfig;
    if (own?.Config?.["max-size"] !== undefined || (own?.Type || JSON_FILE) !== JSON_FILE) {
      return request;
    }
    const at = this.#engineStarts();
    if (this.#known?.at !== at) {
      // Probes have one name, so they must not overlap.
      const before = this.#known?.defaults.catch(() => {}) ?? Promise.resolve();
      this.#known = { at, defaults: before.then(() => this.#probe(image)) };
    }
    const known = this.#known;
    try {
      return { ...request, HostConfig: { ...host, LogConfig: limited(own, await known.defaults) } };
    } catch (error) {
      if (this.#known === known) this.#known = undefined;
      // A refused probe must not fail the task. The next task tries again.
      if (error instanceof EngineError) return request;
      throw error;
    }
  }

  /** `/info` omits the default options, and only a container shows them. This one never starts. */
  async #probe(Image: string): Promise<LogConfig> {
    const [engine, signal] = [this.#engine, AbortSignal.timeout(PROBE_TIMEOUT_MS)];
    const remove = () =>
      tolerateGone(engineCall(engine, "DELETE", `/containers/${this.#name}?v=true`, { signal }));
    const body = { Image, Entrypoint: ["none"], HostConfig: { NetworkMode: "none" } };
    // An earlier agent may have ended during its probe.
    await remove();
    const path = `/containers/create?name=${this.#name}`;
    const { Id } = await engineJson<{ Id: string }>(engine, "POST", path, { body, signal });
    try {
      type Probe = { readonly HostConfig: { readonly LogConfig: LogConfig } };
      return (await engineGet<Probe>(engine, `/containers/${Id}/json`, signal)).HostConfig
        .LogConfig;
    } finally {
      await remove();
    }
  }
}
