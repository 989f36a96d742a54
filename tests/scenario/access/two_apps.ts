/**
 * A cluster with the app `blog`, and with other apps that have {@link MARK} in every kind of value:
 * in the store, in what their node reports, and in the engine. Messages of `blog` name them too.
 */
import assert from "node:assert/strict";
import { realRandom } from "@/src/adapters/host/real_clock.ts";
import { createUi } from "@/src/api/ui/app.ts";
import { UiSessions } from "@/src/api/ui/sessions.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { STACK_LABEL } from "@/src/core/stack/naming.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { logins } from "@/src/features/accounts/handlers/log_in.ts";
import type { Service } from "@/src/model/services/service.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { noSignOn } from "../../support/fake_access.ts";
import { makeTask } from "../../support/make_task.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { specOf, world } from "./accounts_world.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { putDeployment } from "@/src/features/stacks/records/core/deployment_job.ts";
import { putJob } from "@/src/core/control/jobs.ts";

export const MARK = "zq";
const PASSWORD = "four random words";
const AT = "2026-01-01T00:00:00Z";
const DIGEST = `sha256:${"a".repeat(64)}`;

export const BLOG = `services:
  web:
    image: nginx:1@${DIGEST}
    environment: [OWN=blog-value]
    ports: ["8080:80"]
    volumes: ["data:/data"]
    networks: [default, proxy]
    x-domains: [blog.example.com]
volumes: { data: {} }
networks: { proxy: { external: true } }
`;
const BANK = `# zq-comment
x-fleet-rules: compose
services:
  zqdb:
    image: zqimage:1@${DIGEST}
    command: [zq-command]
    container_name: zqcontainer
    environment: [ZQ_NAME=zq-value]
    labels: [zq-label=zq-label-value]
    ports: ["5432:5432"]
    volumes: ["zqdata:/zq-target", "/srv/zq folder:/zq-bind"]
    networks: { zqnet: {}, proxy: { aliases: [zqalias] } }
    secrets: [zqsecret]
    configs: [zqconfig]
    x-domains: [zq.example.com]
volumes: { zqdata: {} }
networks: { zqnet: {}, proxy: { external: true } }
secrets: { zqsecret: { external: true } }
configs: { zqconfig: { content: zq-config-content } }
`;

function engineAnswer(target: string): Response | undefined {
  const path = target.replace(/^\/v1\.\d+|\?.*/g, "");
  const event = (Type: string, Attributes: object) =>
    `${JSON.stringify({ Type, Action: "start", Actor: { ID: "c1", Attributes }, timeNano: 1 })}\n`;
  if (path === "/events") {
    return new Response([
      event("container", { name: "zqcontainer", [STACK_LABEL]: "zqbank" }),
      event("container", { name: "zq-plain" }),
      event("volume", { container: "zq-plain", [STACK_LABEL]: "blog" }),
      event("container", { name: "blog-web-1", [STACK_LABEL]: "blog" }),
    ].join(""));
  }
  const network = { Id: "e1", Name: "zq-local", Containers: { c1: { Name: "zq-plain" } } };
  if (path === "/networks") return Response.json([network]);
  if (/^\/networks\/(zq-local|e1)$/.test(path)) return Response.json(network);
  if (path === "/info") return Response.json({ ServerVersion: "28", Warnings: ["zq-warning"] });
  if (path.startsWith("/distribution/127.0.0.1")) return Response.json({ Descriptor: "zq-digest" });
  if (/^\/(containers|images|distribution|volumes)\b/.test(path)) {
    return Response.json({ message: "not found" }, { status: 404 });
  }
  return undefined;
}

function nodeAnswer(path: string, services: readonly Service[]): unknown {
  const [call = ""] = path.split("?");
  const saved = { Task: "zq-task", ServiceID: "gone", Tty: true, SavedMs: 1 };
  const answers: Record<string, unknown> = {
    "volume-sizes": {
      Volumes: ["blog_data", "zqbank_zqdata", "zq-unreported"].map((name) => ({ name, bytes: 1 })),
    },
    "kept-trees": {
      Trees: ["blog_data", "zqbank_zqdata"].map((name) => ({ name, time: "1", reason: "moved" })),
    },
    "saved-logs": path.includes("zq") ? [{ ...saved, Service: "zqbank_old", Stack: "zqbank" }] : [],
    "usage": {
      ...{ Cpu: 1, Memory: 1, Disk: 1, DiskTotal: 2 },
      Services: services.map(({ ID }) => ({ ID, Cpu: 1, Memory: 1 })),
    },
    "health": { Problem: "zq-health" },
  };
  const data = { name: "blog_data", isShared: false, isEmpty: false };
  return answers[call] ?? (call === "data" ? [data] : []);
}

