import { registryNamed } from "@/src/features/images/model/logins.ts";
import { segment } from "@/src/client/query.ts";
import { defineVerb } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("[server]", "HOST or HOST:PORT (default Docker Hub)")
      .examples("fleet registry logout registry.example.com"),
  async run({ client, print }, [given = ""]) {
    const server = registryNamed(given);
    await client.remove(`/fleet/registries/${segment(server)}`);
    print(server);
  },
});
