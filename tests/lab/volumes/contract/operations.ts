/** Each operation begins with the app on h1, and must end with the same data. */
import type { KeptTree } from "@/src/features/volumes/kept/kept_tree.model.ts";
import assert from "node:assert/strict";
import { until } from "../../../support/until.ts";
import type { HomeServer } from "../../support/home_server/home_server.ts";
import { holdBeforeFirstFile, interrupt, type Step } from "./interruptions.ts";
import type { Subject } from "./subject.ts";
import { FILL_DATA_DISK, MAKE_ROOM, writeLargeFiles } from "./tight_disks.ts";

export interface Trial {
  readonly server: HomeServer;
  readonly subject: Subject;
  readonly repository: string;
  /** The data that the operation must bring back. */
  readonly saved: readonly string[];
  /** The agent with the data is killed in each of these steps, in turn. */
  readonly steps: readonly Step[];
  /** The steps to interrupt in a part of the operation. */
  stepsOf(part: Part): readonly Step[];
}

export type Part = "a stack's backup" | "an overwrite" | "the source of a move";

const JOB_MS = 180_000;
const NEVER_HEALTHY = {
  test: ["CMD", "false"],
  interval: "1m",
  start_period: "10m",
  start_interval: "1m",
};

export function untilIdle(server: HomeServer, host = "h1"): Promise<void> {
  return until(
    "all jobs have ended",
    async () => (await server.lab.get<unknown[]>(host, "/fleet/jobs")).length === 0,
    JOB_MS,
  );
}

/** A command may lose its agent, but its job must go on. */
async function run({ server, steps, repository }: Trial, line: string, victim = "h1") {
  const [{ code, stdout }] = await Promise.all([
    server.host("h1").try(`${line} 2>&1`),
    interrupt(server.host(victim), steps, repository),
  ]);
  console.log(`$ ${line}\n${stdout}`);
  assert.ok(code === 0 || steps.length > 0, stdout);
  await untilIdle(server);
}

const calm = (trial: Trial): Trial => ({ ...trial, steps: [] });
const forPart = (trial: Trial, part: Part): Trial => ({ ...trial, steps: trial.stepsOf(part) });

async function lastRestore({ server, subject }: Trial) {
  const path = `/fleet/stacks/${subject.stack}/data`;
  return (await server.lab.get<{ LastRestore: { Note?: string } }>("h1", path)).LastRestore;
}

