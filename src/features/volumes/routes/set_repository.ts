/** Opens or creates the backup repository, so that the person's password stays on the managers. */
import type { Backend } from "../../../api/backend.ts";
import { nodeLink } from "../../../api/node_answer.ts";
import { FleetError, kindOf, messageOf } from "../../../base/errors.ts";
import { callNode } from "../../../model/call_node.ts";
import { managerBelow } from "../../../model/levels.ts";
import type { AnswerOf, ArgsOf, NodeCall } from "../../../model/node_call.ts";
import { knowsCall } from "../../../model/node_call.ts";
import { checkNewPassword } from "../core/control/volume_backups.ts";
import { isOlder } from "../../../base/versions.ts";
import { BACKUP_CALLS, STATE_CALLS } from "../model/backup_calls.ts";
import { NEWER_RESTIC, RESTIC, shownUrl } from "../model/backup_repository.ts";
import type { RepositoryAccess } from "../model/backup_repository.ts";
import { repositoryNodes } from "./repository.ts";

type Ask = <C extends NodeCall>(nodeId: string, call: C, args: ArgsOf<C>) => Promise<AnswerOf<C>>;
type Opener = { readonly id: string; readonly name: string };

/** How many nodes are asked whether they reach the repository, before the request fails. */
const MAX_ASKED = 5;

/**
 * Stores the cluster's repository. `isMadeUp` says that fleet has made the password.
 * @throws FleetError conflict, invalid, unauthorized, unavailable
 */
export async function setRepository(
  backend: Backend,
  access: RepositoryAccess,
  isMadeUp: boolean,
  signal: AbortSignal,
): Promise<{ isNew: boolean; problems: string[] }> {
  const { url, password, env } = access;
  const ask: Ask = (nodeId, call, args) =>
    callNode(nodeLink(backend), nodeId, call, args, { signal });
  const { value: { managers, keyMakers } } = await backend.read((view) => {
    const nodes = [...view.all("node")];
    const isOld = managerBelow(view, "kernel", 3) !== undefined;
    return {
      managers: nodes.filter(({ Role }) => Role === "manager").map(({ ID }) => ID),
      keyMakers: nodes.filter((node) => !isOld && knowsCall(node, STATE_CALLS["backup-key"]))
        .map(({ ID }) => ID),
    };
  });
  const isManager = ({ id }: Opener) => Number(managers.includes(id));
  const nodes = (await repositoryNodes(backend)).sort((a, b) => isManager(b) - isManager(a));
  const { first, isNew } = await findOpener(nodes, access, ask);
  if (isNew) checkNewPassword(password);
  else if (isMadeUp) {
    throw new FleetError(
      "conflict",
      `there is a repository at ${shownUrl(url)} already: give its password with --password-file`,
    );
  }
  const old = await oldRestics(nodes, access, ask);
  const problems = old.filter(({ version }) => isOlder(version, RESTIC.oldest)).map((each) =>
    `${each.name}: restic ${each.version} is older than ${RESTIC.oldest}, and cannot check backups: ${NEWER_RESTIC}`
  );
  const [oldOne] = isNew ? old : [];
  if (oldOne) {
    problems.push(
      `the repository does not compress data, because ${oldOne.name} has restic ${oldOne.version} and could not open it otherwise`,
    );
  }
  const open = () =>
    ask(first.id, BACKUP_CALLS["backup-open"], {
      access,
      create: isNew,
      oldFormat: oldOne !== undefined,
    })
      .catch((error: unknown) => {
        if (kindOf(error) !== "unavailable") throw error;
        throw new FleetError("unavailable", `${first.name}: ${messageOf(error)}`);
      });
  const hasKey = keyMakers.includes(first.id);
  if (isNew || !hasKey) await open();
  const key = !hasKey
    ? undefined
    : await ask(first.id, STATE_CALLS["backup-key"], { access }).catch(
      async (error: unknown) => {
        // A repository that can only be read still serves restores.
        await open();
        problems.push(
          `the cluster's state is not saved until a key can be added: ${messageOf(error)}`,
        );
        return undefined;
      },
    );
  if (key && !isManager(first)) {
    problems.push(
      `no manager reaches the repository, so worker ${first.name} got the password that also opens the cluster's state`,
    );
  }
  await backend.call("repository.set", { url, password, env, ...(key && { key }) }, signal);
  const forNodes = { ...access, ...(key && { password: key.password, key: key.id }) };
  await Promise.all(
    nodes.filter((node) => node !== first).map(async ({ id, name }) => {
      await ask(id, BACKUP_CALLS["backup-open"], { access: forNodes })
        .catch((error: unknown) => problems.push(`${name}: ${messageOf(error)}`));
    }),
  );
  return { isNew, problems };
}

/** The nodes whose restic opens only the old format. Nodes before 0.3.0 do not tell their version. */
async function oldRestics(
  nodes: readonly Opener[],
  { url }: RepositoryAccess,
  ask: Ask,
): Promise<{ name: string; version: string }[]> {
  const request = { access: { url, password: "", env: {} } };
  const found = await Promise.all(nodes.map(async ({ id, name }) => {
    const version = await ask(id, BACKUP_CALLS["backup-restic"], request).catch(() => "");
    return /^[\d.]{1,20}$/.test(version) && isOlder(version, RESTIC.compressing)
      ? [{ name, version }]
      : [];
  }));
  return found.flat();
}

/**
 * Finds the first node that sees the repository, or else the first that can create it. The nodes
 * get a wrong password for this, which only an existing repository refuses.
 */
async function findOpener(
  nodes: readonly Opener[],
  access: RepositoryAccess,
  ask: Ask,
): Promise<{ first: Opener; isNew: boolean }> {
  const probe = { access: { ...access, password: crypto.randomUUID() } };
  let creator: Opener | undefined;
  let failure: unknown;
  for (const first of nodes.slice(0, MAX_ASKED)) {
    const error = await ask(first.id, BACKUP_CALLS["backup-open"], probe).catch((error: unknown) =>
      error
    );
    if (kindOf(error) === "unauthorized") return { first, isNew: false };
    if (kindOf(error) !== "not-found") failure ??= error;
    else {
      creator ??= first;
      // Only a folder can differ between nodes.
      if (!access.url.startsWith("/")) break;
    }
  }
  if (creator) return { first: creator, isNew: true };
  throw failure;
}
