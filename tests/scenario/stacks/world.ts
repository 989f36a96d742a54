/** A cluster of one node in memory, with the command line, the dashboard's requests and Git. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { dirname } from "node:path";
import { runCli } from "@/cli/main.ts";
import { FakeEnvironment } from "@/cli/testing/fake_environment.ts";
import { accessOf, examinePath } from "@/src/adapters/host/project_files.ts";
import type { Backend } from "@/src/api/backend.ts";
import { FleetError } from "@/src/base/errors.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { performAudited } from "@/src/core/control/audit.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import { Transaction } from "@/src/core/store/transaction.ts";
import type { Host } from "@/src/features/node_part.ts";
import { OwnRepos } from "@/src/features/repos/wiring/tools.ts";
import { advance } from "@/src/features/stacks/deploy/core/deployment_step.ts";
import { historyOf } from "@/src/features/stacks/versions/core/history.ts";
import type { DeployAnswer, DeployRequest } from "@/src/features/stacks/request/request.model.ts";
import type { DetachedMount } from "@/src/features/stacks/project_files/model/stale_files.ts";
import { namesByFleet } from "@/src/model/data/replica_volumes.ts";
import { declaresVolume } from "@/src/model/data/declared_volumes.ts";
import type { Stranger } from "@/src/model/data/stranger.ts";
import type { NodeData } from "@/src/model/data/volume.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { StackProject } from "@/src/model/stacks/stack_project.ts";
import { decodeChanges, encodeChanges } from "../../support/codec.ts";
import { api } from "../cluster_api.ts";
import { FakeImages } from "./fake_images.ts";
import { findProjects } from "@/src/features/stacks/takeover/compose_projects.adapters.ts";
import { FakeEngine } from "../../support/fake_engine.ts";
import {
  advanceOperations,
  openOperations,
} from "@/src/features/stacks/operations/core/records.ts";
import { readContent } from "@/src/features/stacks/project_files/adapters/read_content.ts";
import { FILE_CALLS } from "@/src/features/stacks/project_files/model/file_calls.ts";
import { decodeArgs } from "@/src/model/calls/node_call.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { putDeployment } from "@/src/features/stacks/records/core/deployment_job.ts";

export type Files = Readonly<Record<string, string>>;

export const STACK = "/fleet/stacks/shop";

/** The people who have accounts. Any other name has all rights. */
const PEOPLE: Readonly<Record<string, Person>> = {
  dora: { id: "dora", name: "dora", role: "deployer", stacks: ["shop*"] },
  sam: { id: "sam", name: "sam", role: "deployer", stacks: ["shop"] },
  eve: { id: "eve", name: "eve", role: "deployer", stacks: ["shop-eu"] },
  vera: { id: "vera", name: "vera", role: "viewer" },
};

interface Place {
  /** The working directory, below the world's folder. */
  readonly at?: string;
  readonly as?: string;
  /** Whether the project is on a machine outside the cluster. */
  readonly remote?: boolean;
  readonly variables?: Files;
  /** What the person types on a terminal. Without it, there is none. */
  readonly types?: string;
  readonly edit?: (text: string) => string;
  /** Gets the arguments of each program that the command runs, and returns its output. */
  readonly program?: (args: readonly string[]) => string;
  /** The person types Ctrl-C once the command has printed this. */
  readonly leavesAt?: RegExp;
}

/** The command line's environment with real files. */
class InFolder extends FakeEnvironment {
  folder = "";
  override cwd = () => this.folder;
  override readFile = (path: string) =>
    Deno.readFile(path.startsWith("/") ? path : `${this.folder}/${path}`).catch(() => {
      throw new FleetError("not-found", `no such file: ${path}`);
    });
  override replaceFile = (path: string, bytes: Uint8Array) => Deno.writeFile(path, bytes);
  override exists = (path: string) => Deno.stat(path).then(() => true, () => false);
  examinePath = (path: string, packs: boolean, hollow?: readonly string[]) =>
    examinePath(path, packs ? Deno.readFile : undefined, hollow);
  override newEntries = () => import("@/src/adapters/host/new_entries.ts");
  accessOf = accessOf;
  createFolder = (path: string) => Deno.mkdir(path, { recursive: true });
}