/** Its limited accounts are `vic`, `max` and `dee`, one for each role, with the stack `blog`. */
export async function twoApps() {
  const clock = new ManualClock();
  const made = await world({
    answer: engineAnswer,
    leaderNow: () => clock.now(),
    backend: {
      build: { version: "0.7.0", commit: "", buildKind: "", denoVersion: "" },
      exchange({ path, taskId }) {
        const answer = nodeAnswer(path, [...made.store.all("service")]);
        const isLog = path.startsWith("logs") || /^saved-log\b(?!s)/.test(path);
        const text = isLog
          ? `${AT} ${taskId.startsWith("blog") ? "own" : MARK}-log\n`
          : `${
            JSON.stringify(/^(health|saved-logs|usage)\b/.test(path) ? answer : { Result: answer })
          }\n`;
        const body = new Response(text).body!;
        return Promise.resolve(answerConnection({ status: 200, contentType: "text/plain", body }));
      },
    },
  });
  const { root, write } = made;
  write(describeNode);
  await root("POST", "/networks/create", { Name: "proxy", Driver: "overlay", Labels: { zq: "" } });
  await root("POST", "/networks/create", { Name: "zq-lone-net", Driver: "overlay" });
  await root("POST", "/secrets/create", { Name: "zqsecret", Data: btoa("zq-secret") });
  await root("POST", "/services/create", specOf("zqlone", "", { Env: ["A=zq-lone-value"] }));
  await root("POST", "/fleet/repos", { Name: "zqrepo", URL: "https://git.example.com/zq.git" });
  await root("POST", "/fleet/repos", { Name: "both", URL: "https://git.example.com/both.git" });
  await root("POST", "/fleet/users", { Name: "zquser" });
  const Folder = { Path: "/srv/zqproject", Home: "/root" };
  const Project = { Variables: [{ Name: "ZQ", Value: "zq-variable" }], Files: [] };
  await root("POST", "/fleet/stacks/zqbank/deploy", {
    File: BANK,
    Folder,
    Project,
    Resolve: "never",
  });
  await root("POST", "/fleet/stacks/blog/deploy", { File: BLOG });
  for (const plant of [addTasks, addData, addRecords, mentionOthers]) write(plant);
  for (const [Name, Role] of [["vic", "viewer"], ["max", "maintainer"], ["dee", "deployer"]]) {
    const rights = { Role, Stacks: ["blog"] };
    await root("POST", "/fleet/users", { Name, Password: PASSWORD, ...rights });
  }
  await root("POST", "/fleet/users", {
    Name: "all",
    Password: PASSWORD,
    Role: "deployer",
    Stacks: ["*"],
  });
  const ui = createUi({
    features: FEATURES,
    backend: made.backend,
    sessions: new UiSessions(clock, realRandom),
    clock,
    random: realRandom,
    secure: false,
    asset: () => undefined,
    api: made.appOf,
    logins: logins(made.passwords, noSignOn),
    upgrade: () => assert.fail("a WebSocket was opened"),
  });
  /** Logs in, and returns a function that sends requests to the dashboard. */
  const browserOf = async (name: string) => {
    const page = { origin: "http://fleet", host: "fleet", "content-type": "application/json" };
    const body = JSON.stringify({ name, password: PASSWORD });
    const init = { method: "POST", headers: page, body };
    const login = await ui.fetch(new Request("http://fleet/session", init));
    const cookie = login.headers.get("set-cookie")!.split(";")[0]!;
    const headers = { ...page, cookie, "x-fleet-csrf": (await login.json()).csrf };
    return (path: string, more: RequestInit = {}) =>
      ui.fetch(new Request(`http://fleet${path}`, { headers, ...more }));
  };
  return { ...made, clock, ui, browserOf, [Symbol.dispose]: ui.close };
}

function describeNode(tx: Transaction): void {
  const node = tx.get("node", "node1")!;
  const Description = {
    Hostname: "h1",
    Levels: OWN_LEVELS,
    Resources: { NanoCPUs: 8e9, MemoryBytes: 2 ** 34 },
    Volumes: {},
    WebPortUser: "container zq-plain",
    Faults: { "engine-stopped": "zq-fault", "data-monitor": "zq-fault" },
    Overlay: {
      Problems: ["port 5432/tcp of service zqbank_zqdb is in use by zq-program", "zq-problem"],
      Scopes: [{ Kind: "port", Port: "5432/tcp", Service: "zqbank_zqdb" }, { Kind: "none" }],
      EngineNetworks: ["zq-local"],
    },
  } as const;
  tx.update("node", { ...node, Description, Status: { State: "ready", Addr: "10.0.0.1" } });
}

