import { FleetError, messageOf } from "../../src/base/errors.ts";
import { segment } from "../../src/client/query.ts";
import { defineVerb, type VerbContext } from "../verb.ts";

export const verb = defineVerb({
  define: (command) =>
    command.argument("<domain>", "photos.example.com, or *.example.com for all names below")
      .value("--cert <path>", "File with the certificate and those of its signers, PEM")
      .value("--key <path>", "File with the private key, PEM")
      .flag("--rm", "Forget your certificate, and order one again")
      .examples(
        "fleet domain certificate --cert fullchain.pem --key privkey.pem photos.example.com",
        "fleet domain certificate --rm photos.example.com",
      ),
  async run(context, [domain = ""], { cert, key, rm }) {
    const path = `/fleet/domains/${segment(domain)}/certificate`;
    if (rm) await context.client.remove(path);
    else {
      if (cert === undefined || key === undefined) {
        throw new FleetError("invalid", "a certificate needs both --cert and --key");
      }
      const body = { Chain: await text(context, cert), Key: await text(context, key) };
      await context.client.request("PUT", path, { body });
    }
    context.print(domain);
  },
});

async function text({ env }: VerbContext, path: string): Promise<string> {
  try {
    return new TextDecoder().decode(await env.readFile(path));
  } catch (error) {
    throw new FleetError("invalid", `cannot read ${path}: ${messageOf(error)}`);
  }
}
