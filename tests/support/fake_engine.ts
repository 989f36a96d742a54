import type { EngineApi, EngineCall } from "@/src/adapters/docker/engine.ts";
import { EngineError } from "@/src/adapters/docker/engine_error.ts";
import { FleetError } from "@/src/base/errors.ts";
import { type CreateBody, FakeContainer } from "./fake_container.ts";

interface FakeVolume {
  readonly Name: string;
  readonly Driver: string;
  readonly Labels: Record<string, string> | null;
  readonly Options: Record<string, string> | null;
}

type Handler = (params: string[], query: URLSearchParams, call: EngineCall) => Response;

/**
 * An in-memory Docker Engine. It simulates images, containers and their states, events, and the
 * real engine's errors. It passes the same contract tests (`tests/contract/`) as a real engine.
 */
export class FakeEngine implements EngineApi {
  readonly socket = "/fake/docker.sock";
  /** Local images. */
  readonly images = new Set(["busybox"]);
  /** Images that can be pulled. */
  readonly registry = new Set<string>();
  /** For retagged images, maps the new name to the original name. */
  readonly #sources = new Map<string, string>();
  /** Architectures by image name. All other images are for amd64. */
  readonly architectures = new Map<string, string>();
  readonly pulls: { image: string; auth: string | undefined }[] = [];
  readonly containers = new Map<string, FakeContainer>();
  readonly volumes = new Map<string, FakeVolume>();
  /** The state of the engine's own swarm mode. */
  swarmState = "inactive";
  /** Fields of `GET /info` that override the defaults. */
  info: Readonly<Record<string, unknown>> = {};
  /** Awaited before every answer, so that a test can delay calls. */
  beforeAnswer: (method: string, path: string) => Promise<void> | void = () => {};
  /** The ids of all containers that any list has contained, with repetitions. */
  readonly listed: string[] = [];
  /** The data directory. If it is set, each container has a folder there, as with a real engine. */
  root: string | undefined;
  #up = true;
  #ids = 0;
  #ports = 32_768;
  readonly #streams = new Set<ReadableStreamDefaultController<Uint8Array>>();

