/** The real routes, control methods and leader's loops for a stack's data, with fake nodes. */
import { FleetError } from "@/src/base/errors.ts";
import { answerConnection } from "@/src/base/http/answer.ts";
import { resultLines } from "@/src/base/http/result_lines.ts";
import { silentLogger } from "@/src/base/log.ts";
import { Moments } from "@/src/features/backups/save/adapters/shared_moment.ts";
import { VolumeBackups } from "@/src/features/backups/leader/run_jobs.ts";
import { runMoves } from "@/src/features/volumes/moves/leader/run_moves.ts";
import { runAdoptions } from "@/src/features/volumes/standby/leader/adopt_copies.ts";
import { VolumeWork } from "@/src/features/volumes/jobs/volume_work.leader.ts";
import {
  PIECE_CHARS,
  type StackBackup,
  type StackRecord,
} from "@/src/features/backups/records/model/stack_backup.ts";
import { timeText } from "@/src/model/meta.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { BackupRequest } from "../../support/backup_request.ts";
import { FakeDisk } from "../../support/fake_disk.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { LeaderCalls } from "../../support/leader_calls.ts";
import { api } from "../cluster_api.ts";
import { fakeSeal } from "../../support/fake_seal.ts";
import { JobWatch } from "@/src/roles/manager/job_watch.ts";
import { recordStalls } from "@/src/features/jobs/record_stalls.leader.ts";
import { RepositoryChecks } from "@/src/features/backups/checks/leader/run_checks.ts";
import { readProject } from "@/src/core/stack/load/pasted_project.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";
import { jobOfStack } from "@/src/features/backups/records/model/data_job.ts";
import { deleteLeftovers } from "@/src/features/clones/removal/delete_leftovers.leader.ts";
import { putDeployment } from "@/src/features/stacks/records/core/deployment_job.ts";

export const SHOP = "/fleet/stacks/shop";

/** The memory of each node. */
export const MEMORY_BYTES = 2 ** 30;

export function shopFile(image = "app:1", more: object = {}): string {
  return JSON.stringify({
    services: {
      app: { image, volumes: ["files:/files", "media:/media"], secrets: ["word"] },
      db: { image: "db:1", volumes: ["db:/db"] },
      ...more,
    },
    volumes: { files: {}, media: {}, db: {}, logs: {} },
    secrets: { word: { file: "word" } },
  });
}

/**
 * `shop` has its files and media on h2, and its database on h3.
 * @param beforeCall runs before each write, and before each answer of a node
 */
