import { FleetError } from "@/src/base/errors.ts";
import { segment } from "@/src/client/query.ts";
import { readText } from "../read_text.ts";
import { defineVerb } from "../verb.ts";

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
      const body = {
        Chain: await readText(context.env, cert),
        Key: await readText(context.env, key),
      };
      await context.client.request("PUT", path, { body });
    }
    context.print(domain);
  },
});