export const OPERATIONS = {
  async "a stack's restore"(trial: Trial) {
    const { server, subject } = trial;
    await run(forPart(trial, "a stack's backup"), `fleet stack backup ${subject.stack}`);
    // The engine does not list a frozen container as paused, but it starts no command there.
    for (const id of await subject.containers(server.host("h1"))) {
      const { stdout, stderr } = await server.host("h1").try(`docker exec ${id} true`);
      assert.doesNotMatch(stdout + stderr, /paused/);
    }
    await subject.damage(server.host("h1"));
    subject.damaged = await subject.print(server.host("h1"));
    await run(trial, `fleet stack restore --yes ${subject.stack}`);
  },

  /** The first operation has set the damaged data aside. */
  async "a volume's restore, from set-aside data and from its backup"(trial: Trial) {
    const { server, subject } = trial;
    for (const name of subject.names) await run(calm(trial), `fleet volume backup ${name}`);
    const { Kept } = await server.lab.get<{ Kept: KeptTree[] }>("h1", "/fleet/volumes");
    for (const name of subject.names) {
      const ids = Kept.filter(({ Name, Reason }) => Name === name && Reason !== "left")
        .map(({ ID }) => ID);
      await run(trial, `fleet volume restore --yes ${ids.sort().at(-1)}`);
    }
    await subject.expect(server.host("h1"), subject.damaged);
    for (const name of subject.names) await run(trial, `fleet volume restore --yes ${name}`);
  },

  async "a restore that loses its agent and its repository before the first file"(trial: Trial) {
    const { server, subject, repository } = trial;
    const [h1, restore] = [server.host("h1"), `fleet stack restore --yes ${subject.stack}`];
    await subject.damage(h1);
    const damaged = await subject.print(h1);
    const held = holdBeforeFirstFile(h1, async () => {
      const jobs = await server.lab.get<{ Cancel: { Refusal?: string } }[]>("h1", "/fleet/jobs");
      return jobs.some(({ Cancel }) => Cancel.Refusal);
    });
    const command = h1.try(restore);
    const thaw = await held;
    await h1.labHost.stop("agent", "SIGKILL");
    await Deno.rename(repository, `${repository}.gone`);
    await thaw();
    await h1.labHost.startAgent();
    await command;
    await untilIdle(server);
    // A mount point has held the work folder, so its own time has changed.
    await subject.expect(h1, damaged, /\/(\.|child)' /);
    await Deno.rename(`${repository}.gone`, repository);
    await run(trial, restore);
  },

  async "an undone update"({ server, subject, steps }: Trial) {
    const h1 = server.host("h1");
    const fail = async () => {
      const tried = () => subject.containers(h1, "-f label=broken");
      await until("the new version runs", async () => (await tried()).length > 0, JOB_MS);
      await subject.damage(h1);
      await h1.sh(`docker exec -d ${await tried()} touch /fail`);
    };
    const update = subject.update(h1, {
      labels: { broken: "1" },
      command: ["sh", "-c", "until [ -e /fail ]; do sleep 0.2; done; exit 1"],
      healthcheck: NEVER_HEALTHY,
    });
    await Promise.all([update.then(console.log), fail(), interrupt(h1, steps)]);
    await untilIdle(server);
  },

  async "a rollback with the data"(trial: Trial) {
    const { server, subject } = trial;
    const said = await subject.update(server.host("h1"), { labels: { good: crypto.randomUUID() } });
    assert.match(said, /the new version runs/);
    await subject.damage(server.host("h1"));
    await run(trial, `fleet stack rollback --data --yes ${subject.stack}`);
  },

  /** Needs the project with all layouts. */
  async "a restore on tight disks"(trial: Trial) {
    const { server, subject } = trial;
    const [h1, restore] = [server.host("h1"), `fleet stack restore --yes ${subject.stack}`];
    await h1.sh(`${writeLargeFiles("saved")}\n${FILL_DATA_DISK}`);
    const large = await subject.print(h1);
    await run(calm(trial), `fleet stack backup ${subject.stack}`);
    await subject.damage(h1);
    await run(trial, restore);
    await subject.expect(h1, large);
    assert.match((await lastRestore(trial)).Note!, /only the files of/);
    await subject.damage(h1);
    await h1.sh(writeLargeFiles("wrong"));
    const running = await subject.containers(h1);
    assert.match((await h1.try(`${restore} 2>&1`)).stdout, /--overwrite/);
    assert.deepEqual(await subject.containers(h1), running);
    await run(forPart(trial, "an overwrite"), `${restore} --overwrite`);
    await subject.expect(h1, large);
    assert.match((await lastRestore(trial)).Note!, /the replaced files of/);
    await h1.sh(MAKE_ROOM);
    // The recovery takes the newest backup.
    await run(calm(trial), `fleet stack backup ${subject.stack}`);
  },

  async "a move"(trial: Trial) {
    const { server, subject } = trial;
    const [h1, steps] = [server.host("h1"), trial.stepsOf("the source of a move")];
    await Promise.all([
      run(trial, `fleet stack move ${subject.stack} h2`, "h2"),
      interrupt(h1, steps),
    ]);
    if (steps.length === 0) return;
    await until("the source has set its data aside", () => subject.isSetAside(h1), JOB_MS, 500);
  },
};

export type Operation = keyof typeof OPERATIONS;
