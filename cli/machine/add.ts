import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import { quoted } from "@/src/base/shell_words.ts";
import type { ApiNode, ApiSwarm } from "@/src/client/api_types.ts";
import { ApiError } from "@/src/client/client.ts";
import { getNode, hostname } from "@/src/client/nodes.ts";
import { putNode } from "../node/shared.ts";
import { choice } from "../spec/values.ts";
import { managerAddress } from "../swarm/join_command.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { checkDestination, SSH_LABEL } from "@/src/client/ssh_destination.ts";
import { onMachine, SUDO } from "./ssh.ts";
import { withOwnLabel } from "@/src/model/labels/own_labels.ts";
import type { PublicPorts } from "@/src/model/ports/node_mesh.ts";
import { PUBLIC_PORTS_FLAG } from "../swarm/public_ports.ts";
import { AGAIN, poll } from "../poll.ts";

/** How long to wait for a new node to appear in the node list and report its name. */
const KNOWN_TIMEOUT_MS = 30_000;
const POLL_MS = 200;
/** install.sh stores the public key for verifying releases here. */
const RELEASE_KEY = "/etc/fleet/release.pem";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<machine>", "SSH destination, user@machine[:port]")
      .value("--role <word>", "worker (default) or manager", choice("worker", "manager"))
      .value("--advertise-addr <address>", "Address of the machine for other nodes")
      .value(
        "--from <url>",
        "Release server to install from (default FLEET_RELEASES, else this executable)",
      )
      .flag("--unsigned", "Accept a release without a signature")
      .flag("--no-install", "Only join: fleet is already installed")
      .value(...PUBLIC_PORTS_FLAG)
      .addHelpText(
        "after",
        "\nInstalls fleet on the machine as a service, and Docker if it is missing. Then the machine joins. Needs\n" +
          `root on the machine, or sudo without a password. The node's label ${SSH_LABEL} stores its SSH address.`,
      )
      .examples(
        "fleet machine add root@192.168.10.7",
        "fleet machine add --role manager ann@node4:2222",
      ),
  async run(context, [machine = ""], flags) {
    const { client, print, warn } = context;
    checkDestination(machine);
    const role = flags.role ?? "worker";
    const { JoinTokens } = await client.get<ApiSwarm>("/swarm");
    const { address } = await managerAddress(client);
    if (!flags.noInstall) await install(context, machine, flags);
    const before = new Set((await client.get<ApiNode[]>("/nodes")).map(({ ID }) => ID));
    warn(`Joining the cluster as a ${role} …`);
    const token = role === "manager" ? JoinTokens.Manager : JoinTokens.Worker;
    const advertise = flags.advertiseAddr ? `--advertise-addr ${quoted(flags.advertiseAddr)} ` : "";
    const said = await join(
      context,
      { machine, token, args: advertise + quoted(address) },
      flags.publicPorts,
    );
    const id = /^node=(\w+)$/m.exec(said)?.[1];
    print(said.replace(/^node=.*$/m, "").trim());
    // Refuse an id that belongs to an existing node. Otherwise the new machine could claim that
    // node's id, and `fleet ssh` and `machine env` for the node would go to the new machine.
    if (id && before.has(id)) {
      throw new FleetError(
        "conflict",
        `${machine} says that it is node ${id}, which was in the cluster before: check that machine; no label was changed`,
      );
    }
    if (id) print(`${await remember(context, id, machine)} is ${machine}`);
  },
});

/** Runs the join on the machine, and returns its output. */
function join(
  context: VerbContext,
  target: { readonly machine: string; readonly token: string; readonly args: string },
  ports: PublicPorts | undefined,
): Promise<string> {
  const { machine, token, args } = target;
  // Pass the token on standard input: every user of the machine can read a command's arguments.
  const command = `echo "$token" | $sudo "$fleet" join --token-file - ${args}`;
  const choice = ports ? ` --public-ports ${ports}` : "";
  return onMachine(
    context.env,
    machine,
    `${SUDO}read -r token\n${command}${choice} && ` +
      `$sudo "$fleet" info --format 'node={{.Swarm.NodeID}}'`,
    new TextEncoder().encode(`${token}\n`),
  );
}

