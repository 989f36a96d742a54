import { FleetError } from "@/src/base/errors.ts";
import { absolutePath } from "@/src/core/stack/paths.ts";
import { DEFAULT_SOCKET, parseHost, sshDestination } from "@/src/client/client.ts";
import { defineVerb } from "../verb.ts";
import { checkContextName, readContexts, writeContexts } from "./store.ts";

/** Without the socket's path, Docker's client reaches the engine, which knows no cluster. */
const dockerHint = (host: string, socket: string = DEFAULT_SOCKET): string =>
  `Docker's own client needs the socket too: docker context create NAME --docker host=${host}${socket}`;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<name>", "Name of the context")
      .value("--host <address>", "unix:///path, tcp://address:port or ssh://user@machine")
      .value("--cert-path <folder>", "Folder with ca.pem, cert.pem and key.pem, for tcp://")
      .value("--description <text>", "Description")
      .addHelpText("after", `\n${dockerHint("ssh://user@machine")}`)
      .examples(
        "fleet context create office --host ssh://root@192.168.10.5",
        "fleet context use office",
      ),
  async run({ env, print, warn }, [name = ""], { host, description, certPath }) {
    checkContextName(name);
    if (!host) {
      throw new FleetError("invalid", "--host is missing: give the address of the cluster's agent");
    }
    parseHost(host);
    const { current, contexts } = await readContexts(env);
    if (contexts[name]) throw new FleetError("conflict", `context "${name}" already exists`);
    const places = { folder: env.cwd(), home: env.variable("HOME") ?? "/root" };
    const context = {
      host,
      ...(description ? { description } : {}),
      ...(certPath ? { certPath: absolutePath(certPath, places) } : {}),
    };
    await writeContexts(env, { current, contexts: { ...contexts, [name]: context } });
    print(name);
    const destination = sshDestination(host);
    const socket = env.variable("FLEET_REMOTE_SOCKET") || undefined;
    if (destination) warn(dockerHint(`ssh://${destination}`, socket));
  },
});
