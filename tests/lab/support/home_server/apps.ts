/** Puts an app's project and images on a host. The test starts it, with Compose or with fleet. */
import { until } from "../../../support/until.ts";
import { loadPostgresImage, POSTGRES_IMAGE } from "../postgres_image.ts";
import { type LabRegistry, PASSWORD, USER } from "../registry.ts";
import { APP_KINDS, type AppKind, REGISTRY_NAME, SLOW_SECONDS } from "./app_kinds.ts";
import { DOCKER_SETTINGS, PROJECTS } from "./folders.ts";
import type { HomeHost } from "./home_host.ts";
import { loadToolsImage, TOOLS_IMAGE } from "./images.ts";

export type AppName = keyof typeof APP_KINDS;
/** An app is installed in its first release. The others are updates. */
export type Release = "first" | "good" | "slow" | "broken";

const TAGS: Readonly<Record<Release, string>> = {
  first: "1.0.0",
  good: "1.1.0",
  slow: "1.2.0",
  broken: "1.3.0",
};
/** Covers the slow release on a busy machine. */
const START_MS = 180_000;

const PREAMBLE = `busybox --install -s /bin
[ -e /etc/passwd ] || { echo root:x:0:0::/:/bin/sh >/etc/passwd; echo root:x:0: >/etc/group; }
mkdir -p /www /var/run; echo "$RELEASE" >/www/index.html
is() { [ "$RELEASE" = "$1" ]; }
migrate() { if is slow; then sleep ${SLOW_SECONDS}; fi; }
serve() { exec httpd -f -h /www; }`;

export class App {
  readonly folder: string;
  /** When and how a visit has last failed. */
  lastFailure = "";
  readonly #host: HomeHost;
  readonly #kind: AppKind;
  readonly #registry: LabRegistry | undefined;

  private constructor(host: HomeHost, kind: AppKind, registry: LabRegistry | undefined) {
    this.folder = `${PROJECTS}/${kind.name}`;
    this.#host = host;
    this.#kind = kind;
    this.#registry = kind.isHandBuilt ? undefined : registry;
  }

  /** With a registry, the app's updates are there alone. Otherwise they appear on the host. */
  static async install(host: HomeHost, name: AppName, registry?: LabRegistry): Promise<App> {
    const kind = APP_KINDS[name];
    const app = new App(host, kind, registry);
    if (kind.base === TOOLS_IMAGE) await loadToolsImage(host);
    if (kind.base === POSTGRES_IMAGE) await loadPostgresImage([host.labHost]);
    await app.#writeProject("first");
    if (kind.prepare) await host.sh(kind.prepare, { cwd: app.folder });
    if (kind.outside) await host.atEveryStart("neighbours", `cd ${app.folder}\n${kind.outside}`);
    await app.#logIn();
    await app.publish("first");
    return app;
  }

  /** Makes a release's image, and edits the file if the tag is pinned. Starts nothing. */
  async publish(release: Release): Promise<void> {
    const { base, script, port, isHandBuilt, isPinned } = this.#kind;
    const lines = [
      `ENV RELEASE=${release}`,
      `ENTRYPOINT ${JSON.stringify(["sh", "-ec", `${PREAMBLE}\n${script}`, "app"])}`,
      'CMD ["serve"]',
      ...port ? [`EXPOSE ${port}`] : [],
    ];
    if (isPinned) await this.#writeProject(release);
    if (isHandBuilt) return await this.#build(lines, this.#image(release));
    const box = (await this.#docker("create", base, "sh")).trim();
    const changes = lines.flatMap((line) => ["--change", line]);
    const id = (await this.#docker("commit", ...changes, box, `${this.#kind.name}:new`)).trim();
    await this.#docker("rm", box);
    if (this.#registry) await this.#push(id, release, this.#registry.address);
    if (!this.#registry || release === "first") await this.#docker("tag", id, this.#image(release));
    await this.#docker("rmi", `${this.#kind.name}:new`);
  }

  /** The release that a visitor gets, or undefined if the app does not work. */
  async visit(): Promise<string | undefined> {
    const { code, stdout, stderr } = await this.#host.try(this.#kind.visit);
    if (code !== 0) this.lastFailure = `${new Date().toISOString()} ${stderr.trim()}`;
    return code === 0 && stdout.trim() || undefined;
  }

  async untilServes(release: Release): Promise<void> {
    const serves = async () => await this.visit() === release;
    await until(`${this.#kind.name} serves its ${release} release`, serves, START_MS, 250);
  }

  #image(release: Release, registry = this.#registryName()): string {
    const { name, isPinned } = this.#kind;
    return `${registry ? `${registry}/` : ""}${name}:${isPinned ? TAGS[release] : "latest"}`;
  }

  /** Pi-hole's image comes from a name that only Pi-hole resolves. */
  #registryName(): string | undefined {
    const address = this.#registry?.address;
    return this.#kind === APP_KINDS["Pi-hole"] ? address?.replace(/[^:]+/, REGISTRY_NAME) : address;
  }

  async #writeProject(release: Release): Promise<void> {
    const services = this.#kind.services(this.#image(release), this.#host.address);
    const hasVolume = JSON.stringify(services).includes('"data:/data"');
    await this.#host.writeProject(this.folder, {
      services,
      ...hasVolume && { volumes: { data: {} } },
    });
  }

  async #logIn(): Promise<void> {
    if (!this.#registry) return;
    const settings = JSON.parse(await this.#host.read(DOCKER_SETTINGS));
    for (const registry of [this.#registry.address, this.#registryName()!]) {
      settings.auths = { ...settings.auths, [registry]: { auth: btoa(`${USER}:${PASSWORD}`) } };
    }
    await this.#host.write(DOCKER_SETTINGS, JSON.stringify(settings));
  }

  /** Pushes by the registry's address, because its name may not resolve now. Changes no tag here. */
  async #push(id: string, release: Release, address: string): Promise<void> {
    await this.#host.sh(`image=${this.#image(release, address)}
old=$(docker images -q --no-trunc $image)
[ -z "$old" ] || docker tag "$old" kept:old
docker tag ${id} $image; docker push -q $image; docker rmi $image
[ -z "$old" ] || { docker tag kept:old $image; docker rmi kept:old; }`);
  }

  #docker(...args: string[]): Promise<string> {
    return this.#host.must(["docker", ...args]);
  }

  async #build(lines: readonly string[], image: string): Promise<void> {
    const { name, base } = this.#kind;
    await this.#host.write(`${this.folder}/base/Dockerfile`, `FROM ${base}\nWORKDIR /www\n`);
    await this.#host.write(`${this.folder}/Dockerfile`, `FROM ${name}-base\n${lines.join("\n")}\n`);
    const script = `docker build -q -t ${name}-base base; docker build -q -t ${image} .`;
    await this.#host.sh(script, { cwd: this.folder });
  }
}
