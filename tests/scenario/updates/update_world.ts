/** The real routes, orchestrator, verdicts and updater, with a node whose data is a list of words. */
import assert from "node:assert/strict";
import { FleetError } from "@/src/base/errors.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { orchestrate } from "@/src/core/orchestrator/orchestrate.ts";
import { listProblems } from "@/src/core/problems/list.ts";
import type { Transaction } from "@/src/core/store/transaction.ts";
import { advance } from "@/src/features/stacks/deploy/core/deployment_step.ts";
import { runUpdates } from "@/src/features/updates/safe_update/leader/updater.ts";
import type { SeenDigest } from "@/src/features/updates/newer_images/model/tag.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Person } from "@/src/model/access/person.ts";
import { isClosed } from "@/src/model/services/service.ts";
import { INTERRUPTED, type Task } from "@/src/model/tasks/task.ts";
import { isTerminal } from "@/src/model/tasks/task_state.ts";
import { FakeDisk } from "../../support/fake_disk.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { LeaderCalls } from "../../support/leader_calls.ts";
import { api } from "../cluster_api.ts";
import { JobWatch } from "@/src/roles/manager/job_watch.ts";
import { recordStalls } from "@/src/features/jobs/record_stalls.leader.ts";
import { advanceOperations } from "@/src/features/stacks/operations/core/records.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { updateJobOf } from "@/src/features/updates/job/model/update.ts";

/** Each version of the app is a digit. 2 and 3 work, 5 never listens, 7 answers 500, and 8 and 9 crash. */
export const digest = (version: number): string => `sha256:${String(version).repeat(64)}`;
const versionOf = ({ Spec }: Task): number => Number(Spec.ContainerSpec!.Image!.at(-1));

export function shopFile(image = "app:latest", app: object = {}, hasData = true): string {
  const volumes = (name: string) => hasData ? { volumes: [`${name}:/${name}`] } : {};
  return JSON.stringify({
    "x-fleet-rules": "compose",
    services: {
      app: {
        image,
        restart: "always",
        ports: ["80:80"],
        depends_on: ["db"],
        ...volumes("media"),
        ...app,
      },
      db: { image: "db:1", restart: "always", ...volumes("db") },
    },
    volumes: { db: {}, media: {} },
  });
}

/** Updates pull by digest, so the engine's tag stays at the first version. */
function engineImage(path: string): Response | undefined {
  const [found, Id = digest(1)] = /\/images\/app:latest(?:@(.*))?\/json/.exec(path) ?? [];
  if (!found) return undefined;
  return Response.json({ Id, Created: `2025-01-0${Id.at(-1)}`, RepoDigests: [`app@${Id}`] });
}

