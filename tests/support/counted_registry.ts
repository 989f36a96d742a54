/** Debian's docker-registry behind a proxy that counts, and that adds the habits of public ones. */
import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
import { unixHttpClient } from "@/src/base/outgoing.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "./until.ts";

const OCI = "application/vnd.oci.image";
export const LOGIN = { username: "reader", password: "only-in-this-test" };

export interface CountedRequest {
  readonly method: string;
  /** Without `/v2/`. */
  readonly path: string;
  readonly status: number;
  readonly bytes: number;
}

interface Variant {
  readonly env?: readonly string[];
  readonly created?: string;
  /** A tar archive. */
  readonly layer?: Uint8Array;
}

const digestOf = (bytes: Uint8Array) =>
  `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
const json = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));

export class CountedRegistry implements AsyncDisposable {
  /** The proxy's `host:port`, which begins the names of images. */
  readonly address: string;
  /** Answers a request in place of the registry, unless it returns undefined. */
  intercept: (method: string, path: string) => Response | undefined = () => undefined;
  /** Added to each answer. */
  headers: Record<string, string> = {};
  /** The proxy cuts lists of tags into pages, because this registry sends all at once. */
  tagsPerPage = Infinity;
  /** The most requests that were under way at once. */
  mostAtOnce = 0;
  readonly #requests: CountedRequest[] = [];
  readonly #ends = new AsyncDisposableStack();
  readonly #client: Deno.HttpClient;
  #atOnce = 0;

  private constructor(folder: string, hostname: string) {
    this.#ends.defer(() => Deno.remove(folder, { recursive: true }));
    const child = new Deno.Command("docker-registry", {
      ...{ args: ["serve", `${folder}/config.yml`], stdout: "null", stderr: "null" },
    }).spawn();
    this.#ends.defer(async () => (child.kill("SIGKILL"), void await child.status));
    this.#client = this.#ends.use(unixHttpClient(`${folder}/socket`));
    const server = Deno.serve({ hostname, port: 0, onListen() {} }, (one) => this.#count(one));
    this.address = `${hostname}:${this.#ends.use(server).addr.port}`;
  }

  static async start({ hostname = "127.0.0.1", isPrivate = false } = {}): Promise<CountedRegistry> {
    const folder = await Deno.makeTempDir({ prefix: "registry-" });
    const path = `${folder}/passwords`;
    if (isPrivate) await must(["htpasswd", "-cbB", path, LOGIN.username, LOGIN.password]);
    const config = {
      version: 0.1,
      storage: { filesystem: { rootdirectory: `${folder}/data` }, delete: { enabled: true } },
      http: { net: "unix", addr: `${folder}/socket`, relativeurls: true },
      ...(isPrivate && { auth: { htpasswd: { realm: "test", path } } }),
    };
    await Deno.writeFile(`${folder}/config.yml`, json(config));
    const registry = new CountedRegistry(folder, hostname);
    await until("the registry", async () => Boolean(await registry.#send("GET", "/v2/")));
    return registry;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#ends.disposeAsync();
  }

  /** The requests since the last call. */
  take(): CountedRequest[] {
    return this.#requests.splice(0);
  }

  /**
   * Pushes an index with a manifest and an attestation for each architecture, as Docker Hub's
   * official images have. Returns its digest.
   */
  async push(image: string, variants: Readonly<Record<string, Variant>>): Promise<string> {
    const [name = "", tag = ""] = image.split(":");
    const manifests = [];
    for (const [architecture, variant] of Object.entries(variants)) {
      const own = await this.#putImage(name, architecture, variant);
      manifests.push({ ...own, platform: { architecture, os: "linux" } }, {
        ...await this.#putImage(name, "unknown", { env: [own.digest] }),
        platform: { architecture: "unknown", os: "unknown" },
        annotations: {
          "vnd.docker.reference.digest": own.digest,
          "vnd.docker.reference.type": "attestation-manifest",
        },
      });
    }
    return (await this.#putManifest(name, "index", { manifests }, tag)).digest;
  }

  /** Pushes an image for amd64 without an index, under each tag. Returns its digest. */
  async pushSingle(name: string, tags: readonly string[], variant: Variant = {}): Promise<string> {
    let digest = "";
    for (const tag of tags) ({ digest } = await this.#putImage(name, "amd64", variant, tag));
    return digest;
  }

  async remove(name: string, digest: string): Promise<void> {
    await this.#send("DELETE", `/v2/${name}/manifests/${digest}`);
  }

  async #putImage(name: string, architecture: string, variant: Variant, tag?: string) {
    const { env: Env = [], layer, created } = variant;
    const rootfs = { type: "layers", diff_ids: layer ? [digestOf(layer)] : [] };
    const settings = json({
      created,
      architecture,
      os: "linux",
      config: { Env, Labels: null },
      rootfs,
    });
    const config = await this.#putBlob(name, "config.v1+json", settings);
    const layers = layer ? [await this.#putBlob(name, "layer.v1.tar+gzip", gzipSync(layer))] : [];
    return await this.#putManifest(name, "manifest", { config, layers }, tag);
  }

  async #putBlob(name: string, type: string, bytes: Uint8Array) {
    const place = (await this.#send("POST", `/v2/${name}/blobs/uploads/`)).get("location");
    await this.#send("PUT", `${place}&digest=${digestOf(bytes)}`, bytes);
    return { mediaType: `${OCI}.${type}`, digest: digestOf(bytes), size: bytes.length };
  }

  async #putManifest(name: string, type: string, fields: object, tag?: string) {
    const mediaType = `${OCI}.${type}.v1+json`;
    const bytes = json({ schemaVersion: 2, mediaType, ...fields });
    await this.#send("PUT", `/v2/${name}/manifests/${tag ?? digestOf(bytes)}`, bytes, mediaType);
    return { mediaType, digest: digestOf(bytes), size: bytes.length };
  }

  async #send(method: string, path: string, body?: Uint8Array, type = "application/octet-stream") {
    const authorization = `Basic ${btoa(`${LOGIN.username}:${LOGIN.password}`)}`;
    const response = await fetch(`http://127.0.0.1${path}`, {
      ...{ method, client: this.#client, headers: { authorization, "content-type": type } },
      ...(body && { body: new Uint8Array(body) }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return response.headers;
  }

  async #count(request: Request): Promise<Response> {
    const { method } = request;
    const url = new URL(request.url);
    const path = url.pathname.replace("/v2/", "");
    this.mostAtOnce = Math.max(this.mostAtOnce, ++this.#atOnce);
    try {
      const answer = this.intercept(method, path) ?? await this.#forward(request, url);
      const [body, { status }] = [await answer.bytes(), answer];
      this.#requests.push({ method, path, status, bytes: body.length });
      const headers = [...answer.headers, ...Object.entries(this.headers)];
      return new Response(method === "HEAD" ? null : body, { status, headers });
    } finally {
      this.#atOnce--;
    }
  }

  async #forward({ method, headers }: Request, { pathname, searchParams }: URL): Promise<Response> {
    const passed = [...headers].filter(([name]) => ["accept", "authorization"].includes(name));
    const answer = await fetch(`http://127.0.0.1${pathname}`, {
      ...{ method, client: this.#client, headers: [...passed, ["accept-encoding", "identity"]] },
    });
    if (!answer.ok || !pathname.endsWith("/tags/list")) return answer;
    const all = ((await answer.json()).tags as string[] ?? []).sort()
      .filter((tag) => tag > (searchParams.get("last") ?? ""));
    const tags = all.slice(0, this.tagsPerPage);
    const link = `<${pathname}?last=${tags.at(-1)}&n=${tags.length}>; rel="next"`;
    return Response.json({ tags }, { headers: tags.length < all.length ? { link } : {} });
  }
}
