import { createHash } from "node:crypto";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";
import { until } from "../../support/until.ts";
import type { TokenAccount } from "./token_server.ts";

const PORT = 5000;
const TOKEN_PORT = 5001;
/** The minimum token lifetime that the registry protocol allows. */
const TOKEN_SECONDS = 60;
export const USER = "reader";
export const PASSWORD = "only-in-this-lab";

/** Engine settings for using the lab's registry without TLS. */
export const REGISTRY_SETTINGS = { "insecure-registries": ["10.0.0.0/8"] };

/**
 * A real registry that always requires a password. It runs on a lab host until {@link stop} is
 * called or the host shuts down.
 */
export class LabRegistry {
  /** The registry's `address:port`, which is the prefix of its image names. */
  readonly address: string;
  /** A folder for `docker --config` that contains the registry's login. */
  readonly login: string;
  readonly #host: LabHost;

  private constructor(host: LabHost, folder: string) {
    this.#host = host;
    this.address = `${host.address}:${PORT}`;
    this.login = `${folder}/login`;
  }

  /** If `tokens` is set, clients exchange the password for a bearer token, as on Docker Hub. */
  static async start(host: LabHost, { tokens = false } = {}): Promise<LabRegistry> {
    const folder = `${host.layout.folder}/registry`;
    await Deno.mkdir(folder, { recursive: true });
    const registry = new LabRegistry(host, folder);
    await registry.setPassword(PASSWORD);
    const config = {
      version: 0.1,
      log: { level: "warn" },
      storage: { filesystem: { rootdirectory: `${folder}/data` } },
      http: { addr: `:${PORT}` },
      auth: tokens
        ? { token: await startTokenServer(host, folder) }
        : { htpasswd: { realm: "lab", path: `${folder}/passwords` } },
    };
    await Deno.writeTextFile(`${folder}/config.yml`, JSON.stringify(config));
    const start =
      'echo $$ >"$0/pid"; exec docker-registry serve "$0/config.yml" </dev/null >"$0/log" 2>&1';
    await host.exec(["setsid", "-f", "/bin/sh", "-c", start, folder]);
    await until("the registry's login", async () => {
      const flags = ["--username", USER, "--password-stdin", registry.address];
      const argv = ["--config", registry.login, "login", ...flags];
      return (await host.docker(argv, { stdin: PASSWORD })).code === 0;
    });
    return registry;
  }

  async stop(): Promise<void> {
    const folder = `${this.#host.layout.folder}/registry`;
    await this.#host.exec(["sh", "-c", 'kill "$(cat "$0/pid")"', folder]);
  }

  async setPassword(password: string): Promise<void> {
    const passwords = await must(["htpasswd", "-nbB", USER, password]);
    await Deno.writeTextFile(`${this.#host.layout.folder}/registry/passwords`, passwords);
    const account: TokenAccount = { user: USER, password, lifeSeconds: TOKEN_SECONDS };
    const path = `${this.#host.layout.folder}/registry/account.json`;
    await Deno.writeTextFile(path, JSON.stringify(account));
  }

  /**
   * Pushes the busybox image as `name`, and returns its digest. `content` is stored in a label, so
   * different values of `content` produce different digests.
   */
  async push(name: string, content: string): Promise<string> {
    const image = `${this.address}/${name}`;
    const file = `FROM busybox:latest\nLABEL content=${content}\n`;
    await this.#docker(["build", "-q", "-t", image, "-"], file);
    await this.#docker(["push", "-q", image]);
    const digests = await this.#docker(["image", "inspect", "-f", "{{json .RepoDigests}}", image]);
    const found = (JSON.parse(digests) as string[]).find((digest) =>
      digest.startsWith(this.address)
    );
    return found?.split("@")[1] ?? "";
  }

  /**
   * Adds the tag `as` to the image `name:tag`, which was already pushed. The new tag points to a
   * manifest list that offers the image only for the given architectures.
   */
  async list(name: string, tag: string, as: string, architectures: readonly string[]) {
    const [MANIFEST, LIST] = ["manifest", "manifest.list"].map((type) =>
      `application/vnd.docker.distribution.${type}.v2+json`
    );
    const ask = async (about: string, flags: readonly string[], stdin?: Uint8Array) => {
      const url = `http://${this.address}/v2/${name}/manifests/${about}`;
      const argv = ["curl", "-fsS", "-u", `${USER}:${PASSWORD}`, ...flags, url];
      const { code, stdout, stderr } = await this.#host.exec(argv, stdin ? { stdin } : {});
      if (code !== 0) throw new Error(`${about}: ${stderr}`);
      return new TextEncoder().encode(stdout);
    };
    const manifest = await ask(tag, ["-H", `Accept: ${MANIFEST}`]);
    const digest = createHash("sha256").update(manifest).digest("hex");
    const list = JSON.stringify({
      schemaVersion: 2,
      mediaType: LIST,
      manifests: architectures.map((architecture) => ({
        mediaType: MANIFEST,
        size: manifest.length,
        digest: `sha256:${digest}`,
        platform: { architecture, os: "linux" },
      })),
    });
    const put = ["-X", "PUT", "-H", `Content-Type: ${LIST}`, "--data-binary", "@-"];
    await ask(as, put, new TextEncoder().encode(list));
  }

  async #docker(args: readonly string[], stdin?: string): Promise<string> {
    const { code, stdout, stderr } = await this.#host.docker(
      ["--config", this.login, ...args],
      { env: { DOCKER_BUILDKIT: "0" }, ...(stdin === undefined ? {} : { stdin }) },
    );
    if (code !== 0) throw new Error(`docker ${args[0]}: ${stderr}`);
    return stdout.trim();
  }
}

/**
 * Starts a token service, which runs until the host shuts down. Returns the settings that make the
 * registry use this service.
 */
async function startTokenServer(host: LabHost, folder: string): Promise<Record<string, string>> {
  await must([
    ...["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=lab"],
    ...["-keyout", `${folder}/key.pem`, "-out", `${folder}/cert.pem`],
  ]);
  const program = `${import.meta.dirname}/token_server.ts`;
  await host.exec([
    ...["setsid", "-f", "/bin/sh", "-c", 'exec "$@" </dev/null >"$0/token.log" 2>&1', folder],
    ...[Deno.execPath(), "run", "-A", "--no-config", program, folder, String(TOKEN_PORT)],
  ]);
  const realm = `http://${host.address}:${TOKEN_PORT}/token`;
  return { realm, service: "lab", issuer: "lab", rootcertbundle: `${folder}/cert.pem` };
}