async function install(
  { env, warn }: VerbContext,
  machine: string,
  { from, unsigned }: { readonly from?: string; readonly unsigned?: boolean },
): Promise<void> {
  const releases = (from ?? env.variable("FLEET_RELEASES"))?.replace(/\/$/, "");
  // Send the local release key to the new machine, which uses the key to verify its upgrades.
  const key = await env.readFile(RELEASE_KEY, "other").then(
    (bytes) => new TextDecoder().decode(bytes).trim(),
    (error) => {
      if (unsigned || kindOf(error) === "not-found") return "";
      throw new FleetError(
        "invalid",
        `cannot read ${RELEASE_KEY}: ${messageOf(error)}; make it readable`,
      );
    },
  );
  const keyed = key === "" ? "" : `FLEET_RELEASE_KEY=${quoted(key)} `;
  if (releases) {
    warn(`Installing fleet on ${machine} from ${releases} …`);
    const settings = `${keyed}FLEET_RELEASES=${quoted(releases)}`;
    if (keyed !== "" && !unsigned) {
      // Send our own copy of install.sh, which verifies the downloaded release against the local
      // release key. The download is then safe even over an untrusted connection.
      const run = `${SUDO}$sudo env ${settings} sh -s -- --yes >&2`;
      await onMachine(env, machine, run, await env.installScript());
      return;
    }
    if (releases.startsWith("http:") && !unsigned) {
      throw new FleetError(
        "invalid",
        `${releases}: install.sh could be replaced on its way over http: use https://, or add --unsigned`,
      );
    }
    const script = `curl -fsSL ${quoted(`${releases}/channels/install.sh`)}`;
    await onMachine(
      env,
      machine,
      `${SUDO}set -e; script=$(${script}); printf '%s\\n' "$script" | $sudo env ${settings} sh -s -- --yes${
        unsigned ? " --unsigned" : ""
      } >&2`,
    );
    return;
  }
  const own = env.executable();
  if (own === undefined) {
    throw new FleetError(
      "unavailable",
      "this fleet runs from source or npm: give --from or --no-install",
    );
  }
  warn(`Installing this fleet on ${machine} …`);
  const executable = await env.readFile(own, "release");
  const digest = await crypto.subtle.digest("SHA-256", executable as Uint8Array<ArrayBuffer>);
  const sum = new Uint8Array(digest).toHex();
  const script = new TextDecoder().decode(await env.installScript());
  await onMachine(
    env,
    machine,
    `${SUDO}set -e
folder=$(mktemp -d); trap 'rm -rf "$folder"' EXIT
cat >"$folder/fleet"
echo '${sum}  fleet' >"$folder/fleet.sha256"
cat >"$folder/install.sh" <<'END OF install.sh'
${script.trimEnd()}
END OF install.sh
$sudo env ${keyed}sh "$folder/install.sh" --yes --unsigned --from "$folder/fleet" >&2`,
    executable,
  );
}

/** Stores the machine's SSH address as a label of its node. Returns the node's name. */
function remember(
  { client, env }: VerbContext,
  id: string,
  machine: string,
): Promise<string> {
  const deadline = env.now() + KNOWN_TIMEOUT_MS;
  return poll(env, { everyMs: POLL_MS }, async () => {
    const late = env.now() > deadline;
    try {
      const node = await getNode(client, id);
      // Wait for the node's name, which its agent reports in its first session.
      if (!late && !node.Spec.Name && !node.Description?.Hostname) return AGAIN;
      const Labels = withOwnLabel(node.Spec.Labels, SSH_LABEL, machine);
      await putNode(client, node, { ...node.Spec, Labels });
      return hostname(node);
    } catch (error) {
      // Try again: the node is not listed yet, or its first status report caused a version
      // conflict.
      if (!(error instanceof ApiError) || late) throw error;
      return AGAIN;
    }
  });
}