function addTasks(tx: Transaction): void {
  for (const { ID: ServiceID, Spec } of [...tx.all("service")]) {
    const Name = Spec.Name!;
    const Err = Name === "blog_web" ? "its port is in use by zqbank_zqdb.1.abc" : "zq-error";
    for (const State of ["running", "failed"] as const) {
      const ContainerStatus = { ContainerID: `${Name}${State}` };
      tx.create(
        "task",
        makeTask(`${Name}${State}`, {
          ServiceID,
          Spec: {
            ...Spec.TaskTemplate,
            ContainerSpec: { ...Spec.TaskTemplate?.ContainerSpec, TTY: true },
          },
          ServiceAnnotations: { Name, Labels: Spec.Labels ?? {} },
          DesiredState: State === "running" ? "running" : "shutdown",
          Status: { State, Timestamp: AT, Message: "", Err, ContainerStatus },
        }),
      );
    }
  }
  const { ServiceID: _, ServiceAnnotations: __, ...plain } = makeTask("plain1");
  const NetworksAttachments = [{ NetworkID: tx.byName("network", "proxy")!.ID }];
  const Spec = { Runtime: "attachment", NetworkAttachmentSpec: { ContainerID: "zq-id" } };
  tx.create("task", { ...plain, Name: "zq-plain", Spec, NetworksAttachments });
}

function addData(tx: Transaction): void {
  const bank = { Slot: "zqbank_zqdb.1", Stack: "zqbank", At: AT };
  const blog = { Slot: "blog_web.1", Stack: "blog", At: AT };
  const users = { "zqbank_zqdata": [bank], "/srv/zq folder": [bank], "blog_data": [bank, blog] };
  for (const [ID, Users] of Object.entries(users)) {
    const Problem = ID === "blog_data" ? "zqcontainer writes to /srv/zq folder" : "zq-problem";
    tx.create("volume", {
      ID,
      Places: [{ NodeID: "node1", UsedAt: AT, Filled: true, Users }],
      LastBackup: { ID: "b1", NodeID: "node1", At: AT, Problem },
    });
  }
  const LastBackup = { ID: "b2", At: AT, Problem: "zq-problem" };
  const Plan = { Schedule: "0 3 * * *", Since: AT };
  tx.create("backup", { ID: "zqbank", Plan, LastBackup, Exclude: ["zq-excluded"] });
  tx.create("backup", { ID: "*", Exclude: ["zq-excluded"] });
}

function addRecords(tx: Transaction): void {
  const blob = { Digest: DIGEST, Size: 1 };
  const image = { ...blob, MediaType: "x", Blobs: [], Manifests: [], Nodes: ["node1"] };
  tx.create("image", { ...image, ID: "image1", Name: "zqbank/zqdb", Tags: ["latest", "zq-tag"] });
  tx.create("image", { ...image, ID: "image2", Name: "blog/web", Tags: ["latest"] });
  const Failure = { Reason: "zq-failure", Since: AT };
  tx.create("tag", { ID: "zqimage:1", Digests: [], Versions: [], DueAt: AT, Failure });
  tx.create("update", { ID: "zqbank", Settings: {}, Images: { zqbank_zqdb: "zqimage" } });
  tx.create("certificate", { ID: "c1", Spec: { Name: "zq.example.com" }, Problem: "zq-problem" });
  tx.create("happening", { ID: "h1", At: AT, Kind: "crashed", Apps: ["zqbank"], Reason: "zq-why" });
  const Apps = ["blog", "zqbank", "zqlone"];
  tx.create("happening", { ID: "h2", At: AT, Kind: "node-lost", Apps, Node: "h1" });
  for (const repo of [...tx.all("repo")]) {
    const bank = { Name: "zqbank", Folder: "zq", Problem: "zq-problem", Waiting: ["zq-line"] };
    const Stacks = repo.Spec.Name === "both" ? [bank, { Name: "blog" }] : [bank];
    tx.update("repo", { ...repo, Stacks });
  }
  const { ID } = tx.byName("service", "zqbank_zqdb")!;
  const Rebalances = [{ ID: "rebalance1", ServiceID: ID, CreatedAt: AT }];
  tx.update("cluster", { ...tx.get("cluster", "cluster1")!, Rebalances });
  tx.update("version", { ...tx.get("version", "zqbank.1")!, Author: "zquser" });
  putJob(tx, {
    ...{ ID: "operation1", Kind: "stop", Actor: "zquser", Via: "node1", Result: "done" },
    Services: [{ ID, Name: "zqbank_zqdb", Needs: [], State: "done" }],
    Warnings: ["zq-warning"],
  });
}

function mentionOthers(tx: Transaction): void {
  const Warnings = [
    "https://zq.example.com/x is of the stack zqbank, as zqbank-zqdb-1 and zqlone.",
  ];
  tx.update("version", { ...tx.get("version", "blog.1")!, Warnings });
  const Reason = "zq-plain has the name on zqbank_zqnet, and /srv/zqproject/db too";
  const deployment = tx.get("deployment", "blog.1")!;
  putDeployment(tx, { ...deployment, Step: "done", Result: "failed", Reason, Warnings });
}
