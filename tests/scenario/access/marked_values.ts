/**
 * A cluster with a marker in every kind of value. A marker is `zq`, its owner and its kind, such as
 * `zqshopcommand`. The owners are the stacks `shop` and `bank`, and `lone`, which is outside stacks.
 */
import assert from "node:assert/strict";
import { realRandom } from "@/src/adapters/host/real_clock.ts";
import { admit } from "@/src/api/access/admit.ts";
import { errorResponse } from "@/src/api/error_status.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";
import { createUi } from "@/src/api/ui/app.ts";
import { type UiRole, UiSessions } from "@/src/api/ui/sessions.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { Group } from "@/src/base/group.ts";
import { silentLogger } from "@/src/base/log.ts";
import { auditRefusal } from "@/src/core/control/audit.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { logins } from "@/src/features/accounts/handlers/log_in.ts";
import { newsOf } from "@/src/features/history/core/news.ts";
import { record } from "@/src/features/history/core/record.ts";
import type { News } from "@/src/features/history/model/happening.ts";
import { Notifier } from "@/src/features/notifications/notifier.leader.ts";
import type { Person } from "@/src/model/access/person.ts";
import { schemasOf, tablesIn } from "@/src/model/objects.ts";
import type { StackProject } from "@/src/model/stacks/stack_project.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { CliCluster } from "../../support/cli_cluster.ts";
import { noSignOn } from "../../support/fake_access.ts";
import { ManualClock } from "../../support/manual_clock.ts";

export type App = (request: Request) => Promise<Response>;

export const ACCOUNTS = {
  administrator: { Role: "administrator" },
  "deployer-of-all": { Role: "deployer", Stacks: ["*"] },
  "deployer-of-shop": { Role: "deployer", Stacks: ["shop"] },
  maintainer: { Role: "maintainer" },
  "maintainer-of-shop": { Role: "maintainer", Stacks: ["shop"] },
  viewer: { Role: "viewer" },
} as const;
export type Account = keyof typeof ACCOUNTS;

const ROUTES = fleetRoutes(FEATURES);
const ALERTS_MS = 10 * 60_000;
const PASSWORD = "four random words";
const DIGEST = `sha256:${"a".repeat(64)}`;
const ENGINE_PATH = /^(\/v1\.\d+)?\/(containers|images|distribution|volumes)\b/;

/** The markers in a text, also those in Base64. */
export function markersIn(text: string): string[] {
  const decoded = (text.match(/[A-Za-z0-9+/]{12,}={0,2}/g) ?? [])
    .filter((word) => word.length % 4 === 0).map(atob);
  const found = [text, ...decoded].join(" ").match(/zq(shop|bank|lone)[a-z]+/g);
  return [...new Set(found)];
}

/** Only administrators may deploy these, so `shop` has none. */
const hostSettings = (marker: (kind: string) => string) => ({
  service: `    logging: { driver: splunk, options: { splunk-token: ${marker("logoption")} } }
    annotations: { note: ${marker("annotation")} }
    volumes: ["share:/share"]`,
  top: `volumes:
  share: { driver_opts: { type: cifs, device: //nas/share, o: "password=${marker("share")}" } }`,
});

/** A project's files. `version` ends each marker, so that a plan has a change of each kind. */
export function projectOf(stack: string, version: number): { File: string; Project: StackProject } {
  const marker = (kind: string) => `zq${stack}${kind}${version}`;
  const host = stack === "bank" ? hostSettings(marker) : { service: "", top: "" };
  const File = `# ${marker("comment")}
x-fleet-rules: compose
services:
  web:
    image: nginx:1@${DIGEST}
    entrypoint: [serve, "\${ENTRYPOINT}"]
    command: ["--login", "\${COMMAND}"]
    environment: { FROM_DOT_ENV: "\${VARIABLE}", WRITTEN: ${
    marker("written")
  }, MARKED: "\${MARKED}" }
    env_file: web.conf
    healthcheck: { test: "ping -a \${HEALTH}" }
    labels: { widget.login: "\${LABEL}", fleet.backup.before: "dump \${BACKUP}" }
    post_start: [{ command: "setup \${HOOK}" }]
    x-domains: [${stack}.example.com]
    deploy:
      labels:
        widget.login: "\${SERVICELABEL}"
        fleet.domain.logins: "ann:$$2y$$05$$${marker("login").padEnd(53, "0")}"
    configs: [site]
    secrets: [key]
${host.service}
configs: { site: { content: "\${CONFIG}" } }
secrets: { key: { environment: KEY } }
${host.top}
`;
  const plain = "entrypoint command variable health label backup hook servicelabel config";
  const Variables = [
    ...plain.split(" ").map((kind) => ({ Name: kind.toUpperCase(), Value: marker(kind) })),
    { Name: "MARKED", Value: marker("marked"), Secret: true },
    { Name: "KEY", Value: marker("secret"), Secret: true },
  ];
  const Files = [{ Name: "web.conf", Value: `FROM_FILE=${marker("envfile")}` }];
  return { File, Project: { Variables, Files } };
}