export async function stackDataWorld(beforeCall: () => void = () => {}) {
  const clock = new ManualClock();
  /** Each call as `NODE WHAT`, and each step of a freeze. */
  const seen: string[] = [];
  /** Runs before the call or step `NODE WHAT`. It may wait or throw. */
  const before = new Map<string, (say: (progress: object) => void) => Promise<unknown>>();
  const backups: (StackBackup & { text: string })[] = [];
  const requests = new Map<string, BackupRequest>();
  /** Answers to further calls. With one for `backup-inspect`, the next leader runs checks. */
  const answers = new Map<string, (request: unknown) => unknown>();
  /** Why the nodes cannot save these volumes. */
  const flaws = new Map<string, string>();
  /** By the names of nodes. */
  const usedMemory = new Map<string, number>();
  const moments = new Map(["h1", "h2", "h3"].map((name) => [name, new Moments()]));
  const disk = new FakeDisk();
  let [snapshots, text] = [0, ""];
  const newSnapshot = () => String(++snapshots).padStart(8, "a");
  const usageOf = (nodeId: string) => {
    const Memory = usedMemory.get(nodeId.replace("node", "h")) ?? 0;
    const { body } = Response.json({ Cpu: 0, Memory, Disk: 0, DiskTotal: 1, Services: [] });
    return { status: 200, contentType: "application/json", body: body! };
  };
  const answer = (nodeId: string, path: string, signal: AbortSignal) =>
    path.startsWith("usage") ? usageOf(nodeId) : answerInLines(nodeId, path, signal);
  const answerInLines = (nodeId: string, path: string, signal: AbortSignal) =>
    resultLines(async (say) => {
      beforeCall();
      const node = nodeId.replace("node", "h");
      const [call = "", rest] = path.split("?");
      const query = new URLSearchParams(rest);
      const what = call === "data-replace" ? query.get("step")! : call;
      const request = JSON.parse(query.get("request") ?? "{}") as BackupRequest;
      const step = async (name: string) => {
        const aborted = new Promise((_, reject) =>
          signal.addEventListener("abort", () => reject(signal.reason))
        );
        await Promise.race([before.get(`${node} ${name}`)?.(say), aborted]);
        seen.push(`${node} ${name}`);
      };
      requests.set(what, request);
      await step(what);
      if (answers.has(what)) return answers.get(what)!(request);
      if (what === "moment-pass") {
        return moments.get(node)!.pass(query.get("id")!, query.get("step")!);
      }
      if (what === "backup-examine") {
        return [...flaws].map(([name, problem]) => ({ name, problem }));
      }
      if (what === "backup-read") {
        return newSnapshot();
      }
      if (call === "data-replace") return disk.answer(query, node);
      if (call === "data-untouched") return disk.isUntouched(query, node);
      if (what === "project-write") return { written: [] };
      if (what === "update-image") return [];
      if (what === "backup-stacks") return backups.map(({ text: _, ...one }) => one).reverse();
      if (what === "data-present" || what === "clone-confine") return [];
      if (what === "volume-sizes") return {};
      if (what === "kept-trees") return { Trees: [] };
      if (what === "data-offer") {
        return { port: 1, ticket: "", certificate: "", sizes: [], strangers: [] };
      }
      if (what === "data-fetch") {
        return { Bytes: 1, Labels: [], PauseMs: 0, Patch: { Sizes: [], AfterMs: 0, WorkMs: 0 } };
      }
      if (what === "backup-recall") {
        const { text } = backups.find(({ ID }) => ID === request.snapshot)!;
        const [start, end] = [request.piece!.offset, request.piece!.offset + PIECE_CHARS];
        return { Text: text.slice(start, end), IsLast: end >= text.length };
      }
      if (what === "backup-record") {
        text = text.slice(0, request.piece!.offset) + request.piece!.text;
        if (!request.piece!.last) return "";
        const Names = (JSON.parse(text) as StackRecord).Parts.map(({ Name }) => Name);
        const about = { Stack: request.stack!, Time: timeText(clock.now()), Names, Nodes: [] };
        const partial = request.missing && { Missing: request.missing };
        backups.push({ ID: newSnapshot(), ...about, ...partial, text });
        return backups.at(-1)!.ID;
      }
      if (what !== "backup-save" && what !== "clone-copy") return null;
      const moment = request.moment ?? query.get("moment");
      const meet = moment ? moments.get(node)!.join(moment, say) : async () => {};
      await meet("ready", signal);
      await step("freezes");
      await meet("frozen", signal).finally(() => seen.push(`${node} thaws`));
      return { snapshot: newSnapshot(), bytes: 10, added: 1, pauseMs: 5 };
    });
  const { store, write, backend, appOf } = api({
    beforeCall,
    leaderNow: () => clock.now(),
    backend: {
      exchange: ({ nodeId, path }, signal) =>
        Promise.resolve(answerConnection(answer(nodeId!, path, signal))),
    },
  });
  const machine = (Hostname: string) => ({
    Description: {
      Hostname,
      Levels: OWN_LEVELS,
      Volumes: {},
      Resources: { MemoryBytes: MEMORY_BYTES },
    },
    Status: { State: "ready" as const, Addr: "10.0.0.1" },
  });
  write((tx) => {
    tx.update("node", { ...tx.get("node", "node1")!, ...machine("h1") });
    for (const n of [2, 3]) {
      tx.create("node", { ID: `node${n}`, Role: "worker", Spec: {}, ...machine(`h${n}`) } as Node);
    }
  });
  /** @throws the message of a refusal */
  // deno-lint-ignore no-explicit-any
  const ask = async <T = any>(
    path: string,
    body?: unknown,
    person?: Person,
    more: Record<string, string> = {},
  ): Promise<T> => {
    const headers = { "content-type": "application/json", ...more };
    const init = body === undefined
      ? { headers: more }
      : { method: "POST", headers, body: JSON.stringify(body) };
    const response = await appOf("ann", person)(new Request(`http://h1${path}`, init));
    const result = JSON.parse(await response.text() || "null");
    if (!response.ok) throw new Error(result.message);
    await clock.settle();
    return result;
  };
  const endDeployments = () =>
    write((tx) => {
      for (const job of [...tx.all("deployment")]) {
        putDeployment(tx, { ...job, Step: "done" });
      }
    });
  const deploy = async (File = shopFile(), word = "first", stack = "shop") => {
    const Project = { Variables: [], Files: [{ Name: "word", Value: word }] };
    await ask(`/fleet/stacks/${stack}/deploy`, { File, Project, Resolve: "never" });
    endDeployments();
  };
  /** Records the data of each slot on its node. */
  const place = (ID: string, slots: Readonly<Record<string, string>>) =>
    write((tx) => {
      const At = timeText(clock.now());
      const Places = Object.entries(slots).map(([Slot, NodeID]) => (
        { NodeID, Filled: true, UsedAt: At, Users: [{ Slot, At, Stack: Slot.split("_")[0]! }] }
      ));
      tx.create("volume", { ID, Places });
    });
  await backend.call("repository.set", { url: "/nas", password: "secret", env: {} });
  await deploy();
  place("shop_files", { "shop_app.1": "node2" });
  place("shop_media", { "shop_app.1": "node2" });
  place("shop_db", { "shop_db.1": "node3" });
  const leaderCalls = new LeaderCalls();
  let leading = new AbortController();
  /** Ends the leader's work, and starts that of a new leader. */
  const lead = async () => {
    leading.abort();
    leading = new AbortController();
    const jobWatch = new JobWatch({ clock });
    const work = new VolumeWork({
      ...{
        store,
        clock,
        logger: silentLogger,
        jobWatch,
        nodeId: "node1",
      },
      ...leaderCalls.passing({
        ask: (nodeId, path, signal) => Promise.resolve(answer(nodeId, path, signal)),
        perform: (method, args) => backend.call(method, args),
      }),
    });
    recordStalls({ ...work.options, jobWatch }, leading.signal).catch(() => {});
    const jobs = new VolumeBackups(work, { seal: fakeSeal, readProject });
    jobs.start(leading.signal);
    runMoves(work, leading.signal);
    runAdoptions(work, leading.signal);
    deleteLeftovers(work.options, leading.signal);
    if (answers.has("backup-inspect")) {
      new RepositoryChecks(work, jobs).start(leading.signal);
    }
    await clock.settle();
  };
  await lead();
  return {
    ...{ clock, store, write, ask, deploy, place, lead, seen, before, backups, requests, disk },
    answers,
    flaws,
    usedMemory,
    backend,
    leaderCalls,
    endDeployments,
    state: () => store.get("backup", "shop")!,
    job: () => jobOfStack(store, "shop"),
    record: (): StackRecord => JSON.parse(backups.at(-1)!.text),
    image: () => store.byName("service", "shop_app")?.Spec.TaskTemplate?.ContainerSpec?.Image,
    homes: (name: string) =>
      store.get("volume", name)!.Places.flatMap(({ NodeID, Users = [] }) =>
        Users.map(({ Slot }) => `${Slot} ${NodeID}`)
      ).sort(),
    /** Holds a call or step until the returned function is called. */
    hold(step: string): () => Promise<void> {
      const { promise, resolve } = Promise.withResolvers<void>();
      before.set(step, () => promise);
      return async () => {
        before.delete(step);
        resolve();
        await clock.settle();
      };
    },
    fail: (step: string, text = "the disk is full") =>
      before.set(step, () => Promise.reject(new FleetError("invalid", text))),
    change: (id: string, change: (node: Node) => Partial<Node>) =>
      write((tx) => tx.update("node", { ...tx.get("node", id)!, ...change(tx.get("node", id)!) })),
    stopLeading: () => leading.abort(),
    [Symbol.dispose]: () => leading.abort(),
  };
}
