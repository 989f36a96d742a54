import { parseDuration } from "@/src/base/duration.ts";
import { defineVerb } from "../../verb.ts";
import { userPath } from "../shared.ts";

const DEFAULT_TTL_NS = 30 * 24 * 3_600e9;

export const verb = defineVerb({
  define: (command) =>
    command.argument("<person>", "Name")
      .value("--name <string>", "Name of the token (default api)")
      .value("--ttl <duration>", "Time until it expires (default 30d)", parseDuration)
      .addHelpText(
        "after",
        "\nPrints the token, which is shown only once. It has the rights of the person.\n" +
          "Machines join with other tokens: fleet token create, or fleet join-token.",
      )
      .examples("fleet user token create ann", "fleet user token create --name ci --ttl 24h ann"),
  async run({ client, print }, [user = ""], { name = "api", ttl = DEFAULT_TTL_NS }) {
    const { Token } = await client.post<{ Token: string }>(`${userPath(user)}/tokens`, {
      body: { Name: name, TTL: ttl },
    });
    print(Token);
  },
});
