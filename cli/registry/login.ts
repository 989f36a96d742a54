import { FleetError, withCause } from "@/src/base/errors.ts";
import { loginKey } from "@/src/model/images/registry_login.ts";
import { registryNamed } from "@/src/features/images/model/logins.ts";
import { ApiError } from "@/src/client/client.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[server]", "HOST or HOST:PORT (default Docker Hub)")
      .value("-u, --username <string>", "User name")
      .flag("--password-stdin", "Read the password from standard input")
      .value("--helper <name>", "Ask the managers' program docker-credential-NAME at each pull")
      .addHelpText(
        "after",
        "\nAll nodes pull images of this registry with the login. The managers store it encrypted, and nodes get it\n" +
          "for each pull. With --helper, short-lived logins such as those of Amazon ECR are always fresh.",
      )
      .examples(
        "fleet registry login -u ann registry.example.com",
        "fleet registry login --helper ecr-login 123456789012.dkr.ecr.eu-west-1.amazonaws.com",
      ),
  async run({ client, env, print }, [given = ""], { helper, username, passwordStdin }) {
    const Server = registryNamed(given);
    if (helper !== undefined) {
      await client.post("/fleet/registries", { body: { Server, Helper: helper } });
      print(`All nodes pull from ${Server} with docker-credential-${helper} of the managers`);
      return;
    }
    const Username = username ?? await env.stdin.readLine({ prompt: "User name: " });
    const typed = passwordStdin
      ? new TextDecoder().decode(await env.stdin.readAll("other")).replace(/\r?\n$/, "")
      : await env.stdin.readLine({ prompt: "Password: ", hidden: true });
    if (!Username || !typed) {
      throw new FleetError("invalid", "a login needs a user name and a password");
    }
    // The agent's Docker Engine checks the login before the managers store it.
    await client.post("/auth", {
      body: { username: Username, password: typed, serveraddress: loginKey(Server) },
    }).catch((error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
      throw new FleetError(
        "unauthorized",
        withCause(`the login ${Username} for ${Server} failed, and was not stored`, error),
      );
    });
    await client.post("/fleet/registries", { body: { Server, Username, Password: typed } });
    print(`All nodes pull from ${Server} as ${Username}`);
  },
});