async function updateWorld() {
  const clock = new ManualClock(Date.now());
  const { store, write, backend, appOf } = api({
    leaderNow: () => clock.now(),
    backend: {
      exchange: async ({ path }) => {
        // No container has anonymous volumes.
        if (path === "json") {
          const body = Response.json({ Mounts: [] }).body!;
          return answerConnection({ status: 200, contentType: "application/json", body });
        }
        if (!/^(data-replace|checkpoint-room|lacks-engine-chains)/.test(path)) {
          throw new FleetError("unavailable", "no answer");
        }
        return answerConnection(resultLines(async () => answer(path)));
      },
    },
    answer: (path) =>
      path.includes("/distribution/app")
        ? Response.json({ Descriptor: { digest: digest(world.pushed) } })
        : engineImage(path),
  });
  write((tx) => {
    const Description = {
      Hostname: "h1",
      Levels: OWN_LEVELS,
      Volumes: {},
    };
    const node = tx.get("node", "node1")!;
    tx.update("node", { ...node, Description, Status: { ...node.Status, State: "ready" } });
  });
  let [ids, leading] = [0, new AbortController()];
  const serving = (name: string) =>
    [...store.tasksOfService(store.byName("service", name)?.ID ?? "")]
      .find(({ Status }) => Status.State === "running");

  function runTask(tx: Transaction, task: Task): void {
    const [Timestamp, name] = [timeText(tx.nowMs), task.ServiceAnnotations!.Name!];
    const report = (State: Task["Status"]["State"], more = {}) => {
      const Status = {
        State,
        Timestamp,
        Message: "",
        ContainerStatus: { ContainerID: task.ID },
        ...more,
      };
      tx.update("task", { RunningAt: Timestamp, ...task, NodeID: "node1", Status } as Task);
    };
    if (name.endsWith("_import") && task.DesiredState !== "remove") {
      if (isTerminal(task.Status.State) || task.DesiredState === "ready") return;
      world.seen.push("import");
      return report("complete");
    }
    const isApp = name.endsWith("_app");
    if (task.DesiredState === "remove" || task.DesiredState === "shutdown") {
      if (task.Status.State === "running") world.seen.push(`${name} stops`);
      if (task.DesiredState === "remove") tx.remove("task", task.ID);
      else if (!isTerminal(task.Status.State)) report("shutdown");
    } else if (task.Status.State === "running") {
      const crashes = (isApp && versionOf(task) >= 8) || world.crashes(task);
      if (world.powerless.has(task.ID)) report("failed", { Message: INTERRUPTED });
      else if (crashes) report("failed", { Err: "task: non-zero exit (1)" });
    } else if (task.DesiredState === "ready") {
      if (task.Status.State !== "ready") report("ready");
    } else if (task.DesiredState === "running" && !isTerminal(task.Status.State)) {
      if (isApp && task.Spec.ContainerSpec!.Mounts?.length) {
        assert.ok(versionOf(task) >= world.data.schema, "old code starts on newer data");
        world.data.schema = versionOf(task);
      }
      report("running");
    }
  }

  function answer(path: string): unknown {
    const [call = "", text] = path.split("?");
    const query = new URLSearchParams(text);
    const what = query.get("step") ?? call;
    if (call === "lacks-engine-chains") return world.lacksChains;
    if (call === "data-mounts") return world.before(call) ?? null;
    if (call === "checkpoint-room") return world.before(call) ?? null;
    if (call === "data-untouched") return world.before(call) ?? world.disk.isUntouched(query);
    if (call === "update-ports") return world.portsOf(store.get("task", query.get("container")!)!);
    world.seen.push(what);
    world.before(what);
    if (what === world.hangsAt) return new Promise(() => {});
    if (call === "update-image") return query.get("image")!.endsWith("6") ? ["/new"] : [];
    if (call === "update-log") return "cannot start";
    if (call === "update-probe") {
      if (world.closedPorts.has(JSON.parse(query.get("probe")!).Port)) return null;
      return versionOf(store.get("task", query.get("container")!)!) === 7 ? 500 : 200;
    }
    if (call === "data-replace") {
      const results = world.disk.answer(query);
      if (what !== "complete" && what !== "replace") return results;
      assert.ok(!serving("shop_db") && !serving("shop_app"));
      const saved = world.checkpoints.get(JSON.parse(query.get("request")!).parts[0].version);
      if (!saved) throw new FleetError("not-found", "the checkpoint was deleted");
      if (what === "replace") world.data = structuredClone(saved);
      return results;
    }
    const { at, names } = JSON.parse(query.get("request")!);
    world.names = names;
    if (what === "finish" || what === "restore") {
      assert.ok(!serving("shop_db") && !serving("shop_app"));
    }
    if (what === "finish") world.checkpoints.set(at, structuredClone(world.data));
    if (what === "drop") world.checkpoints.delete(at);
    if (what !== "check" && what !== "restore") return null;
    if (!world.checkpoints.has(at)) throw new FleetError("not-found", "the checkpoint was deleted");
    if (what === "restore") world.data = structuredClone(world.checkpoints.get(at)!);
    return null;
  }

  const world = {
    ...{ clock, store, write, backend, appOf },
    data: { schema: 1, rows: 0 },
    acknowledged: 0,
    disk: new FakeDisk(),
    leaderCalls: new LeaderCalls(),
    pushed: 1,
    /** Whether a flush of the firewall has deleted the engine's chains. */
    lacksChains: false,
    /** The node's answer about a container. It may throw. Version 5 never listens. */
    portsOf: (task: Task): unknown => ({
      Listening: task.Spec.ContainerSpec!.Image!.startsWith("app") && versionOf(task) !== 5
        ? ["80/tcp"]
        : [],
      Exposed: [],
    }),
    /** The ports that refuse every probe. */
    closedPorts: new Set<number>(),
    /** Whether a running task ends, whatever its version. */
    crashes: (_task: Task): boolean => false,
    /** The ids of the tasks that a power cut has ended. */
    powerless: new Set<string>(),
    /** The call that the node never answers. */
    hangsAt: "",
    checkpoints: new Map<string, { schema: number; rows: number }>(),
    names: [] as string[],
    seen: [] as string[],
    /** Runs before each call to the node, and each write of the leader. It may throw. */
    before: (_what: string): void => {},
    state: (stack = "shop") => store.get("update", stack),
    job: (stack = "shop") => updateJobOf(store, stack),
    runs: (): number | undefined => serving("shop_app") && versionOf(serving("shop_app")!),
    problems: () =>
      listProblems(store, clock.now(), { managers: [] } as never).Problems
        .filter(({ Subject }) => Subject.includes("shop")),
    lead(): void {
      leading.abort();
      const { signal } = leading = new AbortController();
      const parts = {
        store,
        clock,
        logger: silentLogger,
        jobWatch: new JobWatch({ clock }),
      };
      recordStalls({ ...parts, perform: (method, args) => backend.call(method, args) }, signal)
        .catch(() => {});
      runUpdates({
        ...parts,
        ...world.leaderCalls.passing({
          ask: async (_, path) => resultLines(async () => (signal.throwIfAborted(), answer(path))),
          async perform(method, args) {
            world.before("write");
            signal.throwIfAborted();
            return await backend.call(method, args);
          },
        }),
      }, signal);
    },
    stopLeading: () => leading.abort(),
    /** Each second, tasks take a step, and a visitor writes if the app lets one in. */
    async pass(seconds: number, isOver: () => unknown = () => false): Promise<void> {
      for (let i = 0; i < seconds && !isOver(); i++) {
        const services = new Set([...store.all("task")].map(({ ServiceID }) => ServiceID!));
        for (const id of services.union(new Set([...store.all("service")].map(({ ID }) => ID)))) {
          const situation = { view: store, nowMs: clock.now(), newId: () => `task${++ids}` };
          write((tx) => orchestrate(situation, id).changes.forEach((change) => tx.perform(change)));
        }
        write((tx) => [...tx.all("task")].forEach((task) => runTask(tx, task)));
        write((tx) => advanceOperations({ tx, newId: () => `entry${++ids}` }));
        write((tx) => [...tx.all("deployment")].forEach(({ ID }) => advance(tx, ID)));
        const app = store.byName("service", "shop_app");
        if (app && !isClosed(app) && serving("shop_app") && serving("shop_db")) {
          [world.acknowledged, world.data.rows] = [world.acknowledged + 1, world.data.rows + 1];
        }
        await clock.advance(1_000);
      }
    },
    /** Returns the outcome of the update that runs, once the app is back. */
    async ended(): Promise<string | undefined> {
      await world.pass(900, () => !world.job());
      await world.pass(8);
      return world.job()?.Step ?? world.state()?.Last?.Outcome;
    },
    // deno-lint-ignore no-explicit-any
    async ask<T = any>(path: string, body: unknown = {}, person?: Person): Promise<T> {
      const init = {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(body),
      };
      const response = await appOf("ann", person)(new Request(`http://h1${path}`, init));
      const result = JSON.parse(await response.text() || "null");
      if (!response.ok) throw new Error(result.message);
      return result;
    },
    deploy: (File = shopFile(), more: object = {}, stack = "shop") =>
      world.ask(`/fleet/stacks/${stack}/deploy`, { File, Resolve: "always", ...more }),
    /** Moves the tag, and records that as the daily check does. */
    push(version: number, more: Partial<SeenDigest> = {}): void {
      world.pushed = version;
      const now = timeText(clock.now());
      write((tx) => {
        const old = tx.get("tag", "app:latest");
        const seen = {
          Digest: digest(version),
          SeenAt: now,
          WasNewest: true,
          Platforms: [],
          Major: "1",
          ...more,
        };
        const tag = { ID: "app:latest", Versions: [], DueAt: now, ...old, CheckedAt: now };
        tx[old ? "update" : "create"](
          "tag",
          { ...tag, Newest: seen.Digest, Digests: [...old?.Digests ?? [], seen] } as never,
        );
      });
    },
    [Symbol.dispose]: () => leading.abort(),
  };
  world.push(1);
  world.lead();
  return world;
}

/** A world in which `shop` runs. */
export async function withShop(file = shopFile()) {
  const world = await updateWorld();
  await world.deploy(file);
  await world.pass(8);
  world.write((tx) => {
    const At = timeText(tx.nowMs);
    for (const [ID, Slot] of [["shop_db", "shop_db.1"], ["shop_media", "shop_app.1"]] as const) {
      const Places = [{
        NodeID: "node1",
        Filled: true,
        UsedAt: At,
        Users: [{ Slot, At, Stack: "shop" }],
      }];
      if (file.includes(":/db")) tx.create("volume", { ID, Places });
    }
  });
  return world;
}
