import { FleetError } from "@/src/base/errors.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { getNode, ownNodeId } from "@/src/client/nodes.ts";
import type { SshLogin } from "../environment.ts";
import { parseUint } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import { parseDestination, SSH_LABEL, sshOf } from "@/src/client/ssh_destination.ts";

export const verb = defineVerb({
  define: (command) =>
    command.usage("[options] NODE [--] [COMMAND [ARG...]]").endFlagsAfterFirstArgument()
      .argument("<node>", "Name or id of a node, or self")
      .argument("[command...]", "Command and its arguments; a login shell without")
      .value("-l, --user <user>", "User to log in as")
      .value("-p, --port <uint>", "Port of its SSH server", parseUint)
      .flag("-t, --tty", "Give the command a terminal")
      .addHelpText(
        "after",
        `\nUses OpenSSH with its keys and settings. The address is the one given to fleet machine add, stored in\n` +
          `the node's label ${SSH_LABEL} (user@machine:port), or else the node's own address. If fleet itself is\n` +
          "connected over ssh://, that machine is the jump host. The remote shell parses the command's joined words.",
      )
      .examples(
        "fleet ssh h2",
        "fleet ssh h2 -- df -h /var/lib/docker",
        `fleet node update --label-add ${SSH_LABEL}=ann@192.168.10.7:2222 h2`,
      ),
  /** Resolves to the exit code of ssh, which passes on the remote command's exit code. */
  async run({ client, env, via }, [reference = "", ...words], { user, port, tty }) {
    const command = words[0] === "--" ? words.slice(1) : words;
    const node = await getNode(client, reference);
    // If the target is the node that we are already connected to over SSH, no jump host is needed.
    const itself = via !== undefined && await ownNodeId(client) === node.ID;
    const known = itself ? via : sshOf(node);
    const address = node.Status.Addr;
    if (known === undefined && !address) {
      throw new FleetError(
        "not-found",
        `the SSH address of ${reference} is unknown: set it with fleet node update --label-add ${SSH_LABEL}=user@machine ${
          shellWord(reference)
        }`,
      );
    }
    const login: SshLogin = {
      ...(known === undefined ? { host: address! } : parseDestination(known)),
      ...(via === undefined || itself || known === via ? {} : { jump: via }),
      ...(user === undefined ? {} : { user }),
      ...(port === undefined ? {} : { port }),
      ...(tty ? { tty } : {}),
      command,
    };
    return await env.login(login);
  },
});