/** No task runs here. Every deployment converges at once, and its data counts as used. */
export class World implements AsyncDisposable {
  readonly root = Deno.realPathSync(Deno.makeTempDirSync());
  readonly images = new FakeImages();
  /** The volumes that the node's engine has, and that no task has used. */
  readonly volumes: string[] = [];
  /** With `hasDisk`, the node's data and its containers outside fleet. */
  readonly disk = new Map<string, NodeData>();
  readonly kept: { name: string; time: string; reason: string }[] = [];
  readonly users: Stranger[] = [];
  /** The mounts that are not the files at their paths, as the node reports them. */
  readonly detached: DetachedMount[] = [];
  /** Has the containers of Docker Compose. */
  readonly engine = new FakeEngine();
  /** What the node answers when it is asked about its proxy's logins and allowed addresses. */
  proxyAccess: () => unknown = () => [];
  /** The node's answers to further calls, by their names. */
  readonly answers = new Map<string, unknown>();
  isSilent = false;
  /** Whether the cluster's store of images has no room. */
  isFull = false;
  /** What other nodes answer when they are asked for an image. */
  otherImage = "nowhere";
  /** The methods and paths that commands have requested. */
  readonly requests: string[] = [];
  /** Runs before each control call. It may throw, as the loss of the leader would. */
  beforeCall: (method: string) => void | Promise<void> = () => {};
  #nowMs = Date.UTC(2026, 0, 1);
  #ids = 0;
  readonly #servers = new Map<string, Deno.HttpServer>();
  readonly #apps = new Map<string, (request: Request) => Promise<Response>>();
  readonly #api = api({
    answer: (target, { method }) =>
      method === "DELETE" && this.disk.delete(target.split("/volumes/")[1] ?? "")
        ? new Response(null, { status: 204 })
        : this.images.answer(target),
    publicImages: {
      lookUp: () => Promise.resolve(undefined),
      share: () => Promise.resolve(false),
      isMovedTag: (tag, id) => this.images.moved === `${tag}@${id}`,
      keep: (id, as) => this.#keep(id, as),
      keepLater: (id) => Promise.resolve(void this.images.pending.add(id)),
    },
    backend: {
      call: (...given) => this.#call(...given),
      exchange: async ({ path }) => {
        if (this.isSilent) throw new FleetError("unavailable", "no answer");
        const Result = await this.#answer(new URL(`http://h1/${path}`));
        const inLines = path.startsWith("usage") ? Result : { Result };
        const answer = path === "proxy-access" ? this.proxyAccess() : inLines;
        const body = new Response(`${JSON.stringify(answer)}\n`).body!;
        return answerConnection({ status: 200, contentType: "text/plain", body });
      },
    },
  });
  readonly store = this.#api.store;
  readonly backend = this.#api.backend;

  constructor({ hasDisk = false } = {}) {
    this.change((tx) => {
      const node = tx.get("node", "node1")!;
      const disk = hasDisk && { Volumes: {} };
      const own = { Hostname: "h1", Resources: { MemoryBytes: 2 ** 30 } };
      const Description = { ...own, Levels: OWN_LEVELS, Images: {}, ...disk };
      tx.update("node", { ...node, Description, Status: { State: "ready", Addr: "10.0.0.1" } });
    });
  }

  put(name: string): void {
    this.disk.set(name, { name, isShared: false, isEmpty: false, birth: `b${++this.#ids}` });
  }

  /** The digest of a stored image is its id in the engine. */
  async #keep(Digest: string, { name: Name, tag: Tag }: { name: string; tag: string }) {
    if (this.isFull) throw new FleetError("unavailable", "no room");
    const MediaType = "application/vnd.oci.image.manifest.v1+json";
    const image = { Name, Tag, Digest, MediaType, Size: 1, Blobs: [{ Digest, Size: 1 }] };
    await this.#call("image.put", { image: { ...image, Manifests: [] }, nodeId: "node1" });
    this.images.name(Digest, `127.0.0.1:2378/${Name}@${Digest}`);
    return Digest;
  }

  #answer({ pathname, searchParams }: URL): unknown {
    if (this.answers.has(pathname.slice(1))) return this.answers.get(pathname.slice(1));
    if (pathname === "/find-image") {
      const isKnown = this.otherImage === "here" || searchParams.get("asksRegistry") === "true";
      return isKnown ? this.otherImage : "nowhere";
    }
    if (pathname === "/volume-remove") return this.disk.delete(searchParams.get("name")!);
    if (pathname === "/kept-trees") return { Trees: this.kept };
    if (pathname === "/detached-mounts") return this.detached;
    if (pathname === "/project-content") {
      return readContent(decodeArgs(FILE_CALLS["project-content"], searchParams));
    }
    if (pathname === "/data-users") return this.users;
    if (pathname === "/compose-projects") {
      return findProjects(this.engine, new AbortController().signal);
    }
    const unused = this.volumes.map((name) => ({ name, isShared: false, isEmpty: true }));
    return [...unused, ...this.disk.values()];
  }

  /** Makes one entry of the log, within its real limit. */
  change<T>(write: (tx: Transaction) => T): T {
    const tx = new Transaction(this.store, this.#nowMs += 1_000);
    const result = write(tx);
    const changes = tx.changes();
    if (changes.length > 0) {
      this.store.apply(this.store.index + 1, decodeChanges(encodeChanges(changes)));
    }
    return result;
  }

  #call: Backend["call"] = async (method, args, _signal, actor = "") => {
    await this.beforeCall(method);
    const newId = () => `of${String(++this.#ids).padStart(23, "0")}`;
    const result = this.change((tx) => {
      const context = { tx, nowMs: tx.nowMs, newId, managers: [] } as unknown as ControlContext;
      return performAudited(context, method, args, { actor, via: "node1" });
    });
    while (openOperations(this.store).length > 0) {
      await Promise.resolve();
      this.change((tx) => {
        for (const one of openOperations(tx)) {
          tx.update("job", {
            ...one,
            Services: one.Services.map(({ Goal: _, ...rest }) => rest),
          });
        }
        advanceOperations({ tx, newId });
      });
    }
    if (/^(stack|service|clone)\./.test(method)) {
      for (const name of this.change(settle)) if (!this.disk.has(name)) this.put(name);
    }
    return result;
  };

  /** Writes files into a folder below the world's. */
  write(files: Files, at = "shop"): void {
    for (const [name, text] of Object.entries(files)) {
      const path = `${this.root}/${at}/${name}`;
      Deno.mkdirSync(dirname(path), { recursive: true });
      Deno.writeTextFileSync(path, text);
    }
  }

  /** Runs a command line. `text` has all its output. */
  async run(line: string, { at = "shop", as = "root", remote, types, ...more }: Place = {}) {
    const TUNNEL = `unix://${this.#socket(as)}`;
    const variables = { FLEET_HOST: remote ? "ssh://h1" : TUNNEL, TUNNEL, ...more.variables };
    const env = new InFolder({ ...more, variables, ...(types && { stdin: types, isTTY: true }) });
    env.folder = `${this.root}/${at}`;
    const running = runCli(line.split(" "), env);
    const { leavesAt } = more;
    if (leavesAt) {
      await until(`${leavesAt} is printed`, () => leavesAt.test(env.out.text + env.err.text));
      env.interrupt();
    }
    const code = await running;
    return { code, text: env.out.text + env.err.text };
  }

  /** Returns the output of a command line that must succeed. */
  async fleet(line: string, place?: Place): Promise<string> {
    const { code, text } = await this.run(line, place);
    assert.equal(code, 0, `fleet ${line}: ${text}`);
    return text;
  }

  /** Returns the output of a command line that must fail and store nothing. */
  async refused(line: string, place?: Place): Promise<string> {
    const before = this.state();
    const { code, text } = await this.run(line, place);
    assert.notEqual(code, 0, `fleet ${line}: ${text}`);
    assert.deepEqual(this.state(), before, text);
    return text;
  }

  /** @throws the message of a refusal */
  // deno-lint-ignore no-explicit-any
  async ask<T = any>(method: string, path: string, body?: unknown, as = "root"): Promise<T> {
    const headers = { "content-type": "application/json" };
    const init = { method, ...(body !== undefined && { headers, body: JSON.stringify(body) }) };
    const response = await this.#app(as)(new Request(`http://h1${path}`, init));
    const answer = JSON.parse(await response.text() || "null");
    if (!response.ok) throw new Error(answer.message);
    return answer;
  }

  /** Sends a request as Docker's client, and returns the warnings. */
  async postAsDocker(path: string, body: unknown): Promise<string> {
    const headers = { "content-type": "application/json", "user-agent": "Docker-Client/28.0.0" };
    const init = { method: "POST", headers, body: JSON.stringify(body) };
    const response = await this.#app("root")(new Request(`http://h1${path}`, init));
    const { message, Warnings } = await response.json();
    if (!response.ok) throw new Error(message);
    return Warnings?.join("\n") ?? "";
  }

  deploy(request: DeployRequest, as?: string): Promise<DeployAnswer> {
    return this.ask("POST", `${STACK}/deploy`, request, as);
  }

  /** What the dashboard's editor shows of a version, and sends back. */
  async editor(From?: number, as?: string): Promise<DeployRequest & { Project: StackProject }> {
    const path = `${STACK}/versions/${From ?? "latest"}`;
    const { File } = await this.ask("GET", path, undefined, as);
    const Project = await this.ask("GET", `${path}/project`, undefined, as);
    return { File, Project, ...(From && { From }) };
  }

  /** Deploys a new checkout with these files, as the leader does for a commit. */
  async commit(files: Files): Promise<void> {
    await Deno.remove(`${this.root}/repos/r`, { recursive: true }).catch(() => {});
    this.write(files, "repos/r");
    const host = {
      options: { dataDir: this.root, socket: this.#socket("root") },
      env: {},
      api: (user: string) => this.#app(user),
    };
    const { signal: leading } = new AbortController();
    const job = {
      ...{ access: { id: "r", url: "", secrets: {} }, stack: { name: "shop", folder: "" } },
      ...{ leading, repo: "home", commit: "c1", prune: false, all: false },
    };
    const tools = new OwnRepos(host as unknown as Host);
    assert.equal(await tools.deploy(job, leading, () => {}), undefined);
  }

  /** Changes a service without its stack's file, as the dashboard's forms do. */
  async update(key: string, change: (spec: ServiceSpec) => ServiceSpec, as: string, query = "") {
    const { Spec, Version } = await this.ask("GET", `/services/shop_${key}`);
    const path = `/services/shop_${key}/update?version=${Version.Index}${query}`;
    await this.ask("POST", path, change(Spec), as);
  }

  async rotate(kind: "secret" | "config", name: string, text: string, as: string): Promise<void> {
    const { Version } = this.store.byName(kind, name)!;
    const path = `/fleet/${kind}s/${name}/rotate?version=${Version.Index}`;
    await this.ask("POST", path, { Data: btoa(text) }, as);
  }

  spec(key: string): ServiceSpec {
    return this.store.byName("service", `shop_${key}`)!.Spec;
  }

  container(key: string) {
    return this.spec(key).TaskTemplate!.ContainerSpec!;
  }

  mount(key: string, target: string) {
    return mountsOf(this.spec(key)).find(({ Target }) => Target === target);
  }

  /** Oldest first. */
  versions() {
    return historyOf(this.store, "shop").map(({ version }) => version).reverse();
  }

  services() {
    return [...this.store.all("service")];
  }

  /** All objects that a deployment can change. */
  state() {
    const tables = ["service", "network", "secret", "config", "stack", "version"] as const;
    return tables.map((table) => [...this.store.all(table)]);
  }

  #app(user: string) {
    if (!this.#apps.has(user)) this.#apps.set(user, this.#api.appOf(user, PEOPLE[user]));
    return this.#apps.get(user)!;
  }

  #socket(user: string): string {
    const path = `${this.root}/${user}.sock`;
    if (!this.#servers.has(user)) {
      const serve = (request: Request) => {
        const { pathname } = new URL(request.url);
        this.requests.push(`${request.method} ${pathname}`);
        // An agent passes this request on to its engine.
        if (pathname.endsWith("/version")) return Response.json({ Version: "28.0.0" });
        return this.#app(user)(request);
      };
      this.#servers.set(user, Deno.serve({ path, onListen() {} }, serve));
    }
    return path;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.#servers.values()) await server.shutdown();
    await Deno.remove(this.root, { recursive: true });
  }
}

