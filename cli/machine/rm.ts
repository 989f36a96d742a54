import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import type { ApiNode } from "@/src/client/api_types.ts";
import { getNode, hostname, ownNodeId } from "@/src/client/nodes.ts";
import { type ApiClient, ApiError, isPassing } from "@/src/client/client.ts";
import { confirm } from "../confirm.ts";
import { putNode } from "../node/shared.ts";
import { segment } from "@/src/client/query.ts";
import { errorLine } from "../several.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { findMachine, knownNodes } from "@/src/client/find_machine.ts";
import { onMachine, SUDO } from "./ssh.ts";
import { warnOfLeftData } from "../node/left_data.ts";
import { AGAIN, poll } from "../poll.ts";

/** Timeout for demoting a manager. A leader must transfer its leadership first. */
const DEMOTE_TIMEOUT_MS = 60_000;
const POLL_MS = 200;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<node>", "A node's name, or an SSH destination (user@machine[:port])")
      .flag("--uninstall", "Also uninstall fleet and delete its data")
      .flag("-f, --force", "Remove the node even if the machine cannot be reached")
      .flag("-y, --yes", "Do not ask for confirmation")
      .addHelpText(
        "after",
        "\nMakes the machine leave its cluster and removes its node. A manager is demoted first. The machine's\n" +
          "tasks start on other nodes. Its volumes and folders stay on it: fleet node drain --move-volumes moves them.",
      )
      .examples("fleet machine rm root@192.168.10.7", "fleet machine rm --uninstall h3"),
  async run(context, [text = ""], { uninstall, force, yes }) {
    const { client, env, print, warn } = context;
    const { node, destination } = await findMachine(client, text);
    if (node?.Spec.Role === "manager") await refuseOwnManager(client, node);
    if (node) await warnOfLeftData(context, [node.ID], "remove");
    else {
      warn(
        `No manager lists ${text}, so its data is not checked. If it is a manager, demote it first, or its cluster can lose the quorum.`,
      );
    }
    await confirm(env, `Remove ${text} from its cluster?`, yes);
    if (node?.Spec.Role === "manager") await demote(context, node);
    if (!node) await refuseUnknownManager(context, destination, force);
    try {
      print((await onMachine(env, destination, `${SUDO}$sudo "$fleet" leave --force`)).trim());
      if (uninstall) {
        await onMachine(
          env,
          destination,
          `${SUDO}$sudo sh -s -- --uninstall --purge --yes >&2`,
          await env.installScript(),
        );
        print("fleet was uninstalled.");
      }
    } catch (error) {
      if (!force || !node) throw error;
      warn(`${errorLine(error)}; continuing`);
    }
    if (!node) return warn('Remove its node with "fleet node rm" once it is down.');
    try {
      await client.remove(`/nodes/${segment(node.ID)}`, { query: { force: true } });
      print(`${hostname(node)} was removed from the cluster.`);
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 404)) throw error;
    }
  },
});

/**
 * Refuses to remove the manager that this command is connected to: once demoted, that manager could
 * not remove its own node. The check is skipped for the cluster's only manager, whose demotion
 * fails anyway.
 * @throws FleetError conflict
 */
async function refuseOwnManager(client: ApiClient, node: ApiNode): Promise<void> {
  const { ID } = node;
  if (await ownNodeId(client) !== ID) return;
  const nodes = await client.get<ApiNode[]>("/nodes");
  if (!nodes.some((other) => other.ID !== ID && other.Spec.Role === "manager")) return;
  throw new FleetError(
    "conflict",
    `this command is connected to ${
      hostname(node)
    } itself: connect to another manager with --host or --context`,
  );
}

/**
 * Refuses to remove `machine` if it turns out to be a manager that the cluster knows by another
 * name or, without `force`, one of several managers of any cluster. Removed without a demotion, that
 * manager would still count towards the quorum. The check trusts what the machine reports. This is
 * safe, because the answer is not used to change anything.
 * @throws FleetError conflict
 */
async function refuseUnknownManager(
  { client, env }: VerbContext,
  machine: string,
  force = false,
): Promise<void> {
  const managers = (await knownNodes(client)).filter(({ Spec }) => Spec.Role === "manager");
  if (force && managers.length < 2) return;
  const script = `${SUDO}$sudo "$fleet" info --format '{{.Swarm.NodeID}} {{.Swarm.Managers}}' || :`;
  const [id = "", count] = (await onMachine(env, machine, script)).trim().split(" ");
  const found = managers.find(({ ID }) => ID === id);
  if (!found && !force && Number(count) > 1) {
    throw new FleetError(
      "conflict",
      `${machine} is one of ${count} managers of its cluster: run fleet node demote ${
        shellWord(id)
      } there first, or add --force`,
    );
  }
  if (!found || managers.length < 2) return;
  const name = hostname(found);
  throw new FleetError(
    "conflict",
    `${machine} is ${name}, a manager of this cluster: fleet node demote ${shellWord(name)} first`,
  );
}

/**
 * Demotes a manager before it leaves the cluster. Otherwise it would still count towards the
 * quorum.
 * @throws FleetError timeout
 */
async function demote({ client, env, warn }: VerbContext, { ID }: ApiNode): Promise<void> {
  const node = await getNode(client, ID);
  warn(`Demoting ${hostname(node)} to a worker first …`);
  await putNode(client, node, { ...node.Spec, Role: "worker" });
  const deadline = env.now() + DEMOTE_TIMEOUT_MS;
  const isManager = () =>
    getNode(client, ID).then(({ ManagerStatus }) => ManagerStatus !== undefined, (error) => {
      // If the demoted node was the leader, requests fail until a new leader is elected. Keep
      // waiting in that case.
      if (isPassing(error)) {
        return true;
      }
      throw error;
    });
  await poll(env, { everyMs: POLL_MS }, async () => {
    if (!await isManager()) return;
    if (env.now() <= deadline) return AGAIN;
    throw new FleetError("timeout", `${hostname(node)} is still a manager; try again`);
  });
}
