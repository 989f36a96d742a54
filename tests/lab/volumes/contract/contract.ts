/** Every operation that replaces data, on layouts of the home server. */
import assert from "node:assert/strict";
import { quickRepository } from "../../../support/quick_repository.ts";
import { until } from "../../../support/until.ts";
import { type HomeServer, withHomeServer } from "../../support/home_server/home_server.ts";
import { LAYOUTS } from "../../support/home_server/layouts.ts";
import { interrupt, type Step } from "./interruptions.ts";
import { type Operation, OPERATIONS, type Part, untilIdle } from "./operations.ts";
import { ALL_LAYOUTS, type Subject } from "./subject.ts";

interface Contract {
  readonly subjects: readonly Subject[];
  /** These get only the first operation and the recovery, to save time. */
  readonly onlyRestored?: readonly Subject[];
  readonly without?: readonly Operation[];
  /** The steps to interrupt in each operation. */
  readonly steps?: Partial<Record<Operation | Part | "failover" | "recovery", readonly Step[]>>;
}

type Prints = ReadonlyMap<Subject, readonly string[]>;

/** h1 has the data. h2 and h3 have the same disks, but empty ones; h3 is in no cluster. */
export async function checkContract(
  t: Deno.TestContext,
  name: string,
  { subjects, onlyRestored = [], without = [], steps = {} }: Contract,
) {
  const nas = await Deno.makeTempDir({ prefix: "nas-" });
  const repository = `--password-file ${nas}/password ${nas}/repository`;
  await quickRepository(`${nas}/repository`, "a-long-password");
  const parts = [
    "system disk",
    "data disk",
    "backup container",
    "backup stack",
    ...ALL_LAYOUTS,
  ] as const;
  await withHomeServer(name, { hosts: 3, parts }, async (server) => {
    const [h1, h2, h3] = [server.host("h1"), server.host("h2"), server.host("h3")];
    for (const mounts of ALL_LAYOUTS.flatMap((layout) => LAYOUTS[layout].mounts ?? [])) {
      for (const host of [h2, h3]) await host.atEveryStart("disks", mounts);
    }
    await h1.sh(`fleet init --advertise-addr ${h1.address}
      echo a-long-password >${nas}/password; fleet volume repository ${repository}`);
    await server.deployNeighbours();
    const prints = new Map<Subject, string[]>();
    for (const subject of [...subjects, ...onlyRestored]) {
      await subject.start(h1);
      prints.set(subject, await subject.print(h1));
    }
    await h2.sh(
      `fleet join --token ${(await h1.sh("fleet join-token -q worker")).trim()} ${h1.address}:2377`,
    );
    for (const [subject, saved] of prints) {
      for (const operation of Object.keys(OPERATIONS) as Operation[]) {
        if (without.includes(operation)) continue;
        const isMet = await t.step(`${subject.stack}: ${operation}`, async () => {
          const identity = await subject.identity(h1);
          await OPERATIONS[operation]({
            ...{ server, subject, saved, repository: `${nas}/repository` },
            steps: steps[operation] ?? [],
            stepsOf: (part) => steps[part] ?? [],
          });
          const isMoved = operation === "a move";
          await subject.expect(isMoved ? h2 : h1, saved);
          if (!isMoved) assert.equal(await subject.identity(h1), identity);
        });
        assert.ok(isMet, "the next operations need the data as it was");
        if (onlyRestored.includes(subject)) break;
      }
    }
    await t.step(
      "a failover to the standby copies",
      () => failOver(server, new Map([...prints].slice(0, subjects.length)), steps.failover ?? []),
    );
    await t.step("the recovery on a new machine", async () => {
      await h1.labHost.crash();
      const line = `fleet restore --yes ${repository} 2>&1`;
      if (steps.recovery) {
        await Promise.all([h3.try(line), interrupt(h3, steps.recovery)]);
        await untilIdle(server, "h3");
      }
      console.log(await h3.sh(line));
      for (const [subject, saved] of prints) await subject.expect(h3, saved);
      for (const subject of prints.keys()) await subject.expectOwnHome(h3);
    });
  }).finally(() => Deno.remove(nas, { recursive: true }));
}

/** The apps have moved to h2, and h1 takes over when h2 is lost. */
async function failOver(server: HomeServer, prints: Prints, steps: readonly Step[]): Promise<void> {
  const [h1, h2] = [server.host("h1"), server.host("h2")];
  for (const subject of prints.keys()) await subject.expectOwnHome(h2);
  const names = [...prints.keys()].flatMap(({ names }) => names);
  for (const name of names) await h1.sh(`fleet volume update --copies 2 ${name}`);
  await until(
    "all data has a copy",
    async () => {
      const { Volumes } = await server.lab.get<{ Volumes: { Name: string; Copies: unknown[] }[] }>(
        "h1",
        "/fleet/volumes",
      );
      return names.every((name) =>
        Volumes.some(({ Name, Copies }) => Name === name && Copies.length > 0)
      );
    },
    240_000,
    1_000,
  );
  await h2.labHost.crash();
  await until("h2 is down", async () => /h2 +Down/.test(await h1.sh("fleet node ls")));
  const useCopies = h1.try(
    names.map((name) => `fleet volume use-copy --yes ${name} 2>&1`).join("\n"),
  );
  await interrupt(h1, steps);
  console.log((await useCopies).stdout);
  await untilIdle(server);
  for (const [subject, saved] of prints) await subject.expect(h1, saved);
}