/** The files of a fourth version of `shop`, in the working directory of the command line. */
export function shopFolder(): Record<string, string> {
  const { File, Project } = projectOf("shop", 4);
  // In a `.env`, nothing is marked. The cluster still knows the variable as secret.
  const dotEnv = Project.Variables.map(({ Name, Value }) => `${Name}=${Value}\n`).join("");
  const files = {
    "compose.yaml": `name: shop\n${File}`,
    ".env": dotEnv,
    "web.conf": Project.Files[0]!.Value!,
  };
  const inFolder = Object.entries(files).map(([name, text]) => [`/work/${name}`, text]);
  return { ...files, ...Object.fromEntries(inFolder) };
}

/** The engine has a container of each owner. It repeats their values as a real one does. */
function engineAnswer(path: string): Response | unknown {
  const containers = ["shop", "bank", "lone"].map((owner) => ({
    Id: `${owner}-container`,
    Names: [`/${owner}-web-1`],
    Command: `serve zq${owner}command`,
    Labels: { login: `zq${owner}label`, ...(owner !== "lone" && { [STACK_LABEL]: owner }) },
    Config: { Env: [`A=zq${owner}variable`] },
    exec: `exec_start: ping zq${owner}marked`,
  }));
  if (path === "/events") {
    const events = containers.flatMap(({ Id, Labels, exec }) =>
      ["start", exec].map((Action) => {
        const Actor = { ID: Id, Attributes: { ...Labels, name: Id } };
        return `${JSON.stringify({ Type: "container", Action, Actor, time: 1, timeNano: 1 })}\n`;
      })
    );
    return new Response(events.join(""));
  }
  const shown = containers.map(({ exec: _, ...container }) => container);
  if (path === "/containers/json") return shown;
  return shown.find(({ Id }) => path === `/containers/${Id}/json`);
}

/** The node has nothing to report. */
function nodeAnswer(path: string) {
  const answer = /^(proxy-access|saved-logs)/.test(path) ? [] : { Result: [] };
  const body = new Response(`${JSON.stringify(answer)}\n`).body!;
  return answerConnection({ status: 200, contentType: "text/plain", body });
}

export class MarkedCluster implements AsyncDisposable {
  readonly cli: CliCluster;
  readonly ui: ReturnType<typeof createUi>;
  readonly #sessions: UiSessions;
  readonly #apps = new Map<string, App>();
  #saved: readonly (readonly [ReturnType<typeof tablesIn>[number], readonly { ID: string }[]])[] =
    [];
  #savedIndex = 0;
  #request = new AbortController();
  /** The account that sends the requests of commands; without one, the node's socket. */
  account: Account | undefined;
  /** Sees each request of a command first, and can answer it. */
  intercept: () => Response | undefined = () => undefined;

  private constructor(socket: string) {
    this.cli = new CliCluster({
      socket,
      engine: engineAnswer,
      answer: ({ method, path }) => this.intercept() ?? this.#refusalOfFront(method, path),
      backend: {
        build: { version: "1.2.3", commit: "", buildKind: "", denoVersion: "" },
        exchange: ({ path }) => Promise.resolve(nodeAnswer(path)),
      },
    });
    const clock = new ManualClock();
    const { backend, passwords } = this.cli.api;
    const { watch } = backend;
    backend.watch = (...listener) => {
      this.#request.abort();
      return watch(...listener);
    };
    this.#sessions = new UiSessions(clock, realRandom);
    this.ui = createUi({
      features: FEATURES,
      backend,
      sessions: this.#sessions,
      clock,
      random: realRandom,
      secure: false,
      asset: () => undefined,
      api: this.#appOf.bind(this),
      logins: logins(passwords, noSignOn),
      upgrade: () => new Response() as never,
    });
  }

  static async start(socket: string): Promise<MarkedCluster> {
    const cluster = new MarkedCluster(socket);
    await cluster.#fill();
    return cluster;
  }

