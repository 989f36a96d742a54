import { FleetError } from "@/src/base/errors.ts";
import { fileText } from "@/src/base/text_file.ts";
import type { ApiInfo } from "@/src/client/api_types.ts";
import { ensureAgent } from "../ensure_agent.ts";
import { choice } from "../spec/values.ts";
import { defineVerb } from "../verb.ts";
import type { JoinPreview } from "@/src/model/ports/node_mesh.ts";
import { PUBLIC_PORTS_FLAG } from "./public_ports.ts";

export const verb = defineVerb({
  define: (command) =>
    command.usage("[options] HOST:PORT").argument("<host:port>", "A manager of the cluster")
      .value("--token <string>", "Join token (fleet join-token worker, on a manager)")
      .value("--token-file <path>", "Read the token from a file, or from standard input (-)")
      .value("--advertise-addr <address>", "Address for other nodes (ip or interface[:port])")
      .value("--listen-addr <address>", "Address to listen on (default the agent's)")
      .value("--data-path-addr <address>", "Address for traffic between containers")
      .value(
        "--availability <word>",
        "active, pause or drain (default active)",
        choice("active", "pause", "drain"),
      )
      .value(...PUBLIC_PORTS_FLAG)
      .flag("--dry-run", "Only name the ports that would answer at this machine's public address")
      .examples("fleet join --token SWMTKN-1-… 192.168.10.5:2377"),
  async run(context, [remote = ""], flags) {
    const { client, env } = context;
    // The token can come from a file or standard input, because command-line arguments are visible
    // to other users.
    const bytes = flags.tokenFile === undefined
      ? undefined
      : flags.tokenFile === "-"
      ? await env.stdin.readAll("other")
      : await env.readFile(flags.tokenFile, "other");
    const token = bytes === undefined
      ? flags.token
      : fileText(flags.tokenFile ?? "-", bytes).trim();
    if (!token) {
      throw new FleetError(
        "invalid",
        '--token is required: "fleet join-token worker" on a manager prints the whole command',
      );
    }
    await ensureAgent(context);
    const body = {
      ListenAddr: flags.listenAddr ?? "",
      AdvertiseAddr: flags.advertiseAddr ?? "",
      DataPathAddr: flags.dataPathAddr ?? "",
      RemoteAddrs: [remote],
      JoinToken: token,
      Availability: flags.availability ?? "active",
      PublicPorts: flags.publicPorts,
    };
    if (flags.dryRun) {
      const { Offers } = await client.post<JoinPreview>("/fleet/tokens/preview", { body });
      return Offers.forEach((sentence) => context.print(sentence));
    }
    const joined = await client.post<{ Warnings?: string[] } | undefined>("/swarm/join", { body });
    const info = await client.get<ApiInfo>("/info");
    const role = info.Swarm?.ControlAvailable ? "manager" : "worker";
    context.print(`This node joined a swarm as a ${role}.`);
    for (const warning of joined?.Warnings ?? []) context.warn(`Warning: ${warning}`);
  },
});
