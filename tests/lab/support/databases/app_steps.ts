/** Steps with the stack `blog`, which a person runs with `fleet up` and `fleet down`. */
import assert from "node:assert/strict";
import { mountDisk, type Site } from "./site.ts";
import { BLOG, BLOG_FOLDER, blogFile, DISK } from "./stack.ts";
import { chance, pick, type Step, type Turn } from "./step.ts";
import { backUp, otherHost } from "./volume_commands.ts";

/** A refusal needs no task and no timer. */
const AT_ONCE_MS = 15_000;

const blogWriters = (site: Site) => BLOG.map((database) => site.writersOf(database));
const down = (site: Site, flags = "") => site.type(`fleet down ${flags}-p blog`);
const rollBack = (site: Site) => site.type("fleet stack rollback -q -y --timeout 3m blog");

async function deployNew({ site, random }: Turn): Promise<void> {
  await Deno.writeTextFile(site.blogPath, blogFile(random.float()));
  await site.up();
}

/** A deployment whose database cannot start, and the rollback from it. */
async function deployTypo(turn: Turn): Promise<void> {
  const { site, random, writers: { database } } = turn;
  await Deno.writeTextFile(site.blogPath, blogFile(random.float(), database));
  const { code } = await site.try(`fleet up -q -y --wait-timeout 10 -f ${site.blogPath}`);
  assert.notEqual(code, 0, "a deployment with a typo has succeeded");
  await rollBack(site);
  // The next rollback must not go to the typo.
  await deployNew(turn);
}

async function shell(site: Site, name: string, line: string): Promise<void> {
  site.log(`  ${name}$ ${line}`);
  const host = site.lab.host(name);
  const env = { DOCKER_HOST: `unix://${host.layout.engineSocket}` };
  const { code, stderr } = await host.exec(["sh", "-ec", line], { env });
  assert.equal(code, 0, stderr);
}

/** Tries a deployment that must be refused at once because of `name`. Returns the refusal. */
async function refused({ site, random, writers }: Turn, name: string): Promise<string> {
  const versions = () => site.lab.get<unknown[]>(site.desk, "/fleet/stacks/blog/versions");
  const [before, sinceMs] = [(await versions()).length, Date.now()];
  const line = pick(random, [`fleet up -y -f ${site.blogPath}`, "fleet stack rollback -y blog"]);
  const { code, stderr } = await site.try(line);
  assert(code !== 0 && stderr.includes(`--start-empty ${name}`), `not refused: ${stderr}`);
  assert(stderr.includes(` on ${writers.home} `), `the refusal lacks the node: ${stderr}`);
  assert(Date.now() - sinceMs < AT_ONCE_MS, "the refusal came late");
  assert.equal((await versions()).length, before, "a refusal has stored a version");
  return stderr;
}

/** Waits until the service's next task says that it waits for its data. None may have started. */
function waitsForData({ site, service, writers }: Turn): Promise<void> {
  return site.until(`${service} waits for its data`, async () => {
    const tasks = await site.lab.tasks(service, site.desk).catch(() => []);
    const waits = tasks.some(({ DesiredState, Status }) =>
      DesiredState !== "shutdown" && Status.State === "pending" && /missing/.test(Status.Err ?? "")
    );
    assert(!waits || writers.containers().length === 0, `${service} runs without its data`);
    return waits;
  });
}

/** The disk is away while the stack is down, when its container ends, or after a boot. */
async function unmount(turn: Turn): Promise<void> {
  const { site, random, home, writers } = turn;
  const host = site.lab.host(home);
  const when = pick(random, ["down", "kill", "boot"] as const);
  if (when === "down") await down(site);
  if (when === "boot") {
    await site.break(home, "crash");
    await site.heal({ withDisk: false });
  } else await shell(site, home, `umount -l ${DISK}`);
  if (when === "kill") {
    const pid = `$(docker inspect -f '{{.State.Pid}}' ${writers.containers()[0]!.id})`;
    await shell(site, home, `pid=${pid}; [ $pid -gt 0 ]; kill -KILL $pid`);
  }
  if (when !== "down") await waitsForData(turn);
  await refused(turn, BLOG_FOLDER);
  await shell(site, home, `test ! -e ${BLOG_FOLDER}`);
  site.log(`  ${home}$ mount ${DISK}`);
  await mountDisk(host);
  // A task that waits needs no command.
  if (when === "down") await site.up();
}

/** Deletes data behind fleet's back. A folder is emptied, deleted or made anew. */
async function destroy({ site, random, home }: Turn, name: string): Promise<void> {
  const line = name !== BLOG_FOLDER
    ? `docker ps -aq -f volume=${name} | xargs -r docker rm -f; docker volume rm ${name}`
    : pick(random, [
      `rm -r ${name}/*`,
      `rm -r ${name}`,
      `rm -r ${name}; mkdir -m 777 ${name}`,
    ]);
  await shell(site, home, line);
}