  /** The API as a client with the account's certificate gets it, the engine's routes included. */
  apiOf(account: Account): App {
    return this.#withoutWaiting(async (request) => {
      const { pathname } = new URL(request.url);
      const app = await this.#admit(account, request.method, pathname).catch(errorResponse);
      if (app instanceof Response) return app;
      const ofEngine = ENGINE_PATH.test(pathname) && engineAnswer(pathname);
      return ofEngine ? Response.json(ofEngine) : await app(request);
    });
  }

  /** The dashboard's server, after a login with an account or with a link of `fleet ui`. */
  async pageOf(user: Account | UiRole): Promise<App> {
    const proof = user === "operator" || user === "read-only"
      ? { link: this.#sessions.createLink(user, "root") }
      : { name: user, password: PASSWORD };
    const page = { origin: "http://fleet", host: "fleet", "content-type": "application/json" };
    const init = { method: "POST", headers: page, body: JSON.stringify(proof) };
    const login = await this.ui.fetch(new Request("http://fleet/session", init));
    const cookie = login.headers.get("set-cookie")!.split(";")[0]!;
    const headers = { ...page, cookie, "x-fleet-csrf": (await login.json()).csrf };
    this.#save();
    return this.#withoutWaiting((request) => this.ui.fetch(new Request(request, { headers })));
  }

  /** Lets every task fail, and returns the alerts that the leader sends to a webhook. */
  async alerts(): Promise<string> {
    const { store, write } = this.cli.api;
    await this.#post("/fleet/channels", { Name: "a", Kind: "webhook", URL: "https://a.example" });
    write(failTasks);
    const sent: string[] = [];
    const group = new Group();
    const clock = new ManualClock(Date.now());
    new Notifier({
      group,
      store,
      clock,
      writer: { write: (change: never) => Promise.resolve(write(change)) } as never,
      logger: silentLogger,
      nodeId: "node1",
      ask: () => Promise.reject(new Error("the node has no log")),
      managers: () => ({ managers: [{ nodeId: "node1", reachable: true }] }) as never,
      send: (_spec, message) => Promise.resolve(void sent.push(JSON.stringify(message))),
    }).start();
    await clock.advance(ALERTS_MS);
    await group.stop();
    return sent.join("\n");
  }

  /** Takes back what a request or a command has changed. */
  reset(): void {
    const { store, write } = this.cli.api;
    if (store.index === this.#savedIndex) return;
    write((tx) => {
      for (const [table, objects] of this.#saved) {
        const kept = new Set(objects);
        for (const object of [...store.all(table)]) {
          if (!kept.has(object)) tx.remove(table, object.ID);
        }
      }
    });
    const missing = this.#saved.flatMap(([table, objects]) =>
      objects.filter(({ ID }) => !store.get(table, ID))
        .map((object) => ({ op: "create", table, object }))
    );
    if (missing.length > 0) store.apply(store.index + 1, missing as never);
    this.#save();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.ui.close();
    await this.cli[Symbol.asyncDispose]();
  }

  /** Ends a request as soon as it waits for a change of the store, because none would come. */
  #withoutWaiting(app: App): App {
    return (request) => {
      this.#request = new AbortController();
      return app(new Request(request, { signal: this.#request.signal }));
    };
  }

  #save(): void {
    const { store } = this.cli.api;
    this.#saved = tablesIn(schemasOf(FEATURES)).map((table) => [table, [...store.all(table)]]);
    this.#savedIndex = store.index;
  }

  /** Keeps each person's API, as an agent does. A new one costs as much as 30 requests. */
  #appOf(user: string, person?: Person): App {
    const key = JSON.stringify([user, person]);
    if (!this.#apps.has(key)) this.#apps.set(key, this.cli.api.appOf(user, person));
    return this.#apps.get(key)!;
  }

  #admit(name: Account, method: string, target: string): Promise<App> {
    const { backend } = this.cli.api;
    const options = { backend, routes: ROUTES, api: this.#appOf.bind(this), name, proven() {} };
    return admit(options, { method, target, version: "1.1", headers: [], length: 0 });
  }

  async #refusalOfFront(method: string, path: string): Promise<Response | undefined> {
    if (!this.account) return undefined;
    const app = await this.#admit(this.account, method, path).catch(errorResponse);
    if (app instanceof Response) return app;
    this.cli.app = this.#withoutWaiting(app);
    return undefined;
  }

  async #send(method: string, path: string, body?: unknown): Promise<Response> {
    const init = { method, ...(body !== undefined && { body: JSON.stringify(body) }) };
    const headers = { "content-type": "application/json" };
    return await this.cli.api.app(new Request(`http://fleet${path}`, { ...init, headers }));
  }

  async #post(path: string, body: unknown) {
    const response = await this.#send("POST", path, body);
    const text = await response.text();
    assert.ok(response.ok, `${path}: ${text}`);
    return JSON.parse(text || "null");
  }

  async #fill(): Promise<void> {
    const { store, write } = this.cli.api;
    const news: News[] = [];
    const stopWatching = store.onApply((changes) => news.push(...newsOf(changes, store, 0)));
    for (const [Name, rights] of Object.entries(ACCOUNTS)) {
      await this.#post("/fleet/users", { Name, Password: PASSWORD, ...rights });
    }
    await this.#addLoneObjects();
    await this.#addRefusal();
    await this.#post("/fleet/repos", { Name: "home", URL: "https://git.example.com/home.git" });
    for (const stack of ["shop", "bank"]) await this.#addStack(stack);
    write(addHookOutput);
    write(addDefaultLogDriver);
    stopWatching();
    store.apply(store.index + 1, record(store, { fresh: news, doubtful: [] }));
    this.#save();
  }

  async #addLoneObjects(): Promise<void> {
    const ContainerSpec = { Image: "nginx:1", Env: ["A=zqlonevariable"], Args: ["zqlonecommand"] };
    await this.#post("/services/create", { Name: "lone", TaskTemplate: { ContainerSpec } });
    await this.#post("/configs/create", { Name: "lone", Data: btoa("zqloneconfig") });
    await this.#post("/secrets/create", { Name: "lone", Data: btoa("zqlonesecret") });
  }

  /** The audit log keeps a refusal that quotes a variable. Only a real leader writes one itself. */
  async #addRefusal(): Promise<void> {
    const ContainerSpec = { Image: "nginx:1", Env: ["A={{.zqlonerefused}}"] };
    const spec = { Name: "bad", TaskTemplate: { ContainerSpec } };
    const { message } = await (await this.#send("POST", "/services/create", spec)).json();
    assert.match(message, /zqlonerefused/);
    this.cli.api.write((tx) => {
      const context = { tx, nowMs: tx.nowMs, newId: () => "refusal1" } as ControlContext;
      auditRefusal(context, "service.create", { spec }, { actor: "root", via: "node1" }, message);
    });
  }

  /** Records a failed build, deploys two versions, and lets a fourth version wait in Git. */
  async #addStack(stack: string): Promise<void> {
    const path = `/fleet/stacks/${stack}`;
    const request = (version: number) => ({ ...projectOf(stack, version), Resolve: "never" });
    const File = `services: {} # zq${stack}comment`;
    await this.#post(`${path}/aborted`, { File, Reason: `zq${stack}aborted` });
    for (const version of [2, 3]) {
      const log = { Output: `zq${stack}build`, Warnings: [`zq${stack}warning`] };
      await this.#post(`${path}/deploy`, { ...request(version), ...log });
      this.cli.finish(stack, version);
    }
    const { Plan } = await this.#post(`${path}/deploy`, { ...request(4), DryRun: true });
    this.cli.api.write((tx) => {
      const repo = tx.byName("repo", "home")!;
      const waiting = { Name: stack, Waiting: Plan.Changes, Changed: Plan.Changes };
      tx.update("repo", { ...repo, Stacks: [...repo.Stacks, waiting] });
    });
  }
}

function addHookOutput(tx: Transaction): void {
  for (const task of [...tx.all("task")]) {
    const owner = task.ServiceAnnotations?.Labels?.[STACK_LABEL] ?? "lone";
    const HookOutput = { post_start: `zq${owner}hookoutput` };
    tx.update("task", { ...task, Status: { ...task.Status, HookOutput } });
  }
}

function failTasks(tx: Transaction): void {
  for (const task of [...tx.all("task")]) {
    const Status = { ...task.Status, State: "failed", Err: "post_start failed" } as const;
    tx.update("task", { ...task, Status });
  }
}

function addDefaultLogDriver(tx: Transaction): void {
  const cluster = tx.get("cluster", "cluster1")!;
  const LogDriver = { Name: "splunk", Options: { "splunk-token": "zqlonelogoption" } };
  tx.update("cluster", { ...cluster, Spec: { ...cluster.Spec, TaskDefaults: { LogDriver } } });
}