  /** Like `systemctl stop docker`: containers end, and connections break. */
  goDown(): void {
    for (const container of this.containers.values()) container.stop();
    this.#up = false;
    for (const stream of this.#streams) stream.error(new TypeError("connection closed"));
    this.#streams.clear();
  }

  comeUp(): void {
    this.#up = true;
    this.#history = [];
    this.#began = new Date();
  }

  /** Closes every event stream. The engine keeps running. */
  breakEvents(): void {
    for (const stream of this.#streams) stream.close();
    this.#streams.clear();
  }

  byName(name: string): FakeContainer | undefined {
    return [...this.containers.values()].find((container) => container.name === name);
  }

  /** Kills and removes a container, like `docker rm -f`. */
  destroy(container: FakeContainer): void {
    container.exit(137);
    this.containers.delete(container.id);
    if (this.root) Deno.removeSync(`${this.root}/containers/${container.id}`, { recursive: true });
    this.#emit(container, "destroy");
  }

  /**
   * The API version. Before 1.44 (Engine 25), an engine accepts only one network for a new
   * container.
   */
  api = "1.41";

  async version(): Promise<string> {
    this.#mustBeUp();
    return this.api;
  }

  async request(method: string, path: string, call: EngineCall = {}): Promise<Response> {
    call.signal?.throwIfAborted();
    this.#mustBeUp();
    await this.beforeAnswer(method, path);
    // Like the real engine, carry out the request even if the client no longer waits for the
    // answer.
    this.#mustBeUp();
    const url = new URL(`http://engine${path}`);
    for (const [route, handler] of this.#routes) {
      const match = route.exec(`${method} ${url.pathname}`);
      if (!match) continue;
      const params = match.slice(1).map(decodeURIComponent);
      const response = handler(params, url.searchParams, call);
      call.signal?.throwIfAborted();
      return response;
    }
    throw new EngineError(404, "page not found");
  }

  #mustBeUp(): void {
    if (!this.#up) {
      throw new FleetError("unavailable", `no Docker Engine answers on ${this.socket}`);
    }
  }

  readonly #routes: readonly [RegExp, Handler][] = [
    [/^GET \/_ping$/, () => new Response("OK")],
    [/^GET \/info$/, () => Response.json(this.#info())],
    [/^GET \/images\/(.+)\/json$/, ([name]) => {
      if (!this.images.has(name!.replace(/:latest$/, ""))) {
        throw new EngineError(404, `No such image: ${name}`);
      }
      return Response.json({
        Id: `sha256:${this.#sources.get(name!) ?? name}`,
        Architecture: this.architectures.get(name!) ?? "amd64",
      });
    }],
    [/^POST \/images\/sha256:(.+)\/tag$/, ([source], query) => {
      const tag = query.get("tag") ?? "latest";
      const name = `${query.get("repo")}${tag === "latest" ? "" : `:${tag}`}`;
      this.images.add(name);
      this.#sources.set(name, source!);
      return new Response(null, { status: 201 });
    }],
    [/^POST \/images\/create$/, (_, query, call) => this.#pull(query, call)],
    [
      /^POST \/containers\/create$/,
      (_, query, { body }) => this.#create(query.get("name") ?? "", body as CreateBody),
    ],
    [/^GET \/containers\/json$/, (_, query) => this.#list(query)],
    [/^GET \/containers\/([^/]+)\/json$/, ([key]) => Response.json(this.#find(key!).inspect())],
    [/^POST \/containers\/([^/]+)\/start$/, ([key]) => {
      const container = this.#find(key!);
      if (container.running) return new Response(null, { status: 304 });
      container.start(new Date().toISOString(), () => this.#ports++);
      return new Response(null, { status: 204 });
    }],
    [/^POST \/containers\/([^/]+)\/stop$/, ([key]) => {
      const container = this.#find(key!);
      if (!container.running) return new Response(null, { status: 304 });
      container.stop();
      return new Response(null, { status: 204 });
    }],
    [/^POST \/containers\/([^/]+)\/rename$/, ([key], query) => {
      const [container, name] = [this.#find(key!), query.get("name")!];
      if (this.byName(name)) throw new EngineError(409, `The name "/${name}" is already in use`);
      const oldName = `/${container.name}`;
      container.name = name;
      this.#emit(container, "rename", { oldName });
      return new Response(null, { status: 204 });
    }],
    [/^DELETE \/containers\/([^/]+)$/, ([key], query) => {
      const container = this.#find(key!);
      if (container.running && query.get("force") !== "true") {
        throw new EngineError(409, "You cannot remove a running container");
      }
      this.destroy(container);
      return new Response(null, { status: 204 });
    }],
    [/^GET \/networks\/bridge$/, () => Response.json({ Created: this.#began.toISOString() })],
    [/^POST \/networks\/([^/]+)\/disconnect$/, ([network], _, { body }) => {
      const container = this.#find((body as { Container: string }).Container);
      delete container.networks[network!];
      if (container.running) this.#emitDisconnect(container, network!);
      return new Response();
    }],
    [/^POST \/networks\/([^/]+)\/connect$/, ([network], _, { body }) => {
      const { Container, EndpointConfig } = body as {
        Container: string;
        EndpointConfig: unknown;
      };
      this.#find(Container).networks[network!] = EndpointConfig;
      return new Response();
    }],
    [/^GET \/volumes\/([^/]+)$/, ([name]) => {
      const volume = this.volumes.get(name!);
      if (!volume) throw new EngineError(404, `get ${name}: no such volume`);
      return Response.json(volume);
    }],
    [/^DELETE \/volumes\/([^/]+)$/, ([name]) => {
      this.volumes.delete(name!);
      return new Response(null, { status: 204 });
    }],
    [/^GET \/events$/, (_, query, call) => this.#events(query, call)],
  ];

  #find(key: string): FakeContainer {
    const found = this.containers.get(key) ?? this.byName(key);
    if (!found) throw new EngineError(404, `No such container: ${key}`);
    return found;
  }

  #create(name: string, body: CreateBody): Response {
    const holder = this.byName(name);
    if (holder) {
      throw new EngineError(
        409,
        `Conflict. The container name "/${name}" is already in use by container "${holder.id}".`,
      );
    }
    if (!this.images.has((body.Image ?? "").replace(/:latest$/, ""))) {
      throw new EngineError(404, `No such image: ${body.Image}`);
    }
    this.#makeVolumes(body);
    const networks = Object.keys(body.NetworkingConfig?.EndpointsConfig ?? {});
    if (this.api < "1.44" && networks.length > 1) {
      throw new EngineError(
        400,
        `Container cannot be connected to network endpoints: ${networks.join(", ")}`,
      );
    }
    const id = (++this.#ids).toString(16).padStart(64, "0");
    const container: FakeContainer = new FakeContainer(
      id,
      name,
      body,
      (action, attributes) => this.#emit(container, action, attributes),
    );
    this.containers.set(id, container);
    if (this.root) Deno.mkdirSync(`${this.root}/containers/${id}`, { recursive: true });
    return Response.json({ Id: id, Warnings: [] }, { status: 201 });
  }

  /** Creates the volumes that a container mounts. Existing volumes keep their options. */
  #makeVolumes({ HostConfig }: CreateBody): void {
    for (const { Type, Source, VolumeOptions } of HostConfig?.Mounts ?? []) {
      if (Type !== "volume" || !Source || this.volumes.has(Source)) continue;
      this.volumes.set(Source, {
        Name: Source,
        Driver: VolumeOptions?.DriverConfig?.Name ?? "local",
        Labels: VolumeOptions?.Labels ?? null,
        Options: VolumeOptions?.DriverConfig?.Options ?? null,
      });
    }
  }

  #list(query: URLSearchParams): Response {
    const { label = [], id, publish } = filtersOf(query);
    const all = ["true", "1"].includes(query.get("all") ?? "");
    const found = [...this.containers.values()].reverse()
      .filter((container) => (all || container.running) && hasLabels(container, label))
      .filter((container) => id?.includes(container.id) ?? true)
      .filter((container) => publish?.some((port) => publishes(container, port)) ?? true);
    this.listed.push(...found.map((container) => container.id));
    return Response.json(found.map((container) => ({
      Id: container.id,
      Created: Math.floor(this.#began.getTime() / 1000),
      Names: [`/${container.name}`],
      Labels: container.body.Labels ?? {},
      State: container.status,
    })));
  }

  #pull(query: URLSearchParams, { headers }: EngineCall): Response {
    const [name, tag] = [query.get("fromImage") ?? "", query.get("tag") ?? "latest"];
    const image = tag === "latest" ? name : `${name}${tag.includes(":") ? "@" : ":"}${tag}`;
    this.pulls.push({ image, auth: headers?.["x-registry-auth"] });
    const lines: unknown[] = [{ status: `Pulling from ${name}` }];
    if (this.registry.has(image)) this.images.add(image);
    else {
      const message = `manifest for ${image} not found: manifest unknown`;
      lines.push({ errorDetail: { message }, ...(this.api < "1.52" ? { error: message } : {}) });
    }
    return new Response(lines.map((line) => `${JSON.stringify(line)}\r\n`).join(""));
  }

  #events(query: URLSearchParams, { signal }: EngineCall): Response {
    const filters = filtersOf(query);
    if (query.has("until")) {
      const { container = [], event = [] } = filters;
      const found = this.#history.filter(({ id, action }) =>
        container.includes(id) && event.includes(action)
      );
      return new Response(found.map(({ line }) => `${line}\n`).join(""));
    }
    const streams = this.#streams;
    let own: ReadableStreamDefaultController<Uint8Array>;
    const body = new ReadableStream<Uint8Array>({
      start: (controller) => {
        own = controller;
        this.#filters.set(controller, filters);
        streams.add(controller);
        signal?.addEventListener("abort", () => {
          if (streams.delete(controller)) controller.error(signal.reason);
        }, { once: true });
      },
      cancel: () => {
        streams.delete(own);
      },
    });
    return new Response(body);
  }

  /** Past events; they are lost when the engine stops. */
  #history: { readonly id: string; readonly action: string; readonly line: string }[] = [];
  #began = new Date();
  readonly #filters = new WeakMap<object, Record<string, string[]>>();

  #emit(container: FakeContainer, action: string, more: object = {}): void {
    const line = JSON.stringify({
      Type: "container",
      Action: action,
      Actor: {
        ID: container.id,
        Attributes: { ...container.body.Labels, name: container.name, ...more },
      },
    });
    this.#history.push({ id: container.id, action, line });
    for (const stream of this.#streams) {
      const { event, label = [] } = this.#filters.get(stream) ?? {};
      if (event && !event.includes(action.split(":")[0]!)) continue;
      if (hasLabels(container, label)) stream.enqueue(new TextEncoder().encode(`${line}\n`));
    }
  }

  /** A network's event has none of the container's labels. */
  #emitDisconnect({ id }: FakeContainer, name: string): void {
    const Actor = { ID: name, Attributes: { container: id, name } };
    const line = JSON.stringify({ Type: "network", Action: "disconnect", Actor });
    for (const stream of this.#streams) {
      const { event, label } = this.#filters.get(stream) ?? {};
      if (label || !event?.includes("disconnect")) continue;
      stream.enqueue(new TextEncoder().encode(`${line}\n`));
    }
  }

  #info(): unknown {
    return {
      Name: "fake",
      OSType: "linux",
      Architecture: "x86_64",
      NCPU: 2,
      MemTotal: 4_000_000_000,
      ServerVersion: "20.10.24",
      Labels: ["zone=b", "disk=ssd", "bare"],
      Plugins: { Volume: ["local"], Network: ["overlay", "bridge", "host"], Authorization: null },
      Swarm: { LocalNodeState: this.swarmState },
      ...(this.root && { DockerRootDir: this.root }),
      ...this.info,
    };
  }
}

function filtersOf(query: URLSearchParams): Record<string, string[]> {
  return JSON.parse(query.get("filters") ?? "{}") as Record<string, string[]>;
}

/** @param wanted a port of the host, such as `80/tcp` */
function publishes({ ports }: FakeContainer, wanted: string): boolean {
  return Object.entries(ports).some(([target, bindings]) =>
    bindings.some(({ HostPort }) => `${HostPort}/${target.split("/")[1]}` === wanted)
  );
}

function hasLabels(container: FakeContainer, wanted: readonly string[]): boolean {
  return wanted.every((line) => {
    const [key, value] = line.split("=");
    const held = container.body.Labels?.[key!];
    return held !== undefined && (value === undefined || held === value);
  });
}
