import { FleetError } from "@/src/base/errors.ts";
import { CHANNEL_KINDS, FORMS, type Setting } from "@/src/features/notifications/kinds.model.ts";
import { secretIn } from "../user/shared.ts";
import { defineVerb } from "../verb.ts";
import { reportDelivery } from "./delivery.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<kind>", CHANNEL_KINDS.join(", "))
      .argument("[address]", "URL of the topic, webhook or server")
      .value("--name <name>", "Name of the channel (default its kind)")
      .value("--token-file <file>", "File with the token, password or signing secret; - for stdin")
      .value("--user <name>", "User name at the mail server")
      .value("--from <address>", "Sender of the mails")
      .list("--to <recipient>", "Mail address, or id of the Telegram chat")
      .addHelpText(
        "after",
        "\nfleet asks for missing settings, which keeps secrets out of the shell's history.\n" +
          "A ping fetches its address every minute, so that an outside service notices a dead cluster.",
      )
      .examples(
        "fleet notify add ntfy https://ntfy.example.com/alerts",
        "fleet notify add email smtp://mail.example.com --from fleet@example.com --to ann@example.com",
        "fleet notify add ping https://status.example.com/api/push/KEY",
      ),
  async run(context, [word, address], { name, tokenFile, user, from, to }) {
    const Kind = CHANNEL_KINDS.find((kind) => kind === word);
    if (!Kind) {
      const kinds = CHANNEL_KINDS.join(", ");
      throw new FleetError("invalid", `the first argument is the kind of channel: ${kinds}`);
    }
    const ask = async (setting: Setting, isNeeded = false) => {
      const field = FORMS[Kind][setting];
      if (!field || (field.optional && !isNeeded)) return undefined;
      const prompt = `${field.label}${field.example ? ` (${field.example})` : ""}: `;
      return await context.env.stdin.readLine({ prompt, hidden: setting === "Token" });
    };
    const body = {
      Name: name ?? Kind,
      Kind,
      URL: address ?? await ask("URL"),
      User: user,
      Token: await secretIn(context, "--token-file", tokenFile) ?? await ask("Token", !!user),
      From: from ?? await ask("From"),
      To: to?.join(",") || await ask("To"),
    };
    const { ID, Secret } = await context.client
      .post<{ ID: string; Secret?: string }>("/fleet/channels", { body });
    context.print(`Added channel ${body.Name}`);
    if (Secret) context.print(`Signing secret, shown only now: ${Secret}`);
    return await reportDelivery(context, ID);
  },
});
