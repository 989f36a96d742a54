/** Sample apps for an in-memory cluster, and faults that hit them. */
import { CHECKS } from "@/src/features/backups/records/model/repository_check.ts";
import { ALL_STACKS } from "@/src/features/backups/records/model/stack_backup.ts";
import { withStop } from "@/src/model/services/stopped.ts";
import { DATA_MOVES } from "@/src/model/tasks/task.ts";
import { clusterOf } from "@/src/model/view.ts";
import type { PageWorld } from "./page_world.ts";
import type { Page } from "playwright-core";
import { filterValues } from "@/src/base/records.ts";
import { putJob } from "@/src/core/control/jobs.ts";
import { storeMove } from "@/src/features/volumes/moves/core/move_ends.ts";
import { putDeployment } from "@/src/features/stacks/records/core/deployment_job.ts";

const site = (image: string, domain: string, replicas = 1) => ({
  image,
  deploy: { replicas, labels: { "fleet.domain": domain } },
});
const withData = (image: string) => ({ image, volumes: ["data:/data"] });
const STACKS = {
  blog: { ghost: site("ghost:5", "blog.example.com:2368"), db: withData("mysql:8.4") },

  git: {
    gitea: {
      ...site("gitea/gitea:1.23", "git.example.com:3000"),
      ports: ["2222:22", "30000-30099:30000-30099/udp"],
    },
    db: withData("postgres:17"),
  },
  metrics: {
    grafana: { image: "grafana/grafana:11", ports: ["3000:3000"] },
    exporter: { image: "prom/node-exporter:v1", deploy: { mode: "global" } },
  },
  photos: {
    server: site("photoprism/photoprism", "photos.example.com:2342"),
    db: withData("mariadb:11"),
  },
  shop: {
    web: site("nginx:1.27", "shop.example.com:80", 3),
    worker: { image: "node:22" },
    db: withData("postgres:17"),
  },
  wiki: { web: site("requarks/wiki:2", "wiki.example.com:3000", 2), db: withData("postgres:17") },
  // These two are taken down and stopped.
  archive: { web: { image: "linkding:1" } },
  games: { server: { image: "itzg/minecraft-server:java21" } },
};

const hoursAgo = (hours: number) => new Date(Date.now() - hours * 3_600_000).toISOString();

/** A backup of two hours ago would be overdue soon after 3:00, so the schedule then gets another zone. */
function zoneWithoutDueBackup(): { Zone?: string } {
  const hour = new Date().getUTCHours();
  return hour >= 2 && hour < 6 ? { Zone: "Pacific/Auckland" } : {};
}

export async function deploySamples(world: PageWorld): Promise<void> {
  for (const [name, services] of Object.entries(STACKS)) {
    const File = JSON.stringify(
      { services, ...("db" in services ? { volumes: { data: {} } } : {}) },
      null,
      2,
    );
    await world.send("POST", `/fleet/stacks/${name}/deploy`, { File });
  }
  world.write((tx) => {
    for (const [i, version] of [...tx.all("version")].entries()) {
      tx.update("version", { ...version, Time: hoursAgo(3 + i * 19) });
      const job = tx.get("deployment", version.ID)!;
      const Services = job.Services.map((one) => ({ ...one, State: "ready" as const }));
      putDeployment(tx, { ...job, Services, Step: "done", Result: "converged" });
    }
    for (const { ID, Spec: { Name = "" }, Domains = [] } of [...tx.all("service")]) {
      for (const { Host } of Domains) {
        tx.create("certificate", {
          ID: Host,
          Spec: { Name: Host },
          Signer: "public",
          Chain: "C",
          Key: "K",
          Until: hoursAgo(-1_500),
        });
      }
      if (!Name.endsWith("_db")) continue;
      const NodeID = [...tx.tasksOfService(ID)][0]!.NodeID!;
      tx.create("volume", {
        ID: Name.replace("_db", "_data"),
        Places: [{ NodeID, Filled: true, Users: [{ Slot: `${Name}.1`, At: hoursAgo(9) }] }],
        BackupPlan: { Schedule: "0 3 * * *", Since: hoursAgo(2), ...zoneWithoutDueBackup() },
        LastBackup: { ID: Name, Snapshot: Name.slice(0, 8), NodeID, At: hoursAgo(2) },
      });
    }
  });
  const { ID, Version, Spec } = world.store.byName("service", "games_server")!;
  await world.send("POST", `/services/${ID}/update?version=${Version.Index}`, withStop(Spec));
  await world.send("DELETE", "/services/archive_web", undefined);
  world.say("shop_db", "database system is ready to accept connections");
  world.say("shop_web", "GET /basket 200");
}

export const LONG_APP = "paperless-of-the-whole-family";

/**
 * Adds an app with long names and set-aside data, whose tasks are stopped for a move. The update of
 * `blog` is being undone, and all apps get a schedule.
 */