/** Data with a backup is lost, and the person types what the refusal advises. */
async function wipe(turn: Turn): Promise<void> {
  const { site, random, service, writers } = turn;
  await site.type(`fleet volume update --copies 1 ${writers.database.data.join(" ")}`);
  await (chance(random, 0.5) ? backUp(turn) : site.type("fleet stack backup blog"));
  const isDown = chance(random, 0.5);
  await (isDown ? down(site) : site.type(`fleet stop ${service}`));
  const name = pick(random, writers.database.data);
  await destroy(turn, name);
  if (!isDown) {
    await site.type(`fleet start -d ${service}`);
    await waitsForData(turn);
  }
  const refusal = await refused(turn, name);
  const [restore] = /fleet (volume|stack) restore [^;\n]+/.exec(refusal) ?? [];
  assert(restore, `the refusal names no backup: ${refusal}`);
  await site.type(`${restore} --yes`);
  await site.up();
}

/** The person wants a new blog. Each piece of data needs its own consent. */
async function startAnew(turn: Turn): Promise<void> {
  const { site } = turn;
  const { code, stderr } = await site.try("fleet down --volumes -p blog");
  assert(code === 0 || site.isTurbulent, stderr);
  // A node that has left and joined again has data without a record.
  for (const line of stderr.match(/fleet volume rm .*/g) ?? []) await site.type(`${line} --yes`);
  await shell(site, turn.home, `rm -r ${BLOG_FOLDER}/*`);
  await refused(turn, BLOG_FOLDER);
  // The database may start on any node, and a node can have a folder that it has left there.
  for (const host of site.hosts) {
    await shell(site, host, `mkdir -p -m 777 ${BLOG_FOLDER}; rm -rf ${BLOG_FOLDER}/*`);
  }
  for (const writers of blogWriters(site)) {
    writers.mayBeEmpty = true;
    writers.losses.push({ fromMs: 0, toMs: Date.now() });
  }
  await site.up(`--start-empty ${BLOG_FOLDER} `);
  for (const writers of blogWriters(site)) await site.createTables(writers);
}

/** The manager comes back from a backup that knows nothing of what has happened to the data since. */
async function restoreOldCluster(turn: Turn): Promise<void> {
  const { site, random, writers, home } = turn;
  await site.setManagers([site.desk]);
  const { folder } = site.lab.lab.layout;
  const backup = `--passphrase-file ${folder}/password ${folder}/cluster-${random.float()}.backup`;
  await site.type(`fleet backup ${backup}`);
  const to = await otherHost(turn);
  await site.type(`fleet volume move --from ${home} ${writers.database.data[0]} ${to}`);
  if (writers.database.stack === "blog" && chance(random, 0.5)) await deployNew(turn);
  // The old data is stale only once the new place has a row of its own.
  await site.until(`${to} has acknowledged a row`, () => writers.last?.container.host === to);
  await site.type("fleet leave --force --yes");
  await site.type(`fleet restore --yes ${backup}`);
}

/** Brings back one moment of both databases, after a further version and perhaps after `down`. */
async function restoreStack(turn: Turn): Promise<void> {
  const { site, random } = turn;
  await site.type("fleet stack backup blog");
  if (chance(random, 0.5)) await deployNew(turn);
  if (chance(random, 0.3)) await down(site);
  await site.type("fleet stack restore --yes blog");
}

const blog = (run: Step["run"], more: Partial<Step> = {}): Step => ({ aim: "blog", run, ...more });

export const APP_STEPS: Readonly<Record<string, Step>> = {
  "up": blog(deployNew, { weight: 2, overlaps: true }),
  "up-typo": blog(deployTypo),
  "rollback": blog(({ site }) => rollBack(site), { overlaps: true }),
  "down": blog(async ({ site, random }) => {
    await down(site);
    await (chance(random, 0.7) ? site.up() : rollBack(site));
  }, { weight: 2, overlaps: true }),
  "unmount": blog(unmount, { aim: "blog_db", weight: 2 }),
  "wipe": blog(wipe, { weight: 2 }),
  "start-anew": blog(startAnew, { aim: "blog_db" }),
  "stack-backup": blog(({ site }) => site.type("fleet stack backup blog"), { overlaps: true }),
  "stack-restore": blog(restoreStack),
  "stack-move": blog(
    async (turn) => await turn.site.type(`fleet stack move --yes blog ${await otherHost(turn)}`),
    { overlaps: true },
  ),
  "old-cluster": { aim: "any", weight: 2, run: restoreOldCluster },
};
