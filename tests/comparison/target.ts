import { unixHttpClient } from "@/src/base/outgoing.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import type { Step } from "./case_file.ts";
import { jsonLines, type Local, outputLines } from "./normalise.ts";
import { until } from "../support/until.ts";

export interface TargetOptions extends Local {
  readonly socket: string;
  /** Working directory of all shell steps, so that a step can read the files of earlier steps. */
  readonly folder: string;
}

const STEP_TIMEOUT_MS = 120_000;
/** Response headers that are compared for pings and `HEAD` requests. */
const HEADERS = ["content-type", "swarm", "api-version", "ostype"];

/** Docker Swarm or fleet, controlled only through its socket. */
export class Target {
  readonly #options: TargetOptions;
  readonly #client: Deno.HttpClient;

  constructor(options: TargetOptions) {
    this.#options = options;
    this.#client = unixHttpClient(options.socket);
  }

  close(): void {
    this.#client.close();
  }

  /**
   * Runs a step and returns its output in comparable form; preparations and waits return no lines.
   * @throws Error when a preparation fails or a wait times out
   */
  async run({ kind, text }: Step): Promise<string[]> {
    const filled = await this.#fill(text);
    switch (kind) {
      case "prepare":
        await this.#prepare(filled);
        return [];
      case "wait":
        await this.#wait(filled);
        return [];
      case "shell":
        return (await this.#shell(filled)).lines;
      case "http":
        return await this.#http(filled);
    }
  }

  async #prepare(text: string): Promise<void> {
    const { code, lines } = await this.#shell(text);
    if (code !== 0) throw new Error(`@ ${text}: ${lines.join("; ")}`);
  }

  async #shell(script: string): Promise<{ code: number; lines: string[] }> {
    const { code, stdout, stderr } = await capture(["sh", "-c", script], {
      cwd: this.#options.folder,
      env: {
        // Prefer the docker client that is packaged with the engine, because other client versions
        // print different messages.
        PATH: `/usr/bin:${Deno.env.get("PATH")}`,
        DOCKER_HOST: `unix://${this.#options.socket}`,
        DOCKER_CONFIG: this.#options.folder,
      },
      timeoutMs: STEP_TIMEOUT_MS,
    });
    const lines = [
      ...outputLines(stdout, this.#options),
      ...outputLines(stderr, this.#options).map((line) => `! ${line}`),
      ...(code === 0 ? [] : [`exit ${code}`]),
    ];
    return { code, lines };
  }

  async #http(text: string): Promise<string[]> {
    const [, method = "", target = "", headerText = "", body = ""] =
      /^(\S+) (\S+)((?: [A-Za-z-]+: [^;]*;)*)(?: ([\s\S]*))?$/.exec(text) ?? [];
    const headers = Object.fromEntries(
      [...headerText.matchAll(/ ([A-Za-z-]+): ([^;]*);/g)].map((
        [, name, value],
      ) => [name!, value!]),
    );
    const response = await this.#fetch(target, {
      method,
      headers: { ...(body === "" ? {} : { "content-type": "application/json" }), ...headers },
      ...(body === "" ? {} : { body }),
    });
    const answer = await response.text();
    const lines = [String(response.status)];
    if (target.includes("_ping") || method === "HEAD") {
      for (const name of HEADERS) {
        const value = response.headers.get(name);
        if (value !== null) lines.push(`${name}: ${value}`);
      }
    }
    return [...lines, ...this.#bodyLines(answer)];
  }

  /** Returns a JSON body as one line for each field, and any other body as its lines of text. */
  #bodyLines(text: string): string[] {
    if (text.trim() === "") return [];
    try {
      return jsonLines(JSON.parse(text), this.#options);
    } catch {
      return outputLines(text, this.#options);
    }
  }

  /**
   * Runs a WAIT step. `STATE COUNT SERVICE` waits until exactly COUNT of the service's tasks are in
   * that state. `gone SERVICE` waits until the service has neither tasks nor running containers.
   */
  async #wait(text: string): Promise<void> {
    const [state = "", count = "", service = count] = text.split(" ");
    const wanted = state === "gone" ? 0 : Number(count);
    let last = "";
    await until(
      `${text}`,
      async () => {
        const filters = encodeURIComponent(JSON.stringify({ service: [service] }));
        const answer = await this.#fetch(`/v1.41/tasks?filters=${filters}`, {});
        // The request fails if the service was removed. Treat a failure as an empty task list.
        const tasks = (answer.ok ? await answer.json() : []) as {
          DesiredState: string;
          Status: { State: string };
        }[];
        if (!answer.ok) last = await answer.text();
        else last = tasks.map((task) => `${task.Status.State}/${task.DesiredState}`).join(" ");
        if (state === "gone") return tasks.length === 0 && !await this.#hasContainers(service);
        return tasks.filter((task) =>
          task.Status.State === state && (state !== "running" || task.DesiredState === "running")
        ).length === wanted;
      },
      STEP_TIMEOUT_MS,
      100,
    ).catch((error: unknown) => {
      throw new Error(`${error instanceof Error ? error.message : error}; last: ${last}`);
    });
  }

  async #hasContainers(service: string): Promise<boolean> {
    const filters = JSON.stringify({ label: [`com.docker.swarm.service.name=${service}`] });
    const found = await this.#get(`/v1.41/containers/json?filters=${encodeURIComponent(filters)}`);
    return (found as unknown[]).length > 0;
  }

  /**
   * Expands the placeholders in a step. `${self}` is the node's id. `${id PATH}` and
   * `${version PATH}` are the id and version of the object at that API path.
   * `${spec PATH {"changed":…}}` is the object's spec with the given changes applied.
   */
  async #fill(text: string): Promise<string> {
    let filled = text;
    if (text.includes("${self}")) {
      const { Swarm } = await this.#get("/v1.41/info") as { Swarm: { NodeID: string } };
      filled = filled.replaceAll("${self}", Swarm.NodeID);
    }
    for (
      const [whole, what, path, change] of filled.matchAll(
        /\$\{(version|id|spec) ([\w/.-]+)(?: (\{[\s\S]*?\}))?\}(?=$|[\s&/"'?])/g,
      )
    ) {
      const object = await this.#get(`/v1.41/${path}`) as {
        ID?: string;
        Id?: string;
        Version: { Index: number };
        Spec: Record<string, unknown>;
      };
      const value = what === "version"
        ? String(object.Version.Index)
        : what === "id"
        ? object.ID ?? object.Id ?? ""
        : JSON.stringify({ ...object.Spec, ...JSON.parse(change ?? "{}") as object });
      filled = filled.replace(whole, () => value);
    }
    return filled;
  }

  async #get(path: string): Promise<unknown> {
    const response = await this.#fetch(path, {});
    if (!response.ok) throw new Error(`GET ${path}: ${response.status} ${await response.text()}`);
    return await response.json();
  }

  #fetch(path: string, init: RequestInit): Promise<Response> {
    const all: RequestInit & { client: Deno.HttpClient } = {
      ...init,
      client: this.#client,
      signal: AbortSignal.timeout(STEP_TIMEOUT_MS),
    };
    return fetch(`http://127.0.0.1${path}`, all);
  }
}