export async function occupySamples(world: PageWorld): Promise<void> {
  const folders = ["consume", "media/documents/originals", "0123456789abcdef".repeat(4)]
    .map((name) => `/home/alexandra/docker/${LONG_APP}/${name}`);
  const image = "ghcr.io/paperless-ngx/paperless-ngx:2.14.7";
  const volumes = folders.map((path, i) => `${path}:/data${i}`);
  const File = JSON.stringify({ services: { "webserver-and-consumer": { image, volumes } } });
  await world.send("POST", `/fleet/stacks/${LONG_APP}/deploy`, { File });
  const [name, At] = [`${LONG_APP}_webserver-and-consumer`, hoursAgo(1)];
  world.write((tx) => {
    const job = tx.get("deployment", `${LONG_APP}.1`)!;
    putDeployment(tx, { ...job, Step: "done", Result: "converged" });
    const [task] = tx.tasksOfService(tx.byName("service", name)!.ID);
    const Status = { ...task!.Status, State: "rejected", Err: DATA_MOVES } as const;
    tx.update("task", { ...task!, NodeID: "node1", Status });
    for (const ID of folders) {
      tx.create("volume", {
        ID,
        Places: [{ NodeID: "node1", Filled: true, Users: [{ Slot: `${name}.1`, At }] }],
      });
    }
    storeMove(tx, {
      ID: "m",
      Kind: "move",
      Stack: LONG_APP,
      StartedAt: At,
      Sources: [{ ID: "m", From: "node1", Names: folders }],
      To: "node2",
      Step: "switch",
    });
    const Before = { At, Until: At, Parts: [], Services: [], Data: [] };
    if (tx.get("update", "blog")) tx.remove("update", "blog");
    tx.create("update", { ID: "blog", Settings: {} });
    const update = {
      ID: "u",
      Kind: "update",
      Stack: "blog",
      Author: "root",
      Step: "undo",
    } as const;
    putJob(tx, { ...update, Before, Working: [], Probes: [] });
    const BackupRepository = {
      ID: "r",
      URL: "/mnt/nas/backup",
      Password: "p",
      Env: {},
      CreatedAt: hoursAgo(99),
    };
    tx.update("cluster", { ...clusterOf(tx)!, BackupRepository });
    tx.create("check", { ID: CHECKS, Repositories: [{ ID: "r", CheckedAt: At }] });
    tx.create("backup", { ID: ALL_STACKS, Plan: { Schedule: "0 3 * * *", Since: hoursAgo(0) } });
  });
  const replaced = { time: At, reason: "replaced", bytes: 2e8 } as const;
  world.kept.set("node1", folders.map((name) => ({ ...replaced, name })));
}

/** The third node dies, a worker crashes, and a backup fails. */
export function breakSamples(world: PageWorld): void {
  world.say("shop_worker", "Error: DATABASE_URL is not set");
  world.behave("shop_worker", () => ({ State: "failed", Err: "task: non-zero exit (1)" }));
  world.write((tx) => {
    for (const task of [...tx.tasksOfService(tx.byName("service", "shop_worker")!.ID)]) {
      if (task.Status.State === "running") tx.remove("task", task.ID);
    }
    const [web] = [...tx.tasksOfService(tx.byName("service", "shop_web")!.ID)]
      .filter(({ NodeID }) => NodeID !== "node3");
    const Err = "task: non-zero exit (137): out of memory";
    const Restarts = { Count: 3, InARow: 4, At: hoursAgo(0), RanMs: 900, Err };
    tx.update("task", {
      ...web!,
      Status: { ...web!.Status, Message: "waits to restart", Err, Restarts },
    });
    const node = tx.get("node", "node3")!;
    tx.update("node", {
      ...node,
      Status: { ...node.Status, State: "down", Message: "heartbeat failure" },
    });
    const volume = tx.get("volume", "photos_data")!;
    const GoodBackup = volume.LastBackup!;
    tx.update("volume", {
      ...volume,
      GoodBackup,
      LastBackup: {
        ...GoodBackup,
        ID: "next",
        At: hoursAgo(0),
        Problem: "the repository has no space left",
      },
    });
  });
}

/** The updates of five apps were undone, and their old versions work. */
export function undoSamples({ write }: PageWorld): void {
  const At = hoursAgo(1);
  const Log = [
    "2027-01-04 03:00:12 INFO  Applying migration 0042_split_attachments_by_owner",
    '2027-01-04 03:00:13 ERROR relation "attachments" does not exist at character 13',
  ].join("\n");
  write((tx) => {
    for (const ID of ["blog", "git", "metrics", "photos", "wiki"]) {
      const Reason =
        `${ID}_web answers with status 500 at port 80, and has answered with status 200 before the update`;
      const Last = {
        ID,
        At,
        Outcome: "undone",
        HadData: true,
        StackVersion: 1,
        Failure: { Reason, Log },
      } as const;
      tx.create("update", { ID, Settings: {}, Last });
    }
  });
}

/** The links to all pages that need no engine, by name. */
export function samplePages({ store }: PageWorld): Record<string, string> {
  const lists =
    "stacks services domains volumes images files nodes topology networks history logs events audit people schedules notifications";
  const web = store.byName("service", "shop_web");
  return {
    overview: "#/",
    ...Object.fromEntries(lists.split(" ").map((name) => [name, `#/${name}`])),
    ...(store.get("stack", LONG_APP) && { moved: `#/stack/${LONG_APP}` }),
    ...(web &&
      {
        stack: "#/stack/shop",
        down: "#/stack/archive",
        editor: "#/stack/shop/edit",
        log: "#/logs/stack/shop",
        service: `#/service/${web.ID}`,
        ports: `#/service/${store.byName("service", "git_gitea")?.ID}`,
        drain: "#/node/node1/drain",
        node: "#/node/node3",
        stop: "#/stack/metrics/stop",
      }),
  };
}

/** Logs the page in as a deployer who sees only `shop`. */
export async function logInAsFriend(page: Page, world: PageWorld): Promise<void> {
  const friend = { Name: "tom", Role: "deployer", Stacks: ["shop"], HideOthers: true };
  await world.send("POST", "/fleet/users", friend);
  await page.goto("about:blank");
  await page.goto(world.linkOf("tom"));
  await page.waitForSelector("[data-link=live]");
}

/** The sample pages that this deployer can open. */
export function friendPages(world: PageWorld): Record<string, string> {
  const closed = ["people", "notifications", "moved", "down", "ports", "stop"];
  return filterValues(samplePages(world), (_, name) => !closed.includes(name));
}
