/** The stacks in a cluster of a release: scripts that deploy them, and their use after an upgrade. */
import assert from "node:assert/strict";
import type { StandbyState } from "@/src/model/stacks/standby_state.ts";
import { until } from "../../support/until.ts";
import type { FleetLab } from "./fleet_lab.ts";
import { isBefore, type Release } from "./released.ts";

interface Upgrade {
  /** The release that has stored the stacks. */
  readonly release: Release;
  readonly endedAtMs: number;
}

/** A standby's interval is a minute, and longer on a busy machine. */
const NEXT_COPY_MS = 300_000;

/** Each version has its own file and variable. */
const PROJECT = `
mkdir wiki
cat >wiki/compose.yaml <<'END'
services:
  web:
    image: busybox:latest
    command: sleep 9999
    init: true
    env_file: .env
    volumes: [./page:/page:ro, notes:/notes]
volumes: { notes: }
END
deploy() (cd wiki; echo $1 >page; echo WORD=$1 >.env; fleet up --quiet --pull never $2)
note() { fleet exec wiki_web.1 -- sh -c "echo $1 >/notes/all"; }`;

/** Level 2: two versions, stored as configs and secrets. */
export const WIKI_IN_CONFIGS = `${PROJECT}
deploy first
deploy second
note kept`;

/** Level 3: begins a safe update. Its trial takes 15 s, in which the caller can do other work. */
export const WIKI_UPDATE = `${PROJECT}
deploy first
note checkpoint
deploy second --safe &
update=$!`;

/** Level 3: follows {@link WIKI_UPDATE}, and needs a backup repository. */
export const WIKI_BACKUP = `
wait $update
note backup
fleet stack backup wiki
note kept`;

/** Level 4: a stopped container in its second life, with a line for each start outside any volume. */
export const PAD_STOPPED = `
mkdir pad
cat >pad/compose.yaml <<'END'
services:
  app:
    image: busybox:latest
    command: sleep 9999
    init: true
    post_start: [{ command: sh -c 'echo start >>/starts' }]
END
(cd pad; fleet compose up -d --pull never; fleet compose restart; fleet compose stop)`;

/** Level 5: a plain container with a file in place, which its owner has stopped at the engine. */
export const MAIL_STOPPED = `
mkdir mail
echo old >mail/motd
cat >mail/compose.yaml <<'END'
services:
  app:
    image: busybox:latest
    command: sleep 9999
    init: true
    restart: unless-stopped
    volumes: [./motd:/motd:ro]
END
(cd mail; fleet up --quiet --pull never)
docker -H "$FLEET_DOCKER_HOST" stop mail-app-1
echo new >mail/motd`;

/** Level 6: an app with a standby. It keeps writing, so its copies go on during the upgrade. */
export const CLOCK_STANDBY = `
mkdir clock
cat >clock/compose.yaml <<'END'
services:
  app:
    image: busybox:latest
    command: sh -c 'while date >>/data/times; do sleep 1; done'
    init: true
    restart: always
    volumes: [data:/data]
volumes: { data: }
END
(cd clock; fleet up --quiet --pull never; fleet stack standby)`;

/** The file, the data and the variable. */
const readWiki = (lab: FleetLab): Promise<string> =>
  lab.fleet("h1", "exec", "wiki_web.1", "--", "sh", "-c", "echo $(cat /page /notes/all) $WORD");

/** Rolls back to a version of {@link WIKI_IN_CONFIGS}. */
async function rollBackWiki(lab: FleetLab): Promise<void> {
  assert.equal(await readWiki(lab), "second kept second\n");
  await lab.fleet("h1", "stack", "rollback", "--yes", "--quiet", "wiki");
  assert.equal(await readWiki(lab), "first kept first\n");
}

/** Brings back the version and the checkpoint from before {@link WIKI_UPDATE}. */
async function undoWikiUpdate(lab: FleetLab, { release }: Upgrade): Promise<void> {
  assert.equal(await readWiki(lab), "second kept second\n");
  await lab.fleet("h1", "stack", "rollback", "--data", "--yes", "--quiet", "wiki");
  // A checkpoint of 0.6.0 or newer leaves the edit of a file in place.
  const page = isBefore(release, "6e96b7d") ? "first" : "second";
  assert.equal(await readWiki(lab), `${page} checkpoint first\n`);
}

/** Brings back the version and the data of {@link WIKI_BACKUP}. */
async function restoreWiki(lab: FleetLab): Promise<void> {
  await lab.fleet("h1", "stack", "restore", "--yes", "wiki");
  assert.equal(await readWiki(lab), "second backup second\n");
}

/** Starts the container of {@link PAD_STOPPED}. */
async function startPad(lab: FleetLab): Promise<void> {
  await lab.fleet("h1", "compose", "-p", "pad", "start");
  const [task] = await lab.tasks("pad_app");
  const { ContainerID } = task!.Status.ContainerStatus!;
  assert.equal(await lab.docker("h1", "inspect", "-f", "{{.Name}}", ContainerID!), "/pad-app-1\n");
  const starts = await lab.fleet("h1", "exec", "pad_app.1", "--", "cat", "/starts");
  assert.equal(starts, "start\n".repeat(3));
}

/** Starts the container of {@link MAIL_STOPPED}. */
async function startMail(lab: FleetLab): Promise<void> {
  const state = await lab.docker("h1", "inspect", "-f", "{{.State.Status}}", "mail-app-1");
  assert.equal(state, "exited\n");
  await lab.fleet("h1", "compose", "-p", "mail", "start");
  assert.equal(await lab.docker("h1", "exec", "mail-app-1", "cat", "/motd"), "new\n");
}

/** Waits for a copy of {@link CLOCK_STANDBY} that upgraded nodes have made. */
async function awaitClockCopy(lab: FleetLab, { endedAtMs }: Upgrade): Promise<void> {
  await until("the standby has a new copy", async () => {
    const standby = await lab.get<StandbyState>("h1", "/fleet/stacks/clock/standby");
    if (standby.State === "ready" && Date.parse(standby.CopiedAt!) > endedAtMs) return true;
    throw new Error(JSON.stringify(standby));
  }, NEXT_COPY_MS);
}

interface StackUse {
  /** The script whose data this step needs. */
  readonly script: string;
  readonly name: string;
  readonly run: (lab: FleetLab, upgrade: Upgrade) => Promise<void>;
}

/** The steps of a test after the upgrade, in their order. */
export const STACK_USES: readonly StackUse[] = [
  {
    script: WIKI_IN_CONFIGS,
    name: "a stack rolls back to a version that was a config",
    run: rollBackWiki,
  },
  { script: WIKI_UPDATE, name: "a safe update of the old release is undone", run: undoWikiUpdate },
  {
    script: WIKI_BACKUP,
    name: "a stack's backup of the old release is restored",
    run: restoreWiki,
  },
  { script: PAD_STOPPED, name: "a container that the old release has kept starts", run: startPad },
  { script: MAIL_STOPPED, name: "a stop at the engine holds until a start", run: startMail },
  { script: CLOCK_STANDBY, name: "a standby of the old release gets copies", run: awaitClockCopy },
];
