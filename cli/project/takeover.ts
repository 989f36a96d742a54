/** Replaces a project's containers by a stack, or brings them back. See DESIGN.md for the order. */
import { FleetError, messageOf } from "@/src/base/errors.ts";
import { ApiError } from "@/src/client/client.ts";
import { segment } from "@/src/client/query.ts";
import type { DesiredStack } from "@/src/core/stack/convert/desired.ts";
import type { DeployTarget } from "@/src/features/stacks/overview/project_state.model.ts";
import { PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { labelledName } from "@/src/model/containers/container_name.ts";
import { EXIT } from "../exit_codes.ts";
import type { VerbContext } from "../verb.ts";
import { labelled, oldContainers, oldNetworks } from "./compose_project.ts";
import { removeServices } from "./remove_services.ts";
import { spareVolumes } from "./spare_volumes.ts";
import { habitLines, takeoverOf } from "./takeover_plan.ts";
import { NO_TAKEOVER, readTakeover, type Takeover, writeTakeover } from "./takeover_record.ts";
import { awaitJob, type followJob } from "../jobs/follow.ts";
import { AGAIN, poll } from "../poll.ts";

/** The node releases a removed stack's ports and networks within this time. */
const RELEASE_MS = 30_000;
const RETRY_MS = 250;
/** The node renames at once, but a container can have to keep the name of its task. */
const RENAME_MS = 5_000;

/** Returns undefined unless containers or networks of Docker Compose must make way. */
export async function findTakeover(
  { client, warn }: VerbContext,
  { name: stack, services, networks: wanted }: DesiredStack,
  { Services, MayHaveComposeContainers }: DeployTarget,
): Promise<Takeover | undefined> {
  const isNew = Services.length === 0;
  const [containers, old] = await Promise.all([
    // A manager without a working engine can still update a stack.
    MayHaveComposeContainers
      ? oldContainers(client, stack).catch((error) => isNew ? Promise.reject(error) : [])
      : [],
    isNew ? oldNetworks(client, stack) : undefined,
  ]);
  // Compose has nothing here, as on any ordinary day, so no further request is needed.
  if (containers.length === 0 && !old?.length) return undefined;
  const recorded = await readTakeover(client, stack);
  const same = containers.filter(({ service }) => services.some(({ Name }) => Name === service));
  const isUnfinished = containers.some(({ id }) =>
    recorded.containers.some((each) => each.id === id)
  );
  if (!isNew && !isUnfinished) {
    const twins = same.filter(({ runs, restart }) => runs || restart.Name === "always")
      .map(({ name }) => name).join(" ");
    if (twins === "") return undefined;
    return void warn(
      `Docker Compose also has services of ${stack}, which can write to the same data: remove them with "docker rm -f ${twins}"`,
    );
  }
  const found = old ?? await oldNetworks(client, stack).catch(() => []);
  const networks = found.filter(({ Name }) => wanted.some((each) => each.Name === Name));
  if (same.length + networks.length === 0) return undefined;
  const before = isUnfinished ? recorded : { ...NO_TAKEOVER, volumes: recorded.volumes };
  return takeoverOf(containers, networks, before);
}

/**
 * Stops the containers and calls `start`, which deploys and returns the exit code. Undoes both if
 * it fails or the user interrupts.
 */
export async function takeOver(
  context: VerbContext,
  stack: string,
  takeover: Takeover,
  start: (signal: AbortSignal) => Promise<number | void>,
): Promise<number | void> {
  const { client, env } = context;
  const interrupt = new AbortController();
  const stopListening = env.onInterrupt(
    () => interrupt.abort(new FleetError("canceled", "the takeover was interrupted")),
    { hangUp: true },
  );
  try {
    await writeTakeover(client, stack, takeover);
    let code: number = EXIT.failed;
    try {
      await stopProject(context, stack, takeover, interrupt.signal);
      code = await start(interrupt.signal) ?? EXIT.ok;
    } finally {
      if (code !== EXIT.ok) await giveBack(context, stack, takeover);
    }
    if (code !== EXIT.ok) return code;
    await writeTakeover(client, stack, { ...NO_TAKEOVER, volumes: takeover.volumes });
    for (const { id } of takeover.containers) {
      await client.remove(`/containers/${id}`, { query: { force: true } }).catch(unless(404));
    }
  } finally {
    stopListening();
  }
  await spareVolumes(context, stack, takeover);
  await awaitNames(context, stack, takeover);
  for (const line of habitLines(stack)) context.print(line);
}

/** Waits until the new containers have the names of the old ones, because a script may use them next. */
async function awaitNames(
  { client, env, warn }: VerbContext,
  stack: string,
  { containers }: Takeover,
): Promise<void> {
  type Listed = { Labels: Record<string, string>; Names?: string[] };
  const untilMs = env.now() + RENAME_MS;
  await poll(env, { everyMs: RETRY_MS }, async () => {
    const running = await labelled<Listed>(client, "/containers/json", `${PROJECT_LABEL}=${stack}`);
    const lacking = containers.filter(({ name }) =>
      running.some(({ Labels }) => labelledName(Labels) === name) &&
      !running.some(({ Names }) => Names?.includes(`/${name}`))
    ).map(({ name }) => name);
    if (lacking.length === 0) return;
    if (env.now() < untilMs) return AGAIN;
    warn(
      `no container has the name ${
        lacking.join(" or ")
      } yet: in scripts, use "fleet compose exec SERVICE"`,
    );
  });
}

/** Rethrows all errors but the answer with this status. */
const unless = (status: number) => (error: unknown): void => {
  if (!(error instanceof ApiError && error.status === status)) throw error;
};

async function stopProject(
  { client }: VerbContext,
  stack: string,
  { containers, networks }: Takeover,
  signal: AbortSignal,
): Promise<void> {
  for (const { id } of containers.toReversed()) {
    // With `restart: always`, the engine would start even a stopped container after a reboot.
    await client.post(`/containers/${id}/update`, { body: { RestartPolicy: { Name: "no" } } });
    await client.post(`/containers/${id}/stop`).catch(unless(304));
    signal.throwIfAborted();
  }
  for (const { Id, Name } of await oldNetworks(client, stack)) {
    if (networks.some((each) => each.Name === Name)) await client.remove(`/networks/${Id}`);
  }
}

/** The app is down until the takeover is undone. */
const despiteInterrupts: typeof followJob = (context, job) =>
  awaitJob(context, job, new AbortController().signal);

/** Removes the stack's services, and returns the containers to their recorded state. */
export async function giveBack(
  context: VerbContext,
  stack: string,
  takeover: Takeover,
): Promise<void> {
  const { client } = context;
  try {
    // Print nothing before the end, because the terminal may be gone.
    await removeServices({ ...context, print: () => {} }, stack, {}, despiteInterrupts);
    await persist(context, () => restoreNetworks(context, stack, takeover));
    for (const { id, restart } of takeover.containers) {
      await client.post(`/containers/${id}/update`, { body: { RestartPolicy: restart } });
    }
    await persist(context, async () => {
      // A container that cannot start must not hold up the others.
      const errors: unknown[] = [];
      for (const { id } of takeover.containers.filter(({ runs }) => runs)) {
        await client.post(`/containers/${id}/start`).catch(unless(304)).catch((error) =>
          errors.push(error)
        );
      }
      if (errors.length === 0) return;
      await restoreNetworks(context, stack, takeover);
      throw errors[0];
    });
    await writeTakeover(client, stack, { ...NO_TAKEOVER, volumes: takeover.volumes });
  } catch (error) {
    throw new FleetError(
      "unavailable",
      `the takeover of ${stack} is not undone (${
        messageOf(error)
      }): "fleet down -p ${stack}" tries again`,
    );
  }
  context.warn(`The takeover is undone: ${stack} is back under Docker Compose, as it was.`);
}

/** A container refers to its networks by id, so it must join the new ones. */
async function restoreNetworks(
  { client }: VerbContext,
  stack: string,
  { containers, networks }: Takeover,
): Promise<void> {
  const present = await oldNetworks(client, stack);
  const stopped = (await oldContainers(client, stack)).filter(({ runs }) => !runs);
  for (
    const { Name, Driver, EnableIPv6, Internal, Attachable, IPAM, Options, Labels } of networks
  ) {
    if (!present.some((each) => each.Name === Name)) {
      await client.post("/networks/create", {
        body: {
          Name,
          Driver,
          EnableIPv6,
          Internal,
          Attachable,
          IPAM,
          Options,
          Labels,
          CheckDuplicate: true,
        },
      });
    }
    for (const { id: Container, networks: joined } of stopped) {
      const before = containers.find(({ id }) => id === Container)?.networks[Name];
      if (!before) continue;
      const path = `/networks/${segment(Name)}`;
      if (joined[Name]) {
        await client.post(`${path}/disconnect`, {
          body: { Container, Force: true },
        });
      }
      const { Aliases, DriverOpts, IPAMConfig, Links } = before;
      await client.post(`${path}/connect`, {
        body: { Container, EndpointConfig: { Aliases, DriverOpts, IPAMConfig, Links } },
      });
    }
  }
}

async function persist({ env }: VerbContext, attempt: () => Promise<void>): Promise<void> {
  const untilMs = env.now() + RELEASE_MS;
  await poll(env, { everyMs: RETRY_MS }, async () => {
    try {
      await attempt();
    } catch (error) {
      if (env.now() >= untilMs) throw error;
      return AGAIN;
    }
  });
}
