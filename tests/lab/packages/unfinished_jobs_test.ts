/**
 * Jobs that 0.3.0 has begun finish after an upgrade. Each app has two parts of data, and 0.3.0 is
 * held when it has replaced only the first. h1 is the manager, and is upgraded before the worker.
 */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { DATA, HOME } from "../support/home_server/folders.ts";
import type { HomeHost } from "../support/home_server/home_host.ts";
import { type HomeServer, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";
import { releasedBinary } from "../support/released.ts";

const JOB_MS = 240_000;
const STACKS = ["full", "volume", "move", "undo", "rollback", "worker"];
const FILL = "for part in /one /two; do head -c 99999 /dev/urandom >$part/rows; done";
const DAMAGE = "for part in /one /two; do echo bad >$part/rows; echo bad >$part/added; done";
const PRINT = "find /one /two -type f | sort | xargs sha256sum";
const UPDATE = "up --safe -f compose.yaml -f";
/** Commands that 0.3.0 runs between the two parts. */
const HOLDS = {
  full: "cp*/.two.fleet-new-incoming",
  volume: "rm*/incoming/*volume%2Fone@deleted",
  move: "sync*/incoming/move_two",
  undo: "rm*/aside/undo_two@*/ballast",
  rollback: "rm*/aside/rollback_two@*/ballast",
};

const namesOf = (stack: string) => [
  `${HOME}/${stack}/one`,
  stack === "full" ? `${DATA}/two` : `${stack}_two`,
];

Deno.test("unfinished jobs of 0.3.0 finish after an upgrade", async (t) => {
  const old = await releasedBinary("b97e407");
  const nas = await Deno.makeTempDir({ prefix: "nas-" });
  const options = { hosts: 2, parts: ["data disk"], dataDisk: { mib: 64 } } as const;
  await withHomeServer("unfinished", options, (server) => walk(t, server, old, nas))
    .finally(() => Deno.remove(nas, { recursive: true }));
});

async function walk(t: Deno.TestContext, server: HomeServer, old: string, nas: string) {
  const [h1, h2] = [server.host("h1"), server.host("h2")];
  const get = <T>(path: string) => server.lab.get<T>("h1", `/fleet/${path}`);
  const run = (stack: string, line: string) => h1.sh(line, { cwd: `${HOME}/${stack}` });
  await restart(h1, [old], { PATH: await holdingPath(h1) });
  await restart(h2, [old]);
  await h1.sh(`${old} init --advertise-addr ${h1.address}; echo a-long-password >${nas}/password
    ${old} volume repository --password-file ${nas}/password ${nas}/repository
    rm ${DATA}/ballast; mkdir ${DATA}/two
    head -c $(($(df -B1 --output=avail ${DATA} | tail -n 1) * 6 / 10)) /dev/urandom >${DATA}/two/film`);
  const saved = new Map<string, string>();
  await Promise.all(STACKS.map(async (stack) => {
    await writeProject(h1, stack);
    await run(stack, `${old} up`);
    saved.set(stack, await inApp(h1, stack, `${FILL}; ${PRINT}`));
  }));
  const token = (await h1.sh(`${old} join-token -q worker`)).trim();
  await h2.sh(`${old} join --token ${token} ${h1.address}:2377`);
  // The leader of 0.3.0 can still judge a deployment after its `up` has returned.
  for (const stack of STACKS) {
    const plan = () => h1.try(`${old} stack move --dry-run ${stack} h2 2>&1`);
    await until(`${stack} is deployed`, async () => !/being deployed/.test((await plan()).stdout));
  }
  await Promise.all([
    h1.sh(`${old} stack backup full; ${old} volume backup volume_two`),
    h1.sh(`${old} stack move move h2; ${old} stack move worker h2`),
    run("rollback", `${old} ${UPDATE} good.yaml`),
  ]);
  for (const stack of ["full", "volume", "rollback"]) await inApp(h1, stack, DAMAGE);
  saved.set("move", await inApp(h2, "move", `${FILL}; ${PRINT}`));

  await h1.sh("touch volume/hold move/hold undo/hold rollback/hold");
  // These commands lose their agent. Their output explains a job that is never held.
  const commands = Object.entries({
    full: "stack restore --yes full",
    volume: "volume restore --yes volume_two",
    move: "stack move move h1",
    undo: `${UPDATE} broken.yaml`,
    rollback: "stack rollback --data --yes rollback",
  }).map(([stack, line]) => h1.try(`${old} ${line} >said 2>&1`, { cwd: `${HOME}/${stack}` }));
  await until(
    "the disk is full",
    async () => (await h1.try(`${old} doctor`)).stdout.includes("No space left"),
    JOB_MS,
  );
  // The next attempt leaves its partial copy, which takes all of the room.
  await run("full", "touch hold");
  for (const stack of Object.keys(HOLDS)) {
    const isHeld = async () => await run(stack, "cat said; ls held") !== "";
    await until(`${stack} is held`, isHeld, JOB_MS);
  }
  assert.doesNotMatch(await h1.sh(`${old} service ls`), /full_app/);
  for (const stack of ["full", "volume", "undo", "rollback"]) {
    assert.equal(await run(stack, "ls one"), "rows\n", `the first part of ${stack} is in place`);
  }
  await restart(h1);

  const expectDone = async (stack: string, host: HomeHost) => {
    await until(`the job of ${stack} has ended`, async () => {
      const jobs = JSON.stringify(await get("jobs"));
      if (jobs.includes(`"${stack}"`) || jobs.includes(`"${stack}_two"`)) throw new Error(jobs);
      return true;
    }, JOB_MS);
    assert.equal(await inApp(host, stack, PRINT), saved.get(stack));
  };
  for (const stack of ["full", "volume", "undo", "rollback"]) {
    await t.step(`${stack}: the data is back, and each part was replaced once`, async () => {
      await expectDone(stack, h1);
      const { Kept } = await get<{ Kept: { Name: string; Reason: string }[] }>("volumes");
      const replaced = Kept.filter(({ Reason }) => Reason !== "checkpoint" && Reason !== "left")
        .map(({ Name }) => Name).filter((name) => namesOf(stack).includes(name));
      assert.deepEqual(replaced.sort(), namesOf(stack));
      assert.equal(await h1.sh(`find ${DATA} ${HOME}/${stack} -name '*.fleet-new*'`), "");
    });
  }

  await t.step("new work on a worker of 0.3.0 is refused, and its app keeps running", async () => {
    const refusal = /node h2 has a version .*fleet upgrade --all/;
    await assert.rejects(h1.sh("fleet stack backup worker "), refusal);
    const noNode = /on h2[:;] .*another version of fleet.*fleet upgrade --all/;
    await assert.rejects(run("worker", `fleet ${UPDATE} broken.yaml`), noNode);
    await expectDone("worker", h2);
  });
  // The worker gets no calls, and the app must not stay stopped until its upgrade.
  await t.step("move: the app runs on its old node again", () => expectDone("move", h2));
  await t.step("the upgraded worker backs the stack up, and restores it", async () => {
    await restart(h2);
    const isBackedUp = async () => (await h1.try("fleet stack backup worker")).code === 0;
    await until("h2 is upgraded", isBackedUp, JOB_MS);
    await inApp(h2, "worker", DAMAGE);
    await h1.sh("fleet stack restore --yes worker");
    await expectDone("worker", h2);
  });
  await t.step("move: it can be repeated", async () => {
    await h1.sh("fleet stack move --yes move h1");
    await expectDone("move", h1);
  });
  await Promise.all(commands);
  await t.step("a failed update on the worker is undone", async () => {
    await assert.rejects(run("worker", `fleet ${UPDATE} broken.yaml`), /the update was undone/);
    await expectDone("worker", h2);
  });
}

/** Without `binary`, the agent becomes this build. */
async function restart({ labHost }: HomeHost, binary?: string[], env?: Record<string, string>) {
  await labHost.stop("agent");
  await labHost.startAgent(binary, undefined, env);
}

/** A `PATH` on which the commands of {@link HOLDS} never return if their project has a file `hold`. */
async function holdingPath(host: HomeHost): Promise<string> {
  const cases = Object.entries(HOLDS).map(([stack, pattern]) =>
    `${pattern}) cd ${HOME}/${stack}; [ -e hold ] && touch held && kill -STOP $$ ;;`
  );
  for (const program of ["cp", "rm", "sync"]) {
    await host.write(
      `${HOME}/bin/${program}`,
      `#!/bin/sh
      /bin/${program} "$@"; code=$?
      case "${program} $*" in ${cases.join("\n")} esac
      exit $code`,
    );
  }
  return await host.sh(`chmod +x bin/*; printf %s "${HOME}/bin:$PATH"`);
}

async function writeProject(host: HomeHost, stack: string): Promise<void> {
  const app = idleService("./one:/one", `${stack === "full" ? `${DATA}/two` : "two"}:/two`);
  await host.writeProject(`${HOME}/${stack}`, { services: { app }, volumes: { two: null } });
  const updates = {
    good: { labels: { version: "2" } },
    broken: { command: ["sh", "-c", `${DAMAGE.replaceAll("$", () => "$$")}; exit 1`] },
  };
  for (const [name, app] of Object.entries(updates)) {
    await host.write(`${HOME}/${stack}/${name}.yaml`, JSON.stringify({ services: { app } }));
  }
}

/** Waits until the app runs on this host, and runs a script in its container. */
async function inApp(host: HomeHost, stack: string, script: string): Promise<string> {
  let id = "";
  await until(`${stack} runs on ${host.name}`, async () => {
    id = (await host.sh(`docker ps -q -f label=com.docker.stack.namespace=${stack}`)).trim();
    return id !== "";
  }, JOB_MS);
  return await host.must(["docker", "exec", id, "sh", "-ec", script]);
}
