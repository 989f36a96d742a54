/** Three managers with the apps of `apps.ts`, a floating address, a customer, and their owner. */
import assert from "node:assert/strict";
import type { AppStatus, ClusterStatus } from "@/src/features/stacks/status/app_status.model.ts";
import { messageOf } from "@/src/base/errors.ts";
import { until } from "../../../support/until.ts";
import type { Loss } from "../databases/ledger.ts";
import type { HomeHost } from "../home_server/home_host.ts";
import { type HomeServer, withHomeServer } from "../home_server/home_server.ts";
import { type App, APPS, CREATE_ORDERS, folderOf, HOMES, writeApp } from "./apps.ts";
import { Customer } from "./customer.ts";
import { OneWriter } from "./one_writer.ts";

/** Longer than a failover and the first returns take, also on a busy machine. */
const PATIENCE_MS = 6 * 60_000;
const POLL_MS = 1_000;

export class HomeLab {
  readonly server: HomeServer;
  readonly customer: Customer;
  readonly log: (line: string) => void;
  /** The machine that is off or cut off, at which the owner cannot type. */
  absent: string | undefined;

  constructor(server: HomeServer, customer: Customer, log: (line: string) => void) {
    this.server = server;
    this.customer = customer;
    this.log = log;
  }

  get desk(): HomeHost {
    return this.server.hosts.find(({ name }) => name !== this.absent)!;
  }

  /** Types a command that must succeed, and logs it with its output. */
  async type(line: string, host = this.desk, cwd?: string): Promise<string> {
    this.log(`${host.name}$ ${line}`);
    const { code, stdout, stderr } = await host.try(`${line} 2>&1`, cwd ? { cwd } : {});
    for (const said of stdout.split("\n").filter(Boolean)) this.log(`    ${said}`);
    assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
    return stdout;
  }

  status(): Promise<ClusterStatus> {
    return this.server.lab.get<ClusterStatus>(this.desk.name, "/fleet/status");
  }

  async app(name: App): Promise<AppStatus> {
    return (await this.status()).Apps.find(({ Name }) => Name === name)!;
  }

  until(what: string, isDone: () => Promise<boolean> | boolean, ms = PATIENCE_MS): Promise<void> {
    return until(what, isDone, ms, POLL_MS);
  }

  /** Waits until every app runs on a machine that is there, and a new order is confirmed. */
  async untilAppsRun(): Promise<void> {
    await this.until("all apps run", async () => {
      const { Apps } = await this.status();
      return Apps.every(({ State, Machines }) =>
        State === "running" && !Machines.includes(this.absent ?? "")
      );
    });
    const nowMs = Date.now();
    await this.until("an order is confirmed", () => this.customer.confirmedMs.at(-1)! > nowMs);
    await this.until("the site answers", async () => await this.customer.readSite() !== "");
  }

  /** Waits until all machines are ready, and `status` says that each app would survive its own. */
  async untilProtected(): Promise<void> {
    await this.until("every app would survive its machine", async () => {
      const { Apps, Machines } = await this.status();
      const survives = ({ IfMachineDies: [fate] }: AppStatus) =>
        fate?.Kind === "moves" || (fate?.Kind === "fails-over" && !fate.Loss.IsGrowing);
      return Machines.every(({ State }) => State === "ready") && Apps.every(survives);
    });
  }

  /** Waits until the shop's copy has at least this age, or until the next copy is almost due. */
  async untilCopyHasAge(ageMs: number): Promise<void> {
    await this.until(`the shop's copy is ${ageMs} ms old`, async () => {
      const [fate] = (await this.app("shop")).IfMachineDies;
      if (fate?.Kind !== "fails-over") return false;
      // Cheap copies come early. Each promise allows for a copy that is late.
      const almostDueMs = fate.Loss.UpToMs * 2 / 3 - 6_000;
      return Date.now() - Date.parse(fate.Loss.CopyAt) >= Math.min(ageMs, almostDueMs);
    });
  }

  /** @returns how many confirmed orders are lost, all within `losses` */
  async checkBooks(losses: readonly Loss[] = []): Promise<number> {
    let lost = 0;
    await this.until("the shop shows its books", async () => {
      lost = await this.customer.checkBooks(losses);
      return true;
    });
    return lost;
  }

  async showState(): Promise<void> {
    const lines = ["status", "node ls", "volume ls", "floating ls", "doctor --quiet"];
    for (const line of [...lines, ...APPS.map((app) => `stack ps --no-trunc ${app}`)]) {
      await this.type(`fleet ${line} || true`);
    }
  }
}

/** Starts the apps as their owner would, each on its home. */
async function moveIn(lab: HomeLab, floatingAddress: string): Promise<void> {
  const { server } = lab;
  await lab.type("docker network create proxy", server.host(HOMES.proxy));
  await lab.type("fleet network share --yes proxy", server.host(HOMES.proxy));
  for (const app of APPS) {
    const home = server.host(HOMES[app]);
    await writeApp(home, app);
    await lab.type("fleet up --quiet", home, folderOf(app));
  }
  await lab.type(`fleet exec shop_db ${CREATE_ORDERS}`);
  await lab.type(`fleet floating add ${floatingAddress}`);
  await lab.untilAppsRun();
}

/** Calls `body` with a running home lab, and checks meanwhile that the shop has one writer. */
export async function withHomeLab(
  name: string,
  print: (line: string) => void,
  body: (lab: HomeLab) => Promise<void>,
): Promise<void> {
  const log = (line: string) => print(`${new Date().toISOString().slice(11, 19)} ${line}`);
  await withHomeServer(name, { hosts: 3, parts: ["data disk"] }, async (server) => {
    await server.form({ managers: 3 });
    const floatingAddress = server.host("h1").address.replace(/\d+$/, "250");
    const lab = new HomeLab(server, new Customer(floatingAddress), log);
    const writer = new OneWriter(server.lab.lab.hosts, ["shop_db", "shop_web"]);
    try {
      await moveIn(lab, floatingAddress);
      await body(lab);
      assert.deepEqual(writer.faults, [], "the shop has run on two machines at once");
    } catch (error) {
      log(`failed: ${messageOf(error)}`);
      await lab.showState();
      throw error;
    } finally {
      writer.stop();
      await lab.customer.stop();
    }
  });
}