/** Returns the names of the data that is new. */
function settle(tx: Transaction): string[] {
  for (const job of [...tx.all("deployment")]) {
    if (job.Step === "stop") advance(tx, job.ID);
    if (job.Step !== "judge") continue;
    const Services = job.Services.map((one) => ({ ...one, State: "ready" as const }));
    putDeployment(tx, { ...job, Services, Step: "done", Result: "converged" });
  }
  const [At, made] = [timeText(tx.nowMs), [] as string[]];
  for (const { Spec } of tx.all("service")) {
    for (const { Source: ID, ReadOnly } of mountsOf(Spec)) {
      if (!ID || ReadOnly || tx.get("volume", ID)) continue;
      const Stack = Spec.Labels?.[STACK_LABEL] ?? "shop";
      const Users = [{
        Slot: `${Spec.Name}.1`,
        At,
        Stack,
        Lasting: followsCompose(Spec.Labels),
        Owns: declaresVolume(Spec.TaskTemplate, Stack, ID),
        ...(namesByFleet(Spec.TaskTemplate).includes(ID) && { Unnamed: true }),
      }];
      tx.create("volume", { ID, Places: [{ NodeID: "node1", UsedAt: At, Filled: true, Users }] });
      made.push(ID);
    }
  }
  return made;
}
